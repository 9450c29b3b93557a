# Private to this collection.
"""Declare what a user can ask for in an etcd, and the options of the modules that create one."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar

from .option import option
from .shared import ClusterSpec, DatabaseSpec, DeclaredSpec, OneContextSpec


@dataclass(frozen=True, kw_only=True)
class EtcdSpec(DeclaredSpec):
    """Hold all that the inventory declares for one etcd. These are the options of the module ``etcd_cluster``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    heartbeat_interval: int = option(
        "etcd's heartbeat interval in milliseconds. C(0) chooses it by the distance between the members.",
        default=0,
        variable="etcd_heartbeat_interval",
        is_per_database=True,
    )
    election_timeout: int = option(
        "etcd's election timeout in milliseconds, at least five times the heartbeat interval. C(0) uses ten times "
        "as much.",
        default=0,
        variable="etcd_election_timeout",
        is_per_database=True,
    )
    quota: str = option(
        "Size of the database, such as C(4Gi), at which etcd refuses writes. C(0) is etcd's default of 2 GiB. Empty "
        "to keep the present one.",
        default="",
        variable="etcd_quota",
        is_per_database=True,
    )
    retention: str = option(
        "How long old versions of keys are kept, in hours or as C(30m). Empty to keep the present one.",
        default="",
        variable="etcd_retention",
        is_per_database=True,
    )
    placement: list[str] = option(
        "Contexts of the members. Member N runs in entry N modulo the number of entries. If empty, an existing "
        "Cluster keeps its placement, and a new one uses all data planes in the order of the inventory.",
        default=[],
        variable="etcd_placement",
        is_per_database=True,
        names_contexts=True,
    )
    replicas: int = option("Number of members.", default=3, variable="etcd_replicas", is_per_database=True)
    version: str = option(
        "Version of etcd. Empty for the default of the ComponentDefinition.",
        default="",
        variable="etcd_version",
        is_per_database=True,
    )
    definition: str = option(
        "Name of the ComponentDefinition, or a prefix of it. With KubeBlocks 0.9.0, the default is V(etcd-0.9.0).",
        default="etcd-3",
        variable="etcd_definition",
        role_default="{{ __common_of_version.etcd_definition }}",
        is_per_database=True,
    )
    storage: str = option(
        "Size of a member's volume, at least 1.5Gi. Its log and the programs of the addon take 1Gi of it.",
        default="2Gi",
        variable="etcd_storage",
        is_per_database=True,
    )
    storage_class: str = option(
        "StorageClass of the volumes. Empty for the default of each cluster.",
        default="",
        variable="etcd_storage_class",
        is_per_database=True,
    )
    resources: dict[str, Any] = option(
        "Resource requests and limits of a member.",
        default={"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"cpu": "1", "memory": "1Gi"}},
        variable="etcd_resources",
        is_per_database=True,
    )
    termination_policy: str = option(
        "What happens to the volumes when the Cluster is deleted.",
        default="Delete",
        choices=("DoNotTerminate", "Delete", "WipeOut"),
        variable="etcd_termination_policy",
        is_per_database=True,
    )
    tls: bool = option(
        "Whether members and clients must use TLS, and show certificates. It cannot be changed later. A PostgreSQL "
        "needs it.",
        default=True,
        variable="etcd_tls",
        is_per_database=True,
    )
    tls_names: list[str] = option(
        "More host names and addresses for the certificate of the members, such as C(*.etcd.internal).",
        default=[],
        variable="etcd_tls_names",
        is_per_database=True,
    )
    peer_exposure: str = option(
        "How the members reach each other across clusters. V(mesh) uses global Services of a mesh, V(load_balancer) "
        "a load balancer for each member. It cannot be changed for an existing Cluster.",
        default="mesh",
        choices=("mesh", "load_balancer"),
    )
    peer_clouds: list[str] = option(
        "Clouds whose annotations the load balancers get. Use several for clusters in different clouds; each cloud "
        "ignores the others' annotations. Leave it empty if the load balancers need no annotations, as with "
        "MetalLB.",
        default=[],
        choices=("ack", "vke", "aws", "gke", "aks"),
    )
    peer_scope: str = option(
        "Whether the members' load balancers have internal or public addresses. Its PostgreSQLs get the same.",
        default="internal",
        choices=("internal", "internet"),
        variable="etcd_peer_scope",
        is_per_database=True,
    )
    peer_annotations: dict[str, Any] | None = option(
        "Additional annotations of the members' peer Services, and of those of its PostgreSQLs. In a mesh, the "
        "default makes them global Services of Cilium.",
        default=None,
        variable="etcd_peer_annotations",
        role_default="{{ {'service.cilium.io/global': 'true'} if kubeblocks_network == 'mesh' else {} }}",
        is_per_database=True,
    )
    probe_image: str = option(
        "Image of the temporary Pod that checks the ports. It needs Bash 5.",
        default="docker.io/apecloud/bash-busybox:1.37.0-musl-curl",
    )
    entries: list[dict[str, Any]] | None = option(
        "Several databases from the filter C(databases), in place of O(namespace) and O(name). "
        "They are read side by side, and changed one after the other. The values of an entry win over the variables. "
        "O(credentials_secret) is read in the namespace of each etcd.",
        default=None,
    )
    component: str = "etcd"  # no option
    kept: list[str] = option(
        "PostgreSQLs that this run would create again, as namespace/name. What they have left shows that the name "
        "was in use.",
        default=[],
    )


@dataclass(frozen=True, kw_only=True)
class ServicesSpec(OneContextSpec, DatabaseSpec):
    """Hold the options of the module ``etcd_services``."""

    component: str = option("Name of the component that holds the members.", default="etcd")
    exposure: str = option(
        "How clients reach the members. C(node_port) uses a port on every node, C(load_balancer) a load balancer "
        "for each member, C(mesh) global Services of a Cluster Mesh.",
        default="none",
        choices=("none", "node_port", "load_balancer", "mesh"),
        variable="endpoints_client_exposure",
    )
    clouds: list[str] = option(
        "Clouds whose annotations the load balancers get. Leave it empty if they need none, as with MetalLB.",
        default=[],
        choices=("ack", "vke", "aws", "gke", "aks"),
    )
    scope: str = option(
        "Whether load balancers have internal or public addresses.",
        default="internal",
        choices=("internal", "internet"),
        variable="endpoints_scope",
    )
    annotations: dict[str, Any] = option(
        "Additional annotations of load balancers.", default={}, variable="endpoints_annotations"
    )
    load_balancer_class: str = option("Load balancer class. Empty for the default of the cluster.", default="")
    peer_scope: str = option(
        "Whether load balancers of peers have internal or public addresses.",
        default="internal",
        choices=("internal", "internet"),
    )
    wait: bool = option("Whether to wait for addresses of load balancers.", default=True)
    wait_sleep: float = option("Seconds between two checks.", default=1.0)


@dataclass(frozen=True, kw_only=True)
class CertificatesSpec(ClusterSpec):
    """Hold the options of the module ``etcd_certificates``."""


@dataclass(frozen=True, kw_only=True)
class TakeoverSpec(ClusterSpec):
    """Hold the options of the module ``cluster_takeover``."""

    namespaces: list[str] = option(
        "More namespaces that are for databases, and in which no other team can write.", default=[]
    )


@dataclass(frozen=True, kw_only=True)
class KeepersSpec(OneContextSpec):
    """Hold the options of the module ``database_keepers``."""

    databases: list[str] = option("As namespace/name. Those that do not exist are skipped.")
    image: str = option("Image of the keepers. It needs Python 3.10 or newer as C(python3).")
