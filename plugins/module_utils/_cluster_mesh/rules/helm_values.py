# Private to this collection.
"""Build the values of Cilium's Helm chart for one cluster of a mesh, and choose the cluster that is updated first.

The values are complete, sorted and the same in each run. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kube.networks import is_ip
from .config import NODE_PORT, TUNNEL, MeshConfig
from .versions import MINORS, Minor, parse_release_minor

CERTGEN = "certgen"
MANAGED = "managed"
MESH_PORT = 2379  # port of the mesh API behind a load balancer
_SCHEDULE = "0 0 1 */4 *"
_REGISTRY = "quay.io"
_MAX_ADDRESSES = 3  # how many nodes of one cluster are chosen for the lists of peers


@dataclass(frozen=True)
class Settings:
    """Hold the settings of Cilium that are the same in all clusters of a mesh."""

    certificates: str = CERTGEN  # who signs the certificates: Cilium's certgen, or with MANAGED this collection
    cache_ttl: str = "60s"  # how long the backends of an unreachable cluster are kept
    registry: str = _REGISTRY  # the registry of the images
    digests: bool = True  # whether images are pinned by digest
    hubble: bool = True
    service_annotations: Mapping[str, str] | None = None


def make_values(
    config: MeshConfig, nodes: int, peers: Sequence[Mapping[str, Any]], settings: Settings
) -> dict[str, Any]:
    """Return all Helm values with which Cilium is installed in one cluster of the mesh.

    ``nodes`` is the number of the cluster's nodes. ``peers`` has an entry from ``make_peer`` for each other cluster.
    """
    values: dict[str, Any] = {
        "cluster": {"name": config.cluster, "id": config.id},
        "ipam": {
            "mode": "cluster-pool",
            "operator": {
                "clusterPoolIPv4PodCIDRList": list(config.pod_cidrs),
                "clusterPoolIPv4MaskSize": config.mask_size,
            },
        },
        "kubeProxyReplacement": config.kube_proxy_replacement,
        "rollOutCiliumPods": True,
        # The Pods of Cilium's operator cannot share a node, so a second Pod could not start on a single node.
        "operator": {"replicas": min(2, nodes), "rollOutPods": True},
        "certgen": {"generateCA": False},
        "hubble": _make_hubble(settings),
        **_make_datapath(config),
        **_make_api_server(config.api_server),
        "clustermesh": _make_clustermesh(config, peers, settings, MINORS[parse_release_minor(config.version)]),
    }
    _set_images(values, settings)
    return values


def make_peer(config: MeshConfig, addresses: Sequence[str]) -> dict[str, Any]:
    """Return the entry in Cilium's list of peers that says how other clusters reach the mesh API of a cluster.

    The entry has ``name``, ``port``, and either one DNS name as ``address`` or a list of ``ips``. ``addresses`` are
    those of the cluster's nodes, and are used if the inventory gives no endpoints.
    """
    endpoints = list(config.endpoints or addresses)
    port = config.node_port if config.service_type == NODE_PORT else MESH_PORT
    if len(endpoints) == 1 and not is_ip(endpoints[0]):
        return {"name": config.cluster, "port": port, "address": endpoints[0]}
    return {"name": config.cluster, "port": port, "ips": sorted(endpoints)}


def select_node_addresses(previous: Sequence[str], ready: Sequence[str], current: Sequence[str]) -> list[str]:
    """Choose the addresses of nodes through which the other clusters reach the mesh API of a cluster.

    ``previous`` are the addresses that the peers have now, ``current`` those of all nodes, and ``ready`` those of the
    Ready nodes. The previous addresses that still exist stay while two of them are Ready, so that the lists of peers
    seldom change. If fewer are Ready and other nodes are, the result has the addresses of up to three Ready nodes. If
    no node is Ready, the result has the previous addresses that still exist, or else up to three of ``current``.
    """
    existing = [address for address in previous if address in current]
    if not ready:
        return existing or sorted(current)[:_MAX_ADDRESSES]
    kept = [address for address in previous if address in ready]
    if len(kept) >= min(2, len(ready)):
        return existing
    return [*kept, *sorted({*ready} - {*kept})][:_MAX_ADDRESSES]


def list_peers(
    config: MeshConfig, peers: Mapping[str, Mapping[str, Any]], disconnected: Sequence[str] = ()
) -> list[Mapping[str, Any]]:
    """Return the entries of the other clusters that one cluster connects to, sorted by name.

    ``peers`` maps each host to its entry from ``make_peer``. The hosts in ``disconnected`` are dead, and are left out
    so that no requests are sent to them.
    """
    others = [entry for context, entry in peers.items() if context != config.context and context not in disconnected]
    return sorted(others, key=lambda entry: str(entry["name"]))


def get_server_names(config: MeshConfig) -> list[str]:
    """Return the DNS names among a cluster's endpoints, which the certificate of its mesh API must also have."""
    return [endpoint for endpoint in config.endpoints if not is_ip(endpoint)]


