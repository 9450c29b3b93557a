# Private to this collection.
"""Check from the inventory alone whether clusters can join one Cilium Cluster Mesh.

The functions are pure. A member is here a cluster of the mesh. The mesh API is the clustermesh-apiserver of a cluster,
to which the other clusters connect.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Any

from ..._findings.finding import Finding, Severity
from .versions import DEFAULT_VERSION, MINORS, parse_release_minor

NODE_PORT = "NodePort"
LOAD_BALANCER = "LoadBalancer"
TUNNEL = "tunnel"
NATIVE = "native"
MAX_CLUSTERS = (255, 511)
_NAME_PATTERN = re.compile(r"([a-z0-9][-a-z0-9]*)?[a-z0-9]")
_NODE_PORTS = range(30000, 32768)
_WHERE = "inventory"
Network = Any  # an IPv4Network or IPv6Network


@dataclass(frozen=True)
class MeshConfig:
    """Hold the settings that the inventory gives one cluster for Cilium and the mesh."""

    context: str  # the name of the host in the inventory
    id: int  # 0 if the cluster is not part of the mesh
    name: str = ""
    pod_cidrs: Sequence[str] = ()
    mask_size: int = 24
    version: str = DEFAULT_VERSION
    max_clusters: int = 255
    routing_mode: str = TUNNEL
    tunnel_protocol: str = "vxlan"
    tunnel_port: int = 0
    native_cidr: str = ""  # the network that is routed without a tunnel
    kube_proxy_replacement: bool = False
    api_server: str = ""  # host:port of the Kubernetes API server, which works before Services do
    service_type: str = NODE_PORT
    node_port: int = 32379
    endpoints: Sequence[str] = ()  # the addresses or the one DNS name of its mesh API, or empty to use its nodes

    @property
    def cluster(self) -> str:
        """Return the name of the cluster in the mesh, which is by default the name of its host."""
        return self.name or self.context

    @property
    def datapath(self) -> tuple[str, ...]:
        """Return the settings for routing and tunnels that must be the same in every cluster, as words.

        Examples are ``("native", "10.0.0.0/8")``, ``("tunnel", "vxlan")`` and ``("tunnel", "vxlan", "port 8473")``.
        """
        if self.routing_mode == NATIVE:
            return (NATIVE, self.native_cidr)
        port = (f"port {self.tunnel_port}",) if self.tunnel_port else ()
        return (TUNNEL, self.tunnel_protocol, *port)


def select_members(configs: Iterable[MeshConfig]) -> list[MeshConfig]:
    """Return the settings of the clusters that have an ID in the mesh, in the order of the inventory."""
    return [config for config in configs if config.id]


def check_configs(configs: Iterable[MeshConfig]) -> list[Finding]:
    """Check the mesh settings of each cluster by itself and then of all together, and return the findings.

    These checks need no facts from the clusters. Clusters without an ID in the mesh are ignored.
    """
    members = select_members(configs)
    findings = [finding for config in members for check in _CHECKS_OF_ONE for finding in check(config)]
    for check in _CHECKS_OF_ALL:
        findings += check(members)
    return findings


# Checks of one cluster


def _check_name(config: MeshConfig) -> list[Finding]:
    """Return a finding if Cilium would not accept the name that a cluster has in the mesh.

    It accepts 1 to 32 lower-case letters, digits and inner hyphens, but not ``default``.
    """
    name = config.cluster
    if _NAME_PATTERN.fullmatch(name) and len(name) <= 32 and name != "default":
        return []
    problem = f"{len(name)} characters" if len(name) > 32 else "invalid characters"
    impact = (
        "Cilium accepts 1 to 32 lower-case letters, digits and '-', which must not be first or last, and not the "
        "name 'default'"
    )
    return [
        Finding(
            "mesh.name",
            config.context,
            f"its name in the mesh is {name!r} ({problem})",
            impact,
            _suggest_option("name", "a valid name"),
        )
    ]


def _suggest_option(option: str, value: str) -> str:
    """Return the advice ``Set cluster_mesh_<option> of this host to <value>``."""
    return f"Set cluster_mesh_{option} of this host to {value}"


def _check_id(config: MeshConfig) -> list[Finding]:
    """Return a finding if the ID of a cluster is not between 1 and the maximum number of clusters."""
    if 1 <= config.id <= config.max_clusters:
        return []
    impact = "it is part of every Pod's identity, and Cilium's agents do not start with an invalid ID"
    message = f"its ID in the mesh is {config.id}"
    return [
        Finding(
            "mesh.id",
            config.context,
            message,
            impact,
            f"Set cluster_mesh_id to a number from 1 to {config.max_clusters}",
        )
    ]


def _check_max_clusters(config: MeshConfig) -> list[Finding]:
    """Return a finding if the maximum number of clusters is neither 255 nor 511."""
    if config.max_clusters in MAX_CLUSTERS:
        return []
    message = f"cluster_mesh_max_clusters is {config.max_clusters}"
    impact = "Cilium supports only 255 and 511, and it can never be changed"
    return [
        Finding("mesh.max_clusters", config.context, message, impact, "Set it to 255, unless there are more clusters")
    ]


def _check_version(config: MeshConfig) -> list[Finding]:
    """Return a finding unless the version of Cilium has the form ``1.20.5``, and its minor version is supported."""
    if parse_release_minor(config.version) in MINORS and re.fullmatch(r"\d+\.\d+\.\d+", config.version):
        return []
    known = ", ".join(f"{major}.{minor}" for major, minor in MINORS)
    impact = f"this collection supports {known}, and the version must be complete and without a v"
    message = f"cluster_mesh_version is {config.version!r}"
    return [
        Finding("mesh.version", config.context, message, impact, "Set it to a release of one of these minor versions")
    ]


def _check_pod_cidrs(config: MeshConfig) -> list[Finding]:
    """Return findings if a cluster has no Pod networks, or has some that are not valid IPv4 networks."""
    if not config.pod_cidrs:
        impact = "Cilium's default, 10.0.0.0/8, would be the same in every cluster"
        return [
            Finding(
                "mesh.pod_cidr",
                config.context,
                "it has no networks for Pods",
                impact,
                _suggest_option("pod_cidrs", "networks"),
            )
        ]
    findings: list[Finding] = []
    for text in config.pod_cidrs:
        try:
            ipaddress.IPv4Network(text)
        except ValueError as problem:
            message = f"{text!r} is not a valid IPv4 network ({problem})"
            impact = "Pods get their addresses from it"
            findings.append(
                Finding("mesh.pod_cidr", config.context, message, impact, _suggest_option("pod_cidrs", "networks"))
            )
    return findings


def _check_mask_size(config: MeshConfig) -> list[Finding]:
    """Return a finding unless ``mask_size``, the prefix of a node's subnet, is longer than that of each Pod network."""
    prefixes = [network.prefixlen for network in parse_cidrs(config.pod_cidrs)]
    if all(prefix < config.mask_size for prefix in prefixes):
        return []
    message = f"each node uses a /{config.mask_size} of {', '.join(config.pod_cidrs)}"
    impact = "one node would use the whole network, and the next would have no addresses"
    return [
        Finding(
            "mesh.capacity",
            config.context,
            message,
            impact,
            "Set cluster_mesh_mask_size to more than the network's prefix length",
        )
    ]


