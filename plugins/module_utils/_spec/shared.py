# Private to this collection.
"""Declare the options that many modules have: the clusters of the inventory, and the name of a database."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar

from .option import Spec, option


@dataclass(frozen=True, kw_only=True)
class Connection(Spec):
    """Say how to reach one cluster. Subclasses declare the first two fields as options."""

    context: str
    kubeconfig: str | None = None
    # Once ``context`` has been translated into the name in KubeBlocks, this is the name in the kubeconfig.
    kubeconfig_context: str = ""
    pinned_uid: str = ""  # the identity of the only cluster that a client may write to, if that is known


@dataclass(frozen=True, kw_only=True)
class ClientsSpec(Spec):
    """Describe how clients reach the members in one data plane."""

    exposure: str = option(
        "How the members are exposed to clients.",
        default="none",
        choices=("none", "node_port", "load_balancer", "mesh"),
    )
    clouds: list[str] = option(
        "Clouds whose annotations are added to load balancers.", default=[], choices=("ack", "vke", "aws", "gke", "aks")
    )
    scope: str = option(
        "Whether load balancers have internal or public addresses.",
        default="internal",
        choices=("internal", "internet"),
    )
    annotations: dict[str, Any] = option("Additional annotations of load balancers.", default={})


@dataclass(frozen=True, kw_only=True)
class MeshOfContext(Spec):
    """Declare the variables ``cluster_mesh_*`` of one host, without that prefix."""

    id: int = option("ID of the cluster in the mesh. 0 if it is not in a mesh.")
    name: str | None = option("Name of the cluster in the mesh.", default=None)
    pod_cidrs: list[str] | None = option("Pod CIDRs.", default=None)
    mask_size: int | None = option("Prefix length of each node's Pod CIDR.", default=None)
    version: str | None = option("Version of Cilium.", default=None)
    max_clusters: int | None = option("Maximum number of clusters in the mesh.", default=None)
    routing_mode: str | None = option(
        "Whether traffic between nodes is tunnelled or routed natively.", default=None, choices=("tunnel", "native")
    )
    tunnel_protocol: str | None = option("Tunnel protocol.", default=None, choices=("vxlan", "geneve"))
    tunnel_port: int | None = option("Port of the tunnels. 0 for the default of the protocol.", default=None)
    native_cidr: str | None = option("Network with native routing.", default=None)
    kube_proxy_replacement: bool | None = option("Whether Cilium replaces kube-proxy.", default=None)
    api_server: str | None = option(
        "Address of the API server that nodes can reach without kube-proxy, as host:port.", default=None
    )
    service_type: str | None = option(
        "Type of the Service through which other clusters reach the mesh API.",
        default=None,
        choices=("NodePort", "LoadBalancer"),
    )
    node_port: int | None = option("NodePort of the mesh API.", default=None)
    endpoints: list[str] | None = option(
        "Addresses, or a single host name, of the mesh API, if they are not the nodes' addresses.", default=None
    )
    manage: bool | None = option("Whether this collection installs Cilium, or only checks it.", default=None)


@dataclass(frozen=True, kw_only=True)
class ContextSpec(Connection):
    """Describe one host of the inventory, which is one cluster."""

    name: str = option("Name of the inventory host.")
    context: str = option("Name of the context in the kubeconfig.")
    operator_name: str | None = option(
        "Name of the context in KubeBlocks. By default the name of the inventory host, or a similar one if "
        "KubeBlocks does not accept it. A name that is already in use cannot be changed.",
        default=None,
    )
    kubeconfig: str | None = option(
        "Path of the kubeconfig file. Without it, E(KUBECONFIG) or C(~/.kube/config) is used.",
        default=None,
        is_path=True,
    )
    plane: str = option("Whether this is the control plane or a data plane.", choices=("control", "data"))
    server: str | None = option(
        "Address of the API server that the control plane uses, if it differs from the kubeconfig.", default=None
    )
    expected_uid: str | None = option(
        "UID of the namespace C(kube-system) when preflight ran. Nothing is written if it has changed.", default=None
    )
    failure_domain: str | None = option(
        "Failure domain of this context, if several contexts can fail together.", default=None
    )
    storage_classes: dict[str, Any] = option(
        "The name of each StorageClass that is a copy in this context, and that of its original.", default={}
    )
    pools: list[str] = option("Address ranges for load balancers in this context.", default=[])
    clients: ClientsSpec = option("How clients reach the members in this context.", default={})
    may_be_control_plane: bool = option(
        "Whether this data plane may be the same cluster as the control plane.", default=False
    )
    mesh: dict[str, Any] | None = option(
        "Settings of the cluster in a Cilium Cluster Mesh, from the host variables C(cluster_mesh_*). The defaults "
        "are those of the role P(kubeblocks.multicluster.cluster_mesh#role).",
        default=None,
        entries=MeshOfContext,
    )


@dataclass(frozen=True, kw_only=True)
class SecretSpec(Connection):
    """Say where a Secret is."""

    kubeconfig: str | None = option(
        "Path of the kubeconfig file. By default E(KUBECONFIG) or C(~/.kube/config).", default=None, is_path=True
    )
    context: str = option("Name of the context in the kubeconfig.")
    namespace: str = option("Namespace of the Secret.")
    name: str = option("Name of the Secret.")


@dataclass(frozen=True, kw_only=True)
class DatabaseName(Spec):
    """Name one database, by its Cluster and optionally by a component of that Cluster."""

    namespace: str = option("Namespace of the Cluster.")
    name: str = option("Name of the Cluster.")
    component: str | None = option("Name of the component. By default C(etcd) or C(postgresql).", default=None)

    @property
    def key(self) -> str:
        """Return the name of the Cluster as ``namespace/name``."""
        return f"{self.namespace}/{self.name}"

    @staticmethod
    def parse(key: str) -> DatabaseName:
        """Return the DatabaseName for a text ``namespace/name``, without a component.

        The text is not checked. Without a slash, all of it is the namespace, and the name is empty.
        """
        namespace, _slash, name = key.partition("/")
        return DatabaseName(namespace=namespace, name=name)


@dataclass(frozen=True, kw_only=True)
class PodOptions(Spec):
    """Hold the settings that all Pods of this collection get."""

    pull_secrets: list[str] = option(
        "Names of the imagePullSecrets of all Pods. Create them in each namespace.",
        default=[],
        variable="kubeblocks_pull_secrets",
        omits_empty=True,
    )
    tolerations: list[dict[str, Any]] = option(
        "Tolerations of all Pods, as in Kubernetes.", default=[], variable="kubeblocks_tolerations", omits_empty=True
    )
    node_selector: dict[str, Any] = option(
        "Labels of the nodes for members, proxies and temporary Pods in the data planes.",
        default={},
        variable="kubeblocks_node_selector",
        omits_empty=True,
    )
    priority_class: str = option(
        "The PriorityClass of members, proxies and temporary Pods. It must exist in each data plane.",
        default="",
        variable="kubeblocks_priority_class",
        omits_empty=True,
    )
    pod_labels: dict[str, Any] = option(
        "More labels for all Pods that do not come from a chart, such as members, proxies and temporary Pods.",
        default={},
        variable="kubeblocks_pod_labels",
        omits_empty=True,
    )
    pod_annotations: dict[str, Any] = option(
        "More annotations for the Pods that get C(kubeblocks_pod_labels), for example to keep the "
        "sidecar of a service mesh out of them.",
        default={},
        variable="kubeblocks_pod_annotations",
        omits_empty=True,
    )


@dataclass(frozen=True, kw_only=True)
class SharedSpec(PodOptions):
    """Hold the options that all modules accept, and that the action plugin takes from the inventory.

    Each module uses those that it needs.
    """

    # Whether the module cannot work without the option ``contexts``.
    NEEDS_CONTEXTS: ClassVar[bool] = True

    contexts: list[ContextSpec] = option(
        "All contexts, in the order of the inventory. If the task does not set it, "
        "P(kubeblocks.multicluster.contexts#filter) makes it from the inventory.",
        default=[],
    )
    operator_namespace: str = option(
        "Namespace of the operator.", default="kb-system", variable="kubeblocks_namespace", omits_empty=True
    )
    operator_release: str = option(
        "Name of the operator's Helm release.", default="kubeblocks", variable="kubeblocks_release", omits_empty=True
    )
    service_account: str = option(
        "The operator's ServiceAccount in the data planes.",
        default="kubeblocks-operator",
        variable="kubeblocks_service_account",
        omits_empty=True,
    )
    helm_binary: str = option(
        "Path of helm. By default it is found on the PATH.",
        default="helm",
        variable="kubeblocks_helm_binary",
        role_default="",
        omits_empty=True,
    )
    request_timeout: float = option(
        "Seconds for one request to an API server. C(0) means 3 to 10, by task. A dead cluster delays playbooks "
        "several times as long.",
        default=10.0,
        variable="kubeblocks_request_timeout",
        role_default=0,
        omits_empty=True,
    )
    wait_timeout: int = option(
        "Seconds for each step of C(site), such as a Helm release or the start of the members.",
        default=300,
        variable="kubeblocks_wait_timeout",
        omits_empty=True,
    )
    secret: str = option("Name of the Secret with the operator's tokens.", default="kubeblocks-contexts")
    credentials_secret: SecretSpec | None = option(
        "Secret with C(username) and C(password), if etcd has authentication enabled. The user needs the role "
        "C(root). To delete the keys of a PostgreSQL, the Secret of this name in the namespace of its etcd is used.",
        default=None,
    )
    accept: list[str] = option(
        "Ids of findings that do not stop the module. By default those in C(kubeblocks_accept) and "
        "C(kubeblocks_accept_once).",
        default=[],
    )
    run_id: str = option("ID of this run, for the record and the Lease. Set automatically.", default="")


@dataclass(frozen=True, kw_only=True)
class OneContextSpec(SharedSpec, Connection):
    """Hold the options of a module that works on one cluster, whose identity is checked before it runs."""

    kubeconfig: str | None = option(
        "Path of the kubeconfig file. Without it, E(KUBECONFIG) or C(~/.kube/config) is used.",
        default=None,
        is_path=True,
    )
    context: str = option(
        "Name of the context in the kubeconfig. If the task does not set it, context and kubeconfig are those of "
        "its host in the group C(control_plane) or C(data_plane). With O(contexts), the module fails if a context "
        "leads to another cluster than the control plane has recorded.",
    )


@dataclass(frozen=True, kw_only=True)
class DatabaseSpec(SharedSpec, DatabaseName):
    """Hold the options of a module that works on one database."""


@dataclass(frozen=True, kw_only=True)
class ClusterSpec(OneContextSpec, DatabaseSpec):
    """Hold the options of a module that works on one database, and whose context is the control plane."""


@dataclass(frozen=True, kw_only=True)
class DeclaredSpec(ClusterSpec):
    """Hold what the inventory declares for a database of either engine. Each engine has its own variables for it."""

    tls_names: list[str]
    termination_policy: str
