# Private to this collection.
"""List every kind of finding: its id, what it means, and whether a person can accept it.

``make generate`` writes docs/reference/refusals.md from these lists. The texts are Markdown, and their hyperlinks begin
at that page.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto


class Acceptance(Enum):
    """Say with which variable a person can accept a kind of finding, so that it does not stop a run."""

    NEVER = auto()  # the run would write to the wrong cluster, lose data, or write something unreadable
    ONCE = auto()  # only kubeblocks_accept_once, because the run deletes data, marks a cluster or gives up commits
    LASTING = auto()  # kubeblocks_accept or kubeblocks_accept_once
    NEEDLESS = auto()  # the finding stops no run


NEVER = Acceptance.NEVER
ONCE = Acceptance.ONCE
LASTING = Acceptance.LASTING
NEEDLESS = Acceptance.NEEDLESS


@dataclass(frozen=True)
class Kind:
    """Describe one kind of finding for the reference."""

    # The id of its findings. With a suffix such as "=ID", each finding has its own value after the equals sign.
    id: str
    acceptance: Acceptance
    meaning: str
    cure: str = ""  # what to do, if the reference should say that besides the message


POSTGRESQL = (
    Kind("postgresql.domains", NEVER, "the placement is not three [failure domains](../how-to/place-members.md)"),
    Kind(
        "postgresql.etcd",
        NEVER,
        "the etcd does not exist, has no quorum or no spare member, is in other clusters, has no TLS, or has a "
        "version that this Patroni cannot use",
    ),
    Kind(
        "postgresql.volume", NEVER, "a cluster would not accept a volume of this size, for example because of a quota"
    ),
    Kind(
        "postgresql.image",
        NEVER,
        "the image lacks a program, an extension, a locale, the user, or a Patroni from 4.0.7 to 4.1 that our "
        "patches fit",
    ),
    Kind(
        "postgresql.patroni=VERSION",
        LASTING,
        "the image has another Patroni than 4.1.0, the only one that we have tested",
    ),
    Kind("postgresql.orphans", NEVER, "an earlier database of this name has left something"),
    Kind(
        "postgresql.option",
        NEVER,
        "an invalid name, size, time, resource, user, database or slot. Or a parameter that PostgreSQL refuses, "
        "that does not fit the memory or the volume, or with which commits could be lost",
    ),
    Kind(
        "postgresql.alone=ID",
        ONCE,
        "`restore` would let [the last member go on "
        "alone](../how-to/recover.md#two-members-of-postgresql-are-lost), and commits that it lacks are lost",
    ),
    Kind("postgresql.changed", NEVER, "another major version, placement or StorageClass, or a smaller volume"),
    Kind(
        "postgresql.in_use",
        NEVER,
        "`max_prepared_transactions`, `max_replication_slots` or `wal_level` would be too low for what a member "
        "has now, or would be lowered while a member does not respond",
    ),
    Kind("postgresql.marked", NEVER, "the change needs new Pods or volumes, and a cluster is marked"),
    Kind(
        "postgresql.one_copy=ID",
        ONCE,
        "one replica is broken and the other broken or lost, and `repair` would [delete the data of the "
        "first](../how-to/recover.md#a-member-of-postgresql-is-broken) while only the primary has all commits",
    ),
    Kind(
        "postgresql.own_wal=ID",
        ONCE,
        "`repair` would [delete the data of a member](../how-to/recover.md#a-member-of-postgresql-is-broken) "
        "whose WAL has transactions that the primary lacks, or cannot be read",
    ),
    Kind(
        "postgresql.new_owner=ID",
        LASTING,
        "a database would be [taken from an owner](../how-to/users.md#databases-and-extensions) who is no "
        "superuser, or has objects of another such user",
    ),
    Kind(
        "postgresql.template=ID",
        LASTING,
        "a new database would be [copied from a template](../how-to/users.md#databases-and-extensions) that can "
        "have code of another user who is no superuser",
    ),
    Kind(
        "postgresql.drop=ID",
        ONCE,
        "a database or an extension with tables would be [dropped](../how-to/users.md#drop-a-database)",
    ),
    Kind(
        "postgresql.extension=ID",
        LASTING,
        "an extension that is [not trusted](../how-to/users.md#extensions) would be created where a team can have "
        "objects",
    ),
    Kind(
        "postgresql.unlock=ID",
        LASTING,
        "a user would get `LOGIN` back while a member [may still have its old "
        "sessions](../how-to/users.md#after-a-leak)",
    ),
    Kind(
        "postgresql.pools=ID",
        LASTING,
        "[the pools](../explanation/applications.md#the-size-of-the-pools) of all users together could take more "
        "connections than the server has",
    ),
    Kind(
        "postgresql.store",
        NEVER,
        "the Secret or the CA of [`backup_s3`](../how-to/backup.md) is missing, a data plane cannot use the "
        "store, or its backups have another key",
    ),
    Kind(
        "postgresql.has_backups=ID",
        LASTING,
        "`site` would create an empty database, and the bucket has backups of that name. [Restore "
        "them](../how-to/backup.md#when-all-clusters-are-gone)",
    ),
    Kind(
        "postgresql.half_dropped=ID",
        ONCE,
        "`DROP DATABASE` had already begun at the [time of a "
        "restore](../how-to/backup.md#get-back-what-was-deleted), so that database would have no data",
    ),
    Kind(
        "postgresql.fewer_days=ID",
        ONCE,
        "the backups would be [kept for fewer days](../how-to/backup.md#change-the-store), so older ones would be "
        "deleted",
    ),
    Kind(
        "postgresql.other_store=ID",
        LASTING,
        "the backups would go to [another endpoint, bucket or prefix](../how-to/backup.md#change-the-store)",
    ),
    Kind("postgresql.no_backups=ID", LASTING, "the database has backups, and the inventory would turn them off"),
    Kind(
        "postgresql.new_volumes=ID",
        ONCE,
        "the volumes cannot grow, and would be [replaced](../how-to/change.md#larger-volumes)",
    ),
)

PREFLIGHT = (
    Kind("inventory.control_plane", NEVER, "the inventory does not have exactly one control plane"),
    Kind("inventory.data_planes", NEVER, "the inventory has no data plane"),
    Kind("inventory.both_planes", NEVER, "a host is in both groups, `control_plane` and `data_plane`"),
    Kind(
        "inventory.context_name",
        NEVER,
        "`kubeblocks_name` has more than 63 characters, or others than letters, digits, `.`, `_` and `-`",
    ),
    Kind(
        "inventory.context_renamed",
        NEVER,
        "`kubeblocks_name` is not the name that KubeBlocks already has for this cluster",
    ),
    Kind("inventory.context_duplicate", NEVER, "two hosts have the same name in KubeBlocks, or use the same context"),
    Kind("inventory.server", NEVER, "`kubeblocks_server` is not a valid URL. IPv6 addresses need brackets"),
    Kind("inventory.variable=NAME", LASTING, "the collection has [no variable of this name](variables.md)"),
    Kind("inventory.context_dropped", LASTING, "the operator uses a context that is no longer in the inventory"),
    Kind("inventory.context_in_use", NEVER, "the same, and a database has members there"),
    Kind(
        "context.missing",
        NEVER,
        "the kubeconfig does not have this context, or it has something that is not supported, such as a SOCKS proxy",
    ),
    Kind(
        "context.mixed",
        LASTING,
        "several files in `KUBECONFIG` have a cluster or user with the same name, as those of kubeadm do. Set "
        "`kubeblocks_kubeconfig` for each host. It is a warning if the cluster responds",
    ),
    Kind(
        "access.credential",
        NEVER,
        "the kubeconfig has no valid credential, or its plugin (`aws eks get-token`, `gke-gcloud-auth-plugin`, "
        "kubelogin) fails",
    ),
    Kind("api.unreachable", NEVER, "the API server does not respond"),
    Kind("identity.duplicate", NEVER, "two contexts lead to one cluster"),
    Kind(
        "identity.changed",
        NEVER,
        "a context leads to [another cluster than "
        "recorded](../explanation/architecture.md#how-clusters-are-identified)",
    ),
    Kind("identity.other_control_plane", NEVER, "a data plane belongs to another control plane"),
    Kind("identity.control_plane_marked", NEVER, "the control plane's own cluster is marked"),
    Kind("identity.record", NEVER, "the record of contexts cannot be read"),
    Kind("mark.active", NEEDLESS, "a context is marked as unavailable, and `site` skips it"),
    Kind("mark.dropped", NEEDLESS, "a mark is missing in the operator, because somebody ran Helm without it"),
    Kind("mark.interrupted", NEEDLESS, "a `failover` was interrupted before it changed the operator. Run it again"),
    Kind("mark.unrecorded", NEEDLESS, "a context is marked, but there is no record of it"),
    Kind(
        "mark.name_taken",
        LASTING,
        "a new database has the name of a deleted one whose members still exist in a marked context",
    ),
    Kind(
        "mark.former_members",
        NEEDLESS,
        "Pods of a deleted database run in a context that has returned. `failback` stops them",
    ),
    Kind("access.incomplete", NEEDLESS, "the credential may not read something, so it was not checked"),
    Kind("access.missing", LASTING, "the credential lacks a permission that the roles or charts need"),
    Kind(
        "operator.missing",
        LASTING,
        "with `data_plane_manage_access: false`, the operator's ServiceAccount does not exist",
    ),
    Kind(
        "operator.access_missing",
        LASTING,
        "with `data_plane_manage_access: false`, the operator's ServiceAccount lacks a permission",
    ),
    Kind("operator.access_excess", NEEDLESS, "this ServiceAccount has more permissions than the operator needs"),
    Kind("operator.other_release", LASTING, "KubeBlocks is already installed as another Helm release"),
    Kind("operator.newer", LASTING, "the installed KubeBlocks is newer than `kubeblocks_version`"),
    Kind("version.kubeblocks", LASTING, "this version of KubeBlocks is not supported"),
    Kind(
        "version.instance_api",
        LASTING,
        "a Cluster does not enable the Instance API, which this version of KubeBlocks requires",
    ),
    Kind(
        "version.experimental",
        NEEDLESS,
        "an unsupported version was allowed by `kubeblocks_experimental`. It also needs "
        "`data_plane_manage_access: false`",
    ),
    Kind(
        "version.feature",
        NEVER,
        "the inventory asks for something that [KubeBlocks 0.9 lacks](versions.md#kubeblocks-09)",
    ),
    Kind(
        "version.other_series",
        NEVER,
        "the clusters are set up for 0.9, and the inventory has 1.0, or the other way round",
    ),
    Kind(
        "version.format",
        NEVER,
        "a later release of this collection has stored records in a format that this one cannot write",
    ),
    Kind("version.old", LASTING, "Kubernetes is older than 1.25"),
    Kind("version.skew", NEEDLESS, "the clusters have different minor versions"),
    Kind(
        "crds.unreadable",
        LASTING,
        "`kubeblocks_crds` cannot be read or downloaded, or has no CRDs. It is only read if the control plane "
        "does not have these CRDs yet",
    ),
    Kind(
        "crds.present",
        LASTING,
        "a data plane has the CRDs of KubeBlocks. That of [our stubs](../explanation/kubeblocks-guide.md#stubs) "
        "does not count",
    ),
    Kind("crds.absent", LASTING, "from KubeBlocks 1.1 on (experimental), a data plane lacks the CRDs"),
    Kind(
        "crds.differ",
        LASTING,
        "from KubeBlocks 1.1 on (experimental), the CRDs of a data plane differ from those of the control plane",
    ),
    Kind("namespace.terminating", LASTING, "a required namespace is being deleted"),
    Kind(
        "pods.refused",
        LASTING,
        "an API server refuses Pods like the operator's, the members', the proxies or temporary ones, because of "
        "PodSecurity, a quota, a limit, an admission webhook or their tolerations. The operator and etcd do not "
        "meet PodSecurity `restricted`",
    ),
    Kind(
        "pods.no_node",
        LASTING,
        "no node has the labels, or only such with taints, or the nodes are too small for one Pod or for all. See "
        "[restricted clusters](../how-to/restricted.md)",
    ),
    Kind(
        "pods.quota",
        LASTING,
        "each Pod fits into a ResourceQuota, but not all together. A warning if the members exist",
    ),
    Kind("pods.priority_class", LASTING, "`kubeblocks_priority_class` does not exist in a data plane"),
    Kind(
        "pods.metadata",
        NEVER,
        "Kubernetes would refuse an entry of [`kubeblocks_pod_labels` or "
        "`kubeblocks_pod_annotations`](../how-to/restricted.md#set-labels-and-annotations), or its key is "
        "reserved",
    ),
    Kind(
        "pods.user_ids", LASTING, "[OpenShift](../how-to/restricted.md#openshift) would choose the user IDs of the Pods"
    ),
    Kind(
        "network_policy.isolates",
        NEEDLESS,
        "a NetworkPolicy blocks ports of the operator, the members or the proxies. Policies of network plugins, "
        "such as CiliumNetworkPolicy, are not checked",
    ),
    Kind("orphans.present", LASTING, "a data plane has objects of a database that does not exist in the control plane"),
    Kind(
        "pod_role.differs",
        NEEDLESS,
        "the ClusterRole of database Pods differs from the control plane. `site` updates it",
    ),
    Kind("storage.default_class", LASTING, "there is no default StorageClass, or there are several"),
    Kind("storage.class_missing", LASTING, "the StorageClass of a database does not exist in a data plane"),
    Kind("storage.cannot_provision", LASTING, "the StorageClass cannot create volumes"),
    Kind("storage.name_taken", LASTING, "a StorageClass has the name that a copy should get"),
    Kind("image.pull_secret_missing", LASTING, "a pull Secret does not exist in a namespace that needs it"),
    Kind("release.pending", LASTING, "another Helm run has left a release pending"),
    Kind(
        "lease.held=ID",
        ONCE,
        "another run of this collection is changing a release. If you are sure that it was killed, accept this "
        "with the ID from the message. It has no effect on other runs",
    ),
    Kind(
        "release.interrupted",
        NEEDLESS,
        "an interrupted run of this collection has left a release pending. The next run continues it",
    ),
    Kind("helm.missing", LASTING, "helm is not installed"),
    Kind("helm.version", LASTING, "helm has a version that is not supported"),
    Kind("chart.missing", LASTING, "a chart cannot be found or rendered"),
    Kind(
        "values.multi_cluster",
        NEVER,
        "`control_plane_values.multiCluster` names contexts that the operator could not use",
    ),
    Kind("values.multi_cluster_set", NEVER, "`control_plane_values.multiCluster` has settings that the role sets"),
    Kind("values.shape", LASTING, "a value in `control_plane_values` has the wrong type"),
    Kind("nodes.none", NEEDLESS, "a cluster has no nodes"),
    Kind("server.loopback", LASTING, "the operator would get a loopback address"),
    Kind(
        "address.pod_overlap",
        LASTING,
        "a Pod network overlaps with another one in a mesh, with the Service network or with nodes",
    ),
    Kind(
        "address.ipv6",
        LASTING,
        "a data plane uses IPv6 for Pods and Services, or only for load balancers. Members need IPv4, or dual-stack "
        "with IPv4 first. API servers, nodes and clients may use IPv6",
    ),
    Kind("address.node_shared", LASTING, "two nodes have the same address"),
    Kind("load_balancer.range_syntax", LASTING, "an entry of `load_balancer_addresses` is invalid"),
    Kind("load_balancer.pool_overlap", LASTING, "two address pools overlap"),
    Kind(
        "load_balancer.pool_network",
        LASTING,
        "an address pool overlaps with a Pod or Service network, or contains a node",
    ),
    Kind(
        "load_balancer.other_controller", LASTING, "another controller would serve the same load balancers as MetalLB"
    ),
    Kind("load_balancer.other_metallb", LASTING, "MetalLB is already installed, and not by this collection"),
    Kind(
        "load_balancer.strict_arp",
        NEEDLESS,
        "kube-proxy uses IPVS without `strictARP`, so every node answers for the addresses of MetalLB",
    ),
    Kind(
        "load_balancer.class_of_peers",
        LASTING,
        "members need load balancers, but MetalLB only serves a class. KubeBlocks cannot set a class",
    ),
    Kind("exposure.one_load_balancer", NEVER, "an annotation would give all members the same load balancer or address"),
    Kind("exposure.vke_subnet", NEVER, "a load balancer in VKE needs a subnet"),
    Kind(
        "exposure.other_cloud",
        LASTING,
        "the nodes run in a cloud that `kubeblocks_clouds` does not name, so its load balancers may be on the internet",
    ),
    Kind(
        "exposure.plain_internet",
        LASTING,
        "an etcd without [TLS](../explanation/security.md#tls) would be open to the internet",
    ),
    Kind(
        "exposure.client_port_internet",
        LASTING,
        "the client port stays closed on public addresses of members. A PostgreSQL [needs "
        "it](../how-to/network.md#public-addresses)",
    ),
    Kind("clock.skew", LASTING, "a clock differs by more than 5 s, or 60 s"),
    Kind("ca.expires", LASTING, "a CA expires within 30 days, or has expired"),
    Kind("credential.expires", NEEDLESS, "the credential in your kubeconfig expires within 3 days"),
    Kind(
        "token.expires", NEEDLESS, "a token of the operator has expired or was not renewed in time. `site` replaces it"
    ),
    Kind(
        "token.renewal",
        NEEDLESS,
        "the CronJob that renews the operator's tokens [does not work](../explanation/security.md#tokens)",
    ),
    Kind(
        "token.not_renewable",
        NEEDLESS,
        "with `data_plane_manage_access: false`: the operator's ServiceAccount may not renew its own token",
    ),
    Kind("reach.control_plane", LASTING, "a Pod in the control plane cannot reach the API server of a data plane"),
    Kind("image.cannot_pull", LASTING, "a cluster cannot pull the image of a temporary Pod"),
    Kind("probe.failed", NEEDLESS, "a temporary Pod did not start or did not respond"),
    Kind("round_trip.measured", NEEDLESS, "the round-trip time between data planes was measured"),
    Kind("round_trip.unknown", NEEDLESS, "the round-trip time between data planes is unknown"),
    Kind(
        "round_trip.slow",
        LASTING,
        "the round-trip time is longer than etcd's heartbeat (100 ms), or half of its election timeout (500 ms)",
    ),
    Kind(
        "failure_domain.boot_id",
        NEEDLESS,
        "nodes of two data planes have the same boot ID, so they can [fail "
        "together](../how-to/place-members.md#declare-failure-domains)",
    ),
    Kind("failure_domain.machine_id", NEEDLESS, "nodes of two data planes have the same machine ID"),
    Kind("failure_domain.zone", NEEDLESS, "nodes of two data planes are in the same zone"),
    Kind("failure_domain.backend", NEEDLESS, "two data planes have the same storage backend"),
    Kind("failure_domain.subnet", NEEDLESS, "API servers are in the same subnet"),
)

PLACEMENT = (
    Kind("placement.summary", NEEDLESS, "etcd survives the loss of any one failure domain"),
    Kind(
        "placement.fragile",
        LASTING,
        "the loss of one failure domain stops all writes. The message suggests the smallest change that helps",
    ),
    Kind("placement.domains", LASTING, "there are fewer than three failure domains"),
    Kind("placement.unknown", NEVER, "the placement names a context that is no data plane"),
    Kind("placement.duplicate", NEVER, "the placement names a context twice"),
    Kind("placement.marked", NEVER, "the placement names a marked context"),
    Kind("placement.changed", NEVER, "the placement or the number of replicas differs from the existing database"),
    Kind("placement.replicas", NEVER, "there must be 1 to 9 replicas"),
)

MESH = (
    Kind("mesh.name", NEVER, "the name of a cluster in the mesh is invalid"),
    Kind("mesh.name_duplicate", NEVER, "two clusters have the same name in the mesh"),
    Kind("mesh.id", NEVER, "the ID of a cluster is out of range"),
    Kind("mesh.id_duplicate", NEVER, "two clusters have the same ID"),
    Kind("mesh.max_clusters", NEVER, "the maximum number of clusters is not 255 or 511, or differs between clusters"),
    Kind("mesh.version", NEVER, "the version of Cilium is not supported"),
    Kind("mesh.skew", LASTING, "the versions of Cilium differ too much between clusters"),
    Kind("mesh.version_step", LASTING, "an upgrade of Cilium skips a minor version"),
    Kind("mesh.pod_cidr", NEVER, "the Pod networks of a cluster are missing or invalid"),
    Kind("mesh.pod_overlap", LASTING, "the Pod networks of two clusters overlap"),
    Kind("mesh.pod_network", LASTING, "a Pod network overlaps with nodes, load balancers or Services"),
    Kind("mesh.native", LASTING, "with native routing, a Pod network is not routed"),
    Kind("mesh.capacity", LASTING, "the Pod networks are too small for all nodes"),
    Kind("mesh.datapath", LASTING, "the clusters have different tunnel or routing settings"),
    Kind("mesh.node_port", LASTING, "the mesh API has no usable port"),
    Kind("mesh.endpoints", NEVER, "the mesh API has no usable address"),
    Kind("mesh.api_server", LASTING, "the API server has no address that Cilium can use"),
    Kind("mesh.other_network", LASTING, "another network plugin is installed"),
    Kind("mesh.no_helm_release", LASTING, "Cilium was installed without Helm"),
    Kind("mesh.other_values", LASTING, "Cilium was installed with other Helm values"),
    Kind("mesh.settings_differ", LASTING, "Cilium runs with other settings than those of the inventory"),
    Kind("mesh.nodes", NEVER, "a cluster has no nodes"),
    Kind("mesh.kernel", LASTING, "a node has a kernel before 5.10"),
    Kind("mesh.architecture", LASTING, "a node is neither amd64 nor arm64"),
    Kind("mesh.ca", NEVER, "the CA of the mesh cannot sign"),
    Kind("mesh.ca_differs", NEVER, "the CA of the mesh differs between clusters"),
    Kind("mesh.ca_expires", LASTING, "the CA of the mesh expires too soon"),
    Kind("mesh.unreachable", NEVER, "a cluster does not respond and is not marked"),
    Kind("mesh.dropped", LASTING, "a cluster is in the mesh, but its host has no `cluster_mesh_id` any more"),
)

FAILOVER = (
    Kind(
        "failover.unknown_context",
        NEVER,
        "the operator does not have this context, or no credentials for it",
        "correct the name, or run `site` to add the context",
    ),
    Kind(
        "failover.identity",
        NEVER,
        "the context may lead to another cluster than recorded, or is the control plane's own cluster",
        "correct the context in your kubeconfig",
    ),
    Kind(
        "failover.other_address",
        ONCE,
        "the cluster is unreachable, and your kubeconfig has another CA for it than the host that ran `site`, or "
        "another address with a CA that also signs for other clusters",
        "correct the context in your kubeconfig. Accept this if you are sure that it is the same cluster",
    ),
    Kind("failover.context_duplicate", NEVER, "two contexts lead to the same cluster", "correct your kubeconfig"),
    Kind("failover.no_data_plane_left", NEVER, "no cluster would be left for databases", "mark fewer clusters"),
    Kind(
        "failover.majority_marked",
        ONCE,
        "at least half of all clusters would be marked, so the fault may be on this side",
        "check the network of this host and of the control plane",
    ),
    Kind(
        "failover.not_dead",
        NEVER,
        "the cluster still responds (`ALIVE` or `DATA_DOWN`), or a Pod in the control plane could not check it",
        "repair it. For maintenance, or if its nodes are gone, set `failover_purpose` to `maintenance`. If the "
        "Pod is the problem, check `kubeblocks_probe_image`",
    ),
    Kind(
        "failover.weak_evidence",
        ONCE,
        "it is not certain that the cluster is dead",
        "run again later. If most clusters are dead, this does not change: accept it when you are sure",
    ),
    Kind(
        "failover.quorum_lost",
        ONCE,
        "a database has no quorum without this cluster, and not only because a Pod is missing. Marking only helps "
        "other databases",
        "repair its members. If they are lost for good, accept this, and then [restore it](../etcd/backup.md#restore)",
    ),
    Kind(
        "failover.no_spare",
        ONCE,
        "a database would have no spare member, and KubeBlocks is changing it",
        "wait until the change is complete",
    ),
    Kind(
        "failover.stuck_operation",
        ONCE,
        "an OpsRequest waits for a member in this cluster, and may never end",
        "cancel the OpsRequest",
    ),
    Kind(
        "failover.operation_in_progress",
        NEVER,
        "an OpsRequest is running for a database in this cluster",
        "wait until it has ended",
    ),
    Kind(
        "failover.other_unreachable",
        ONCE,
        "another cluster is also unreachable, so the operator would not start",
        "mark both at once: name both in `failover_names`, and accept `failover.multiple`",
    ),
    Kind(
        "failover.release_differs",
        NEVER,
        "you set `failover_method: helm`, but Helm would change more than the list of marked clusters",
        "use the default `auto`",
    ),
    Kind("failover.multiple", ONCE, "several clusters would be marked at once", "accept it if all of them are dead"),
    Kind("failback.not_alive", NEVER, "the cluster does not respond, or not for long enough", "wait, then run again"),
    Kind(
        "failback.identity",
        NEVER,
        "this is another cluster than the one that was marked",
        "correct the context in your kubeconfig",
    ),
    Kind(
        "failback.credential",
        NEVER,
        "the operator cannot log in to this cluster",
        "run `site`, which also renews credentials for marked clusters. Then run again",
    ),
    Kind("failback.orphans", NEVER, "there are orphans", "set `failover_orphans`"),
    Kind(
        "failback.member",
        NEVER,
        "a member was removed from its etcd, or this is not known yet",
        "run again later. If it was removed, [repair](../etcd/repair.md#replace-broken-members) it",
    ),
    Kind(
        "failback.empty_disk",
        NEVER,
        "a member has lost its disk",
        "[repair](../etcd/repair.md#replace-broken-members) it",
    ),
)

RESTORE = (
    Kind("restore.quorum", NEVER, "the database has a quorum", "run `repair`"),
    Kind(
        "restore.majority",
        NEVER,
        "most members respond, and can elect a leader by themselves",
        "wait, and check the network between them",
    ),
    Kind(
        "restore.unclear",
        NEVER,
        "it is not clear whether a member has a quorum, or what data it has",
        "repair the member, or the access to it",
    ),
    Kind(
        "restore.no_survivor",
        NEVER,
        "no etcd runs now",
        "wait five minutes and run again, because Kubernetes pauses between restarts. Only restore a backup if no "
        "member has its data",
    ),
    Kind(
        "restore.names",
        NEVER,
        "the members in `restore_give_up` are not exactly those that are lost",
        "check the names",
    ),
    Kind(
        "restore.not_marked",
        NEVER,
        "a lost member cannot be stopped, and its cluster is not marked, so it could return unnoticed",
        "[mark its cluster by name](../etcd/backup.md#continue-with-the-member-that-is-left)",
    ),
    Kind("restore.not_empty", NEVER, "the database for the backup has keys", "create a new one"),
    Kind(
        "restore.member_missing",
        NEVER,
        "a member of the new database does not work",
        "wait, or create it in other clusters",
    ),
    Kind(
        "restore.in_use",
        ONCE,
        "the backup is of another etcd, which a PostgreSQL uses and cannot leave",
        "if you only need a copy, accept this",
    ),
)

OTHERS = (
    Kind(
        "cluster.name_taken=ID",
        ONCE,
        "in `site`, the data planes remember a database of this name. Accept it if you have [deleted that one on "
        "purpose](../how-to/uninstall.md#delete-a-database)",
    ),
    Kind(
        "cluster.unprotected=DATABASE",
        LASTING,
        "in `site`, its `Cluster` has the termination policy `DoNotTerminate`, and the inventory would take that away",
    ),
    Kind(
        "tls.new_ca=ID",
        LASTING,
        "in `site`, the Secret has [another CA](../how-to/certificates.md#change-the-ca) than the one that the "
        "members use. It is a warning until they need new certificates",
    ),
    Kind(
        "tls.client=DATABASE",
        LASTING,
        "in `endpoints`, a certificate for clients of this etcd would [control its "
        "PostgreSQL](../explanation/security.md#who-controls-postgresql). Until it is in `kubeblocks_accept`, "
        "none is written",
    ),
    Kind(
        "network_policy.ignored",
        LASTING,
        "in `site`, another Pod has reached [the agent of KubeBlocks](../explanation/security.md#closed-ports), "
        "because the network plugin ignores NetworkPolicies",
    ),
    Kind("network_policy.open", LASTING, "in `site`, another NetworkPolicy opens that agent, or none closes it"),
    Kind(
        "network_policy.unchecked",
        LASTING,
        "in `site`, the Pod that checks this did not start, or did not reach port 2380 of the members either",
    ),
    Kind(
        "mesh.existing_ca=ID",
        LASTING,
        "in `site`, a minority of the data planes has a [CA for the mesh](../how-to/network.md#certificates), "
        "which would be copied to the others",
    ),
    Kind(
        "takeover.copy=ID",
        LASTING,
        "in `replace_control_plane`, most data planes do not have [this copy of a "
        "`Cluster`](../how-to/recover.md#what-it-does), or it is outside of `kubeblocks_database_namespaces`",
    ),
    Kind(
        "repair.copy=ID",
        ONCE,
        "in `repair`, most clusters do not have this Service or ConfigMap, which a new cluster would get",
    ),
    Kind("uninstall.earlier_operator", ONCE, "in `uninstall`, the operator's Helm release was there before `site`"),
    Kind(
        "uninstall.foreign_database",
        ONCE,
        "in `uninstall`, a [copy outside of "
        "`kubeblocks_database_namespaces`](../how-to/uninstall.md#databases-that-the-control-plane-does-not-know) "
        "says that its database uses this etcd",
    ),
    Kind(
        "uninstall.no_network",
        ONCE,
        "in `uninstall`, [without Cilium](../how-to/uninstall.md#cilium), no Pod has a network",
    ),
)

STATUS = (
    Kind("status.no_cluster", NEEDLESS, "no cluster responds"),
    Kind("status.no_access", NEEDLESS, "the credential of this host is not valid for a cluster"),
    Kind("status.no_response", NEEDLESS, "a cluster does not respond, and is not marked"),
    Kind("status.operator", NEEDLESS, "the operator is not ready"),
    Kind("status.invalid_marks", NEEDLESS, "the record of marks cannot be read"),
    Kind("status.absent", NEEDLESS, "a database does not exist in the control plane"),
    Kind("status.not_in_inventory", NEEDLESS, "a database of the control plane is not in the inventory"),
    Kind("status.duplicate", NEEDLESS, "another database of the same name works in a marked cluster"),
    Kind("status.forbidden", NEEDLESS, "the credential may not run commands in the members"),
    Kind("status.unknown", NEEDLESS, "the members have not said in time whether the database can write"),
    Kind("status.cannot_write", NEEDLESS, "no member works with a quorum"),
    Kind("status.alarm", NEEDLESS, "etcd has an alarm, or the leader of a PostgreSQL completes no commit"),
    Kind("status.members", NEEDLESS, "the members do not form one healthy database"),
    Kind("status.member_unknown", NEEDLESS, "a member has not answered in time"),
    Kind("status.member_evicted", NEEDLESS, "a member is being evicted, and waits for its turn"),
    Kind("status.member_broken", NEEDLESS, "a member does not work"),
    Kind("status.member_missing", NEEDLESS, "a member has no Pod"),
    Kind("status.phase", NEEDLESS, "KubeBlocks shows a Cluster as failed, although all its members work"),
    Kind("status.volume_full", NEEDLESS, "the volume of a member is full"),
    Kind("status.volume_filling", NEEDLESS, "the volume of a member is at least 80 % full"),
    Kind("status.quota", NEEDLESS, "an etcd uses at least 80 % of its quota"),
    Kind("status.member_list", NEEDLESS, "the member list of an etcd has entries that are no URLs"),
    Kind("status.stub", NEEDLESS, "a data plane lacks the stub of a Cluster"),
    Kind("status.ports", NEEDLESS, "it is unknown whether the ports of an etcd are closed"),
    Kind("status.unfinished_change", NEEDLESS, "`site` has not finished a change"),
    Kind("status.unfinished_restore", NEEDLESS, "`restore` has not finished"),
    Kind("status.foreign_object", NEEDLESS, "an object only looks like a part of a database"),
    Kind("status.outdated_copy", NEEDLESS, "the copy of a Cluster in a data plane differs from the Cluster"),
    Kind("status.missing_copy", NEEDLESS, "a data plane with a member has no copy of the Cluster"),
    Kind("status.keeper_paused", NEEDLESS, "a playbook has paused a keeper"),
    Kind("status.keeper", NEEDLESS, "a keeper is missing, or does not work"),
    Kind("status.claim_deleted", NEEDLESS, "the volume claim of a member is being deleted"),
    Kind("status.link", NEEDLESS, "a member cannot be reached through its load balancer"),
    Kind("status.certificate", NEEDLESS, "a certificate has expired, or must be renewed"),
    Kind("status.token", NEEDLESS, "a token of the operator has less than a quarter of its life left"),
    Kind("status.shared_leaders", NEEDLESS, "one cluster has the primary of a PostgreSQL and the leader of its etcd"),
    Kind("status.away_from_home", NEEDLESS, "the primary is not in the cluster that `postgresql_primary` names"),
    Kind("status.unsafe", NEEDLESS, "a member runs with parameters with which commits can be lost"),
    Kind(
        "status.guards_apart",
        NEEDLESS,
        "the guards of two replicas do not reach each other, so no failover is possible",
    ),
    Kind("status.read_only", NEEDLESS, "a member is read-only, because its volume was full"),
    Kind("status.closed_address", NEEDLESS, "clients in a cluster do not reach the primary"),
    Kind("status.foreign_settings", NEEDLESS, "Patroni has settings that `site` would not give it"),
    Kind("status.other_parameters", NEEDLESS, "Patroni has other parameters than the Cluster"),
    Kind("status.foreign_slots", NEEDLESS, "there are replication slots that are not in the inventory"),
    Kind("status.missing_slots", NEEDLESS, "a member lacks a replication slot of the inventory"),
    Kind("status.pending_restart", NEEDLESS, "a member needs a restart for its new parameters"),
    Kind("status.configuration", NEEDLESS, "a member cannot read its configuration"),
    Kind("status.unchecked_parameters", NEEDLESS, "a member has not said with which parameters it runs"),
    Kind("status.bad_pages", NEEDLESS, "a member has found pages with a wrong checksum"),
    Kind("status.paused", NEEDLESS, "Patroni is paused"),
    Kind("status.passwords", NEEDLESS, "an account of this collection cannot log in with its password from the Secret"),
    Kind("status.archiving", NEEDLESS, "a member does not archive its WAL"),
    Kind("status.archive_hole", NEEDLESS, "the archive lacks WAL after the last base backup"),
    Kind("status.base_backup", NEEDLESS, "a base backup has failed, or the last one is too old"),
    Kind("status.mesh_link", NEEDLESS, "a connection of the mesh is broken"),
    Kind("status.mesh_node", NEEDLESS, "a node of the mesh does not respond"),
    Kind("status.mesh_unknown", NEEDLESS, "the state of the mesh could not be read"),
)

KINDS = (*POSTGRESQL, *PREFLIGHT, *PLACEMENT, *MESH, *FAILOVER, *RESTORE, *OTHERS, *STATUS)
_KINDS_BY_NAME = {kind.id.partition("=")[0]: kind for kind in KINDS}


def find_kind(finding_id: str) -> Kind | None:
    """Return the entry of this catalog for the id of a finding, or None if there is none.

    Only the part before an equals sign counts, so ``lease.held=host/1`` gives the Kind ``lease.held=ID``.
    """
    return _KINDS_BY_NAME.get(finding_id.partition("=")[0])


def get_acceptance(finding_id: str) -> Acceptance:
    """Return the Acceptance that says with which variable a person can accept the finding with this id.

    The result is NEVER for an id that is not in this catalog.
    """
    kind = find_kind(finding_id)
    return kind.acceptance if kind else NEVER