def _check_native_cidr(config: MeshConfig) -> list[Finding]:
    """Return a finding if a cluster routes without a tunnel, and ``native_cidr`` does not contain its Pod networks."""
    if config.routing_mode == TUNNEL:
        return []
    routed = parse_cidrs([config.native_cidr])
    if routed and all(
        any(network.subnet_of(one) for one in routed if one.version == network.version)
        for network in parse_cidrs(config.pod_cidrs)
    ):
        return []
    message = (
        f"cluster_mesh_native_cidr is {config.native_cidr!r}, which does not contain {', '.join(config.pod_cidrs)}"
    )
    impact = "packets to addresses outside of it get the node's address, and members would reject each other"
    return [
        Finding(
            "mesh.native", config.context, message, impact, "Set it to a network that contains the Pods of all clusters"
        )
    ]


def _check_node_port(config: MeshConfig) -> list[Finding]:
    """Return a finding if the mesh API is of type NodePort, and its port is not from 30000 to 32767."""
    if config.service_type != NODE_PORT or config.node_port in _NODE_PORTS:
        return []
    message = f"its mesh API would be at NodePort {config.node_port}"
    impact = "Kubernetes uses ports from 30000 to 32767"
    return [
        Finding("mesh.node_port", config.context, message, impact, _suggest_option("node_port", "a port in this range"))
    ]


