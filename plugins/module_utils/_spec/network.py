# Private to this collection.
"""Declare the options of the modules for the mesh and for MetalLB."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar

from .option import Spec, option, with_default
from .shared import OneContextSpec, SharedSpec


@dataclass(frozen=True, kw_only=True)
class MeshPlanSpec(SharedSpec):
    """Hold the options of the module ``mesh_plan_info``."""

    certificates: str = option(
        "What signs the certificates. C(certgen) is Cilium's own Job. With C(managed), this collection signs them, "
        "for clusters that cannot pull the image of that Job.",
        default="certgen",
        choices=("certgen", "managed"),
        variable="cluster_mesh_certificates",
    )
    cache_ttl: str = option(
        "Time after which the backends of an unreachable cluster are removed, from Cilium 1.19 on. With C(0s) they "
        "are kept, and requests to them fail while the cluster is dead.",
        default="60s",
        variable="cluster_mesh_cache_ttl",
    )
    image_registry: str = option("Registry of Cilium's images.", default="quay.io")
    image_digests: bool = option(
        "Whether to pin images to the digests in the chart.", default=True, variable="cluster_mesh_image_digests"
    )
    hubble: bool = option(
        "Whether to enable Hubble. Not available with managed certificates, because Cilium's Job signs those of "
        "Hubble.",
        default=True,
        variable="cluster_mesh_hubble",
    )
    service_annotations: dict[str, Any] = option(
        "Annotations of the mesh API's Service, such as those of a cloud's load balancer.", default={}
    )
    hosts: list[str] = option("Inventory hosts whose Cilium this run installs or updates.", default=[])
    request_timeout: float = with_default(SharedSpec, "request_timeout", 5.0)
    deadline: float = option("Seconds to wait for the response of a cluster.", default=30.0)


@dataclass(frozen=True, kw_only=True)
class MeshCertificatesSpec(OneContextSpec):
    """Hold the options of the module ``mesh_certificates``."""

    namespace: str = option("Namespace of Cilium, in every cluster.", default="kube-system")
    control_plane_uid: str | None = option(
        "Expected UID of the control plane. By default that of the one in O(contexts).", default=None
    )
    cluster: str = option("Name of the cluster in the mesh.")
    managed: bool = option(
        "Whether to sign the certificates of the mesh API. By default Cilium's own Job signs them.", default=False
    )
    server_names: list[str] = option("Additional names of the mesh API.", default=[])
    days: int = option(
        "Validity of certificates in days. They are replaced when less than half of that is left.", default=1095
    )


@dataclass(frozen=True, kw_only=True)
class MeshInfoSpec(SharedSpec):
    """Hold the options of the module ``mesh_info``."""

    namespace: str = option("Namespace of Cilium.", default="kube-system")
    wait: bool = option("Whether to wait until all connections are healthy. Progress is shown.", default=False)
    wait_for_probes: bool = option(
        "Whether to wait until each node was probed once. Cilium probes in rounds, and a new node may have to wait "
        "for two of them. With four nodes, a round takes about two minutes. With more nodes it takes longer.",
        default=True,
    )
    wait_timeout: int = with_default(SharedSpec, "wait_timeout", 900)
    wait_sleep: float = option(
        "Seconds between two checks. If a check takes longer, the pause is as long as the check.", default=2.0
    )
    deadline: float = option("Seconds to wait for the response of a cluster.", default=30.0)


@dataclass(frozen=True, kw_only=True)
class MeshPeersSpec(OneContextSpec):
    """Hold the options of the module ``mesh_peers``."""

    state: str = option(
        "V(disconnected) disconnects dead clusters and reconnects returned ones. Those with members that were given "
        "up in a restore stay as they are. V(connected) only reconnects returned ones. First it stops members that "
        "were given up in a restore.",
        default="disconnected",
        choices=("disconnected", "connected"),
    )
    assume_dead: list[str] = option(
        "Contexts to treat as marked and dead in check mode. Ignored otherwise.", default=[]
    )
    deadline: float = option("Seconds to wait for the response of a cluster.", default=20.0)


@dataclass(frozen=True, kw_only=True)
class ConnectivitySpec(OneContextSpec):
    """Hold the options of the module ``mesh_connectivity``."""

    image: str = option(
        "Image of the Pods. It needs C(python3) 3.10 or newer.", default="docker.io/library/python:3.13.7-alpine"
    )
    start_timeout: float = option("Seconds that a Pod may take to start.", default=60.0)


@dataclass(frozen=True, kw_only=True)
class BgpPeerSpec(Spec):
    """Declare the keys of one BGP peer."""

    name: str = option("Name of the object.")
    my_asn: int = option("AS number of the nodes.")
    peer_asn: int = option("AS number of the peer.")
    peer_address: str = option("Address of the peer.")
    peer_port: int = option("Port of the peer.", default=179)
    source_address: str | None = option("Address to connect from.", default=None)
    hold_time: str | None = option("Hold time, such as V(90s).", default=None)
    keepalive_time: str | None = option("Keepalive time, such as V(30s).", default=None)
    router_id: str | None = option("Router ID of the nodes.", default=None)
    ebgp_multi_hop: bool = option("Whether the peer is more than one hop away.", default=False)
    bfd_profile: str | None = option("Name of a BFDProfile. Only the FRR modes know it.", default=None)
    password_secret: str | None = option("Name of a Secret of type C(kubernetes.io/basic-auth).", default=None)
    node_selectors: list[dict[str, Any]] = option("Label selectors of the nodes that connect.", default=[])


@dataclass(frozen=True, kw_only=True)
class BgpAdvertisementSpec(Spec):
    """Declare the keys of one BGP advertisement."""

    name: str = option("Name of the object.")
    aggregation_length: int | None = option("Prefix length of IPv4.", default=None)
    aggregation_length_v6: int | None = option("Prefix length of IPv6.", default=None)
    local_pref: int | None = option("Local preference.", default=None)
    communities: list[str] = option("BGP communities.", default=[])
    peers: list[str] = option("Names of the peers. Empty for all.", default=[])
    node_selectors: list[dict[str, Any]] = option("Label selectors of the announcing nodes.", default=[])


@dataclass(frozen=True, kw_only=True)
class MetallbSpec(OneContextSpec):
    """Hold the options of the module ``metallb_configuration``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    namespace: str = option("Namespace of MetalLB.", default="metallb-system")
    pool: str = option("Name of the pool and of its layer 2 announcement.", default="kubeblocks")
    addresses: list[str] = option(
        "Address ranges for this context's load balancers, each a CIDR or C(first-last). Set it for each host. "
        "Ranges of different contexts must not overlap. Empty to install no MetalLB.",
        variable="load_balancer_addresses",
        role_default=[],
    )
    auto_assign: bool = option("Whether Services without a pool get addresses from this one.", default=True)
    avoid_buggy_ips: bool = option("Whether to skip addresses that end with 0 or 255.", default=False)
    layer2: bool = option(
        "Whether to announce the addresses by layer 2 (ARP, NDP).", default=True, variable="load_balancer_layer2"
    )
    interfaces: list[str] = option(
        "Network interfaces for layer 2 announcements. Empty for all.", default=[], variable="load_balancer_interfaces"
    )
    bgp_peers: list[dict[str, Any]] = option(
        "BGP peers of the nodes. See the option C(bgp_peers) of the module C(metallb_configuration).",
        default=[],
        entries=BgpPeerSpec,
        variable="load_balancer_bgp_peers",
    )
    bgp_advertisements: list[dict[str, Any]] = option(
        "BGP advertisements of the pool. See the option C(bgp_advertisements) of the module C(metallb_configuration).",
        default=[],
        entries=BgpAdvertisementSpec,
        variable="load_balancer_bgp_advertisements",
    )
    wait_sleep: float = option("Seconds between two checks.", default=1.0)