def _make_datapath(config: MeshConfig) -> dict[str, Any]:
    """Return the Helm values for routing between nodes, either through a tunnel or natively."""
    if config.routing_mode != TUNNEL:
        return {"routingMode": config.routing_mode, "ipv4NativeRoutingCIDR": config.native_cidr}
    tunnel = {"routingMode": TUNNEL, "tunnelProtocol": config.tunnel_protocol}
    return tunnel | ({"tunnelPort": config.tunnel_port} if config.tunnel_port else {})


def _make_api_server(server: str) -> dict[str, Any]:
    """Turn the API server's ``host:port`` into the Helm values ``k8sServiceHost`` and ``k8sServicePort``.

    The result is empty if ``server`` is "" or has no colon. Raises ValueError if the port is not a number.
    """
    host, port = server.rpartition(":")[::2]
    return {"k8sServiceHost": host, "k8sServicePort": int(port)} if host else {}


def _make_hubble(settings: Settings) -> dict[str, Any]:
    """Return the Helm values for Hubble, which is only enabled if it is requested and certgen signs certificates.

    The Job of certgen signs Hubble's certificates too. If Helm signed them, they would change with each upgrade.
    """
    if settings.certificates == MANAGED or not settings.hubble:
        return {"enabled": False}
    return {"enabled": True, "tls": {"auto": {"method": "cronJob", "schedule": _SCHEDULE}}}


def _make_clustermesh(
    config: MeshConfig, peers: Sequence[Mapping[str, Any]], settings: Settings, minor: Minor
) -> dict[str, Any]:
    """Return the Helm values under ``clustermesh``: the Service and certificates of the mesh API, and the peers.

    ``peers`` has an entry from ``make_peer`` for each other cluster. ``minor`` describes the version of Cilium, and
    ``cacheTTL`` is only set if that supports it.
    """
    service: dict[str, Any] = {"type": config.service_type}
    if config.service_type == NODE_PORT:
        service["nodePort"] = config.node_port
    if settings.service_annotations:
        service["annotations"] = dict(settings.service_annotations)
    values = {
        "useAPIServer": True,
        "maxConnectedClusters": config.max_clusters,
        "apiserver": {"service": service, "tls": _make_certificates(config, settings, minor)},
        "config": {"enabled": True, "clusters": [dict(entry) for entry in peers]},
    }
    return values | ({"cacheTTL": settings.cache_ttl} if minor.cache_ttl else {})


def _make_certificates(config: MeshConfig, settings: Settings, minor: Minor) -> dict[str, Any]:
    """Return the Helm values under ``clustermesh.apiserver.tls``, which say who signs the mesh API's certificates.

    If ``settings.certificates`` is ``managed``, this collection does, and the chart's signing is turned off. Otherwise
    a CronJob of certgen does, with the lifetime in ``minor`` and the DNS names among the cluster's endpoints.
    """
    if settings.certificates == MANAGED:
        return {"auto": {"enabled": False}} | ({"enableSecrets": False} if minor.makes_secrets else {})
    auto = {
        "enabled": True,
        "method": "cronJob",
        "schedule": _SCHEDULE,
        "certValidityDuration": minor.leaf_days,
    }
    names = get_server_names(config)
    return {"auto": auto} | ({"server": {"extraDnsNames": names}} if names else {})


def _set_images(values: dict[str, Any], settings: Settings) -> None:
    """Add the repositories of all images to ``values`` if another registry is configured, or digests are off.

    ``values`` are the Helm values of Cilium, and are changed in place. Each image gets ``repository`` and
    ``useDigest``.
    """
    if settings.registry == _REGISTRY and settings.digests:
        return
    pinned = {"useDigest": settings.digests}
    values["image"] = {"repository": f"{settings.registry}/cilium/cilium", **pinned}
    values["envoy"] = {"image": {"repository": f"{settings.registry}/cilium/cilium-envoy", **pinned}}
    values["operator"]["image"] = {"repository": f"{settings.registry}/cilium/operator", **pinned}
    values["clustermesh"]["apiserver"]["image"] = {
        "repository": f"{settings.registry}/cilium/clustermesh-apiserver",
        **pinned,
    }
    if settings.certificates == CERTGEN:
        values["certgen"]["image"] = {"repository": f"{settings.registry}/cilium/certgen", **pinned}


def choose_first_update(planned: Mapping[str, str], installed: Mapping[str, str], control: str) -> str:
    """Return the cluster whose Cilium is updated and verified first, or "" if no cluster needs to go first.

    ``planned`` and ``installed`` map each host to a version. The choice is the first host that already has its planned
    version, because an earlier run may have failed there, or else the first of all. The control plane ``control`` is
    only chosen if there is no other candidate.

    The result is "" if there is only one cluster, if all have their version, or if some have no Cilium yet.
    """
    updated = [name for name, version in planned.items() if installed.get(name) == version]
    if len(planned) < 2 or len(updated) == len(planned) or not all(installed.get(name) for name in planned):
        return ""
    return min(updated or planned, key=lambda name: name == control)