def _check_endpoints(config: MeshConfig) -> list[Finding]:
    """Return a finding if the mesh API is behind a load balancer whose address the inventory does not give."""
    if config.service_type != LOAD_BALANCER or config.endpoints:
        return []
    impact = "the other clusters need its address before the load balancer exists"
    remediation = "Set cluster_mesh_endpoints to the address or name that the load balancer will have"
    return [Finding("mesh.endpoints", config.context, "its mesh API has no address yet", impact, remediation)]


def _check_api_server(config: MeshConfig) -> list[Finding]:
    """Return a finding if Cilium replaces kube-proxy, and ``api_server`` is not a ``host:port``, or is on loopback."""
    if not config.kube_proxy_replacement or not _is_loopback(config.api_server):
        return []
    message = f"Cilium replaces kube-proxy, and cluster_mesh_api_server is {config.api_server or 'not set'}"
    impact = "Cilium's agents need an address of the API server that works without Services"
    return [
        Finding(
            "mesh.api_server", config.context, message, impact, "Set cluster_mesh_api_server of this host to host:port"
        )
    ]


def _is_loopback(server: str) -> bool:
    """Return whether the host in ``host:port`` is missing, is ``localhost`` or is a loopback address."""
    host = server.rpartition(":")[0]
    return not host or host == "localhost" or host.startswith("127.") or host == "[::1]"


_CHECKS_OF_ONE: tuple[Callable[[MeshConfig], list[Finding]], ...] = (
    _check_name,
    _check_max_clusters,
    _check_id,
    _check_version,
    _check_pod_cidrs,
    _check_mask_size,
    _check_native_cidr,
    _check_node_port,
    _check_endpoints,
    _check_api_server,
)


# Checks of all clusters of the mesh together


def _check_duplicates(members: Sequence[MeshConfig]) -> list[Finding]:
    """Return a finding for each pair of clusters with the same name or the same ID in the mesh."""
    findings: list[Finding] = []
    for one, other in combinations(members, 2):
        both = f"{one.context} and {other.context} both"
        if one.cluster == other.cluster:
            message = f"{both} have the name {other.cluster!r}"
            remediation = "Change cluster_mesh_name of one"
            findings.append(
                Finding(
                    "mesh.name_duplicate", other.context, message, "the mesh identifies clusters by name", remediation
                )
            )
        if one.id == other.id:
            message = f"{both} have the ID {other.id}"
            remediation = "Change cluster_mesh_id of one"
            impact = "their Pods would have the same identities, and both clusters would reject each other"
            findings.append(Finding("mesh.id_duplicate", other.context, message, impact, remediation))
    return findings


def _check_pod_overlaps(members: Sequence[MeshConfig]) -> list[Finding]:
    """Return a finding for each pair of Pod networks in different clusters that overlap."""
    impact = "packets for one would reach the other"
    remediation = "Set cluster_mesh_pod_cidrs to different networks in each cluster"
    findings = []
    for one, other in combinations(members, 2):
        for first in parse_cidrs(one.pod_cidrs):
            for second in parse_cidrs(other.pod_cidrs):
                if first.overlaps(second):
                    message = f"Pods of {one.context} ({first}) and {other.context} ({second}) overlap"
                    findings.append(Finding("mesh.pod_overlap", other.context, message, impact, remediation))
    return findings


