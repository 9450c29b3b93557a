# Private to this collection.
"""Check the settings of a mesh against the networks and nodes of its clusters, and edit their lists of peers.

Cilium keeps the list of peers in Secrets, with an entry under the name of each peer, and the peer's files as
``name.suffix``. A disconnected cluster is taken out in a way that lets its entries be restored. The functions are pure.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._kube.networks import parse_networks
from ..._report import shorten_list
from .config import NODE_PORT, MeshConfig, Network, parse_cidrs, select_members

Entries = Mapping[str, str]


def check_networks(configs: Iterable[MeshConfig], clusters: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return a finding for each Pod network of the mesh that overlaps with addresses that are already in use.

    Those are the nodes and load balancer ranges of any cluster, and the cluster's own Service networks. ``clusters``
    maps each host that has responded to its ``node_addresses``, ``service_networks`` and ``pools``.
    """
    findings = []
    for config in select_members(configs):
        for network in parse_cidrs(config.pod_cidrs):
            taken = [
                f"the node {address} of {owner}"
                for owner, entry in clusters.items()
                for address in entry.get("node_addresses", ())
                if ipaddress.ip_address(address) in network
            ]
            own = clusters.get(config.context, {}).get("service_networks", ())
            taken += [f"its own Service network {text}" for text in own if _overlaps(network, text)]
            taken += [
                f"the load balancer range {text} of {owner}"
                for owner, entry in clusters.items()
                for text in entry.get("pools", ())
                if any(_overlaps(network, str(part)) for part in parse_networks(text))
            ]
            if taken:
                message = f"its Pod network {network} contains {shorten_list(taken)}"
                impact = "packets to these addresses would go to Pods"
                remediation = "Set cluster_mesh_pod_cidrs to other networks"
                findings.append(Finding("mesh.pod_network", config.context, message, impact, remediation))
    return findings


def check_nodes(configs: Iterable[MeshConfig], clusters: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return findings for clusters that have no node, or more nodes than their Pod networks have room for.

    A cluster with several nodes gets a warning if its mesh API is reached through only one. ``clusters`` maps each host
    that has responded to facts with ``nodes``, the number of its nodes.
    """
    members = [config for config in select_members(configs) if config.context in clusters]
    findings = []
    for config in members:
        count = clusters[config.context]["nodes"]
        networks = parse_cidrs(config.pod_cidrs)
        capacity = sum(2 ** max(0, config.mask_size - network.prefixlen) for network in networks)
        if networks and count > capacity:
            message = (
                f"it has {count} nodes, but {', '.join(config.pod_cidrs)} has only {capacity} networks of "
                f"/{config.mask_size}"
            )
            impact = "nodes without a network cannot run Pods"
            findings.append(
                Finding("mesh.capacity", config.context, message, impact, "Append a network to cluster_mesh_pod_cidrs")
            )
        if count == 0:
            impact = "the other clusters need the addresses of its nodes"
            findings.append(Finding("mesh.nodes", config.context, "it has no node", impact, "Add a node"))
        if count > 1 and config.service_type == NODE_PORT and len(config.endpoints) == 1:
            message = f"the other clusters reach its mesh API only at {config.endpoints[0]}, but it has {count} nodes"
            remediation = "Add more addresses to cluster_mesh_endpoints, or leave it empty to use all nodes"
            findings.append(
                Finding(
                    "mesh.endpoints",
                    config.context,
                    message,
                    "if that node fails, the mesh connection is lost",
                    remediation,
                    Severity.WARN,
                )
            )
    return findings


def _overlaps(network: Network, text: str) -> bool:
    """Return whether a network overlaps with the CIDR in a text."""
    return bool(network.overlaps(ipaddress.ip_network(text, strict=False)))


def split_peers(
    current: Entries, kept: Entries, disconnected: Collection[str], members: Collection[str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the new data of a Secret with Cilium's peers, and the entries of disconnected peers to keep for later.

    ``current`` is the data of the Secret, and ``kept`` are the entries that were set aside earlier. The entries and TLS
    files of the peers in ``disconnected`` go to the second dictionary. Other kept entries are restored if their peer is
    among ``members``, and are dropped otherwise. A current entry replaces a kept one.
    """
    entries = {**{key: value for key, value in kept.items() if _belongs_to(key, members)}, **current}
    removed = {key: value for key, value in entries.items() if _belongs_to(key, disconnected)}
    return {key: value for key, value in entries.items() if key not in removed}, removed


def _belongs_to(key: str, peers: Collection[str]) -> bool:
    """Return whether a key of the Secret with the peers is one of ``peers``, or begins with ``<peer>.etcd-client``."""
    return key in peers or any(key.startswith(f"{peer}.etcd-client") for peer in peers)