def _check_datapaths(members: Sequence[MeshConfig]) -> list[Finding]:
    """Return a finding for each cluster whose routing or tunnel settings differ from those of the first cluster."""
    return [
        Finding(
            "mesh.datapath",
            config.context,
            f"it would use {' '.join(config.datapath)}, but {members[0].context} uses {' '.join(members[0].datapath)}",
            "nodes could not read each other's packets",
            (
                "Set cluster_mesh_routing_mode, cluster_mesh_tunnel_protocol and cluster_mesh_tunnel_port once for "
                "all hosts"
            ),
        )
        for config in members[1:]
        if config.datapath != members[0].datapath
    ]


def _check_equal_max_clusters(members: Sequence[MeshConfig]) -> list[Finding]:
    """Return a finding for each cluster whose maximum number of clusters differs from that of the first cluster."""
    return [
        Finding(
            "mesh.max_clusters",
            config.context,
            (
                f"cluster_mesh_max_clusters is {config.max_clusters}, but {members[0].max_clusters} in "
                f"{members[0].context}"
            ),
            "the clusters would interpret identities differently",
            "Set it once for all hosts",
        )
        for config in members[1:]
        if config.max_clusters != members[0].max_clusters
    ]


def _check_version_skew(members: Sequence[MeshConfig]) -> list[Finding]:
    """Return a warning if the clusters' versions of Cilium are one minor version apart, or a failure if more."""
    minors = sorted({parse_release_minor(config.version) for config in members})
    if len(minors) < 2:
        return []
    apart = minors[-1][1] - minors[0][1]
    message = f"the clusters would run Cilium {' and '.join(f'{one}.{two}' for one, two in minors)}"
    impact = (
        "Cilium tests only versions that are one minor version apart"
        if apart > 1
        else "this is supported only during an upgrade"
    )
    return [
        Finding(
            "mesh.skew",
            _WHERE,
            message,
            impact,
            "Set cluster_mesh_version to the same minor version",
            Severity.FAIL if apart > 1 else Severity.WARN,
        )
    ]


def _check_shared_node_ports(members: Sequence[MeshConfig]) -> list[Finding]:
    """Return a finding for each pair of clusters that must not use the same NodePort for their mesh API, but do.

    Before Cilium 1.19, an agent that replaces kube-proxy mistakes a peer's NodePort for that of its own cluster. Only
    pairs of clusters with such an old version are compared, and only if one of the old clusters replaces kube-proxy.
    """
    old = [config for config in members if config.service_type == NODE_PORT and not _supports_shared_node_port(config)]
    if not any(config.kube_proxy_replacement for config in old):
        return []
    return [
        Finding(
            "mesh.node_port",
            other.context,
            f"{one.context} and {other.context} both use NodePort {other.node_port} for their mesh API",
            "before 1.19, a Cilium that replaces kube-proxy sends a peer's traffic to its own mesh API",
            "Set cluster_mesh_node_port to different ports",
        )
        for one, other in combinations(old, 2)
        if one.node_port == other.node_port
    ]


def _supports_shared_node_port(config: MeshConfig) -> bool:
    """Return whether a cluster's version of Cilium can use the same NodePort for its mesh API as its peers.

    The result is True for a version that this collection does not support.
    """
    minor = MINORS.get(parse_release_minor(config.version))
    return minor is None or minor.shares_node_port


_CHECKS_OF_ALL: tuple[Callable[[Sequence[MeshConfig]], list[Finding]], ...] = (
    _check_duplicates,
    _check_pod_overlaps,
    _check_datapaths,
    _check_equal_max_clusters,
    _check_version_skew,
    _check_shared_node_ports,
)


def parse_cidrs(texts: Iterable[str]) -> list[Network]:
    """Parse texts in CIDR notation into a list of IPv4Network, and leave out those that are invalid or IPv6.

    Host bits are cleared, so ``10.0.0.1/24`` counts as ``10.0.0.0/24``. Another check reports the invalid texts.
    """
    networks = []
    for text in texts:
        try:
            networks.append(ipaddress.IPv4Network(text, strict=False))
        except ValueError:
            continue
    return networks
