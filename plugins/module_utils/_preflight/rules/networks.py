# Private to this collection.
"""Check that the networks and address pools of the clusters do not overlap, and that MetalLB can work.

The functions are pure.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping, Sequence
from itertools import combinations
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._kube.exposure import LOAD_BALANCER, find_clouds
from ..._kube.networks import find_range_problem, parse_networks
from ..._report import shorten_list
from ..._spec.checks import PlannedDatabase

Network = Any  # an IPv4Network or IPv6Network
_REMEDIATION = "Use different networks. The Pod network of a running cluster can only be changed by rebuilding it"


def has_balanced_members(databases: Iterable[PlannedDatabase]) -> bool:
    """Return whether the members of any of these databases reach each other through load balancers.

    That is the case if its ``peer_exposure`` is ``load_balancer``. A PostgreSQL has the network of its etcd.
    """
    return any(each.peer_exposure == LOAD_BALANCER for each in databases)


def check_addresses(clusters: Mapping[str, Mapping[str, Any]], *, has_routes: bool = True) -> list[Finding]:
    """Return failures for Pod networks that overlap with other addresses, and for nodes that share an address.

    ``clusters`` maps each name to ``pod_networks``, ``service_networks`` (both CIDRs) and ``node_addresses``. A Pod
    network must not overlap with the Service network of its own cluster, nor contain a node of any cluster. With
    ``has_routes``, Pods reach each other directly, so it must not overlap with another cluster's Pod network either.
    """
    pods = {name: _merge_networks(entry.get("pod_networks", ())) for name, entry in clusters.items()}
    services = {name: _merge_networks(entry.get("service_networks", ())) for name, entry in clusters.items()}
    nodes = {name: set(entry.get("node_addresses", ())) for name, entry in clusters.items()}
    findings = []
    for one, other in combinations(clusters, 2):
        if has_routes:
            for first, second in _find_overlaps(pods[one], pods[other]):
                findings.append(
                    _report_pod_overlap(other, f"the pod networks of {one} ({first}) and {other} ({second}) overlap")
                )
        for address in sorted(nodes[one] & nodes[other]):
            findings.append(
                _report_shared_node(other, f"{one} and {other} both have a node with the address {address}")
            )
    for name in clusters:
        for first, second in _find_overlaps(pods[name], services[name]):
            findings.append(
                _report_pod_overlap(name, f"the pod network {first} and the service network {second} overlap")
            )
        for owner, addresses in nodes.items():
            for address in sorted(addresses):
                findings += [
                    _report_pod_overlap(
                        name, f"the pod network {network} contains the address {address} of a node of {owner}"
                    )
                    for network in pods[name]
                    if _contains(network, address)
                ]
    return findings


def check_ipv6(name: str, primary_addresses: Sequence[str], pools: Sequence[str]) -> list[Finding]:
    """Return a failure if the data plane ``name`` would give members IPv6 addresses, which fail between clusters.

    That is the case if any of ``primary_addresses`` is IPv6, or if there are ``pools`` and all of them are. The former
    has for each node an address or Pod network of the default IP family. The latter are the ranges for load balancers.
    """
    uses = []
    if ipv6_addresses := [text for text in primary_addresses if ":" in text]:
        uses.append(f"Pods and Services use IPv6 ({shorten_list(ipv6_addresses)})")
    if pools and all(":" in text for text in pools):
        uses.append(f"load_balancer_addresses has only IPv6 ({shorten_list(pools)})")
    if not uses:
        return []
    impact = "members can only connect to each other's load balancers, and through this collection's mesh, with IPv4"
    remediation = (
        "Use IPv4, or dual-stack with IPv4 first. API servers, nodes and clients may use IPv6. Accept this finding if "
        "your own network connects the clusters with IPv6"
    )
    return [Finding("address.ipv6", name, ", and ".join(uses), impact, remediation)]


def _merge_networks(texts: Iterable[str]) -> list[Network]:
    """Parse CIDRs and merge adjacent ones, because each node has only a part of the cluster's Pod network."""
    networks: list[Network] = [ipaddress.ip_network(text, strict=False) for text in sorted(set(texts))]
    families = ([network for network in networks if network.version == version] for version in (4, 6))
    return [network for family in families for network in ipaddress.collapse_addresses(family)]


def _find_overlaps(ones: Iterable[Network], others: Iterable[Network]) -> list[tuple[Network, Network]]:
    """Return each pair of a network from ``ones`` and a network from ``others`` that overlap."""
    return [(one, other) for one in ones for other in others if one.overlaps(other)]


def _contains(network: Network, address: str) -> bool:
    """Return whether an IP address is in a network."""
    return ipaddress.ip_address(address) in network


def _report_pod_overlap(name: str, message: str) -> Finding:
    """Return the failure ``address.pod_overlap`` about the host ``name``, for a Pod network that overlaps."""
    impact = "packets would reach the wrong cluster, and members could not connect to each other"
    return Finding("address.pod_overlap", name, message, impact, _REMEDIATION)


def _report_shared_node(name: str, message: str) -> Finding:
    """Return the failure ``address.node_shared`` about the host ``name``, for two nodes with the same address."""
    return Finding("address.node_shared", name, message, "replies would reach the wrong cluster", _REMEDIATION)


SYNTAX = "load_balancer.range_syntax"
OVERLAP = "load_balancer.pool_overlap"
NETWORK = "load_balancer.pool_network"
OTHER_CONTROLLER = "load_balancer.other_controller"
OTHER_METALLB = "load_balancer.other_metallb"
NO_STRICT_ARP = "load_balancer.strict_arp"


def check_load_balancer_class(
    pools: Mapping[str, Sequence[str]], peer_exposure: str, load_balancer_class: str
) -> list[Finding]:
    """Return a failure if members need load balancers, but our MetalLB would serve only one class of them.

    That is the case if ``peer_exposure`` is ``load_balancer``, ``load_balancer_class`` is set, and any host in
    ``pools`` has address ranges for MetalLB. KubeBlocks cannot set a class on the Services between members, so MetalLB
    would ignore those Services.
    """
    if peer_exposure != LOAD_BALANCER or not load_balancer_class or not any(pools.values()):
        return []
    message = f"peers use load balancers, but MetalLB is configured to serve only the class {load_balancer_class}"
    impact = "KubeBlocks sets no class on the peers' Services, so they would get no address, and no member would start"
    remediation = "Remove load_balancer_class, or set kubeblocks_network to mesh"
    return [Finding("load_balancer.class_of_peers", "peers", message, impact, remediation)]


def check_pools(pools: Mapping[str, Sequence[str]], clusters: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return findings for address ranges of MetalLB that are invalid, or overlap with each other or a cluster.

    ``pools`` maps each host to its ranges. ``clusters`` maps each host to ``pod_networks``, ``service_networks`` and
    ``node_addresses``.
    """
    findings: list[Finding] = []
    ranges: list[tuple[str, str, list[Network]]] = []
    for name, texts in pools.items():
        for text in texts:
            problem = find_range_problem(text)
            if problem:
                findings.append(_report_syntax(name, text, problem))
            else:
                ranges.append((name, text, parse_networks(text)))
    for (one, first, first_networks), (other, second, second_networks) in combinations(ranges, 2):
        if _overlap(first_networks, second_networks):
            where = "twice" if one == other else f"as {first} in {one} too"
            findings.append(_report_pool_overlap(other, f"the pool {second} has addresses that are used {where}"))
    for name, text, networks in ranges:
        for owner, entry in clusters.items():
            findings += [
                _report_pool_network(name, f"the pool {text} {overlap}")
                for overlap in _describe_overlaps(networks, owner, entry)
            ]
    return findings


def _describe_overlaps(networks: Sequence[Network], owner: str, entry: Mapping[str, Any]) -> list[str]:
    """Describe in words which Pod networks, Service networks and nodes of a cluster overlap with a range.

    The result has at most one text for each of the three kinds, such as ``contains nodes of k8s-1 (10.0.0.1)``.
    ``networks`` make up the range, ``owner`` is the name of the cluster, and ``entry`` has its facts.
    """
    overlaps = []
    for kind, key in (("pod", "pod_networks"), ("service", "service_networks")):
        overlapping = [
            text for text in entry.get(key, ()) if _overlap(networks, [ipaddress.ip_network(text, strict=False)])
        ]
        if overlapping:
            overlaps.append(f"is in the {kind} network of {owner} ({shorten_list(overlapping)})")
    nodes = [
        address
        for address in entry.get("node_addresses", ())
        if any(ipaddress.ip_address(address) in network for network in networks)
    ]
    return overlaps + ([f"contains nodes of {owner} ({shorten_list(nodes)})"] if nodes else [])


def _overlap(ones: Iterable[Network], others: Iterable[Network]) -> bool:
    """Return whether any network in ``ones`` overlaps with any network in ``others``."""
    return any(one.version == other.version and one.overlaps(other) for one in ones for other in others)


def _report_syntax(name: str, text: str, problem: str) -> Finding:
    """Return the failure about the host ``name`` that its address pool ``text`` is invalid because of ``problem``."""
    message = f"the pool {text!r} is not a range of addresses: {problem}"
    remediation = "Use a CIDR or first-last in load_balancer_addresses"
    return Finding(SYNTAX, name, message, "MetalLB could not use it", remediation)


def _report_pool_overlap(name: str, message: str) -> Finding:
    """Return the failure about the host ``name`` for two address pools that have addresses in common."""
    impact = "two load balancers would use the same address"
    return Finding(OVERLAP, name, message, impact, "Use different ranges for each context in load_balancer_addresses")


def _report_pool_network(name: str, message: str) -> Finding:
    """Return the failure about the host ``name`` for an address pool that overlaps with networks or nodes."""
    impact = "packets to a member would reach something else"
    remediation = "Use free addresses from the nodes' network"
    return Finding(NETWORK, name, message, impact, remediation)


def check_other_load_balancers(
    name: str,
    pools: Sequence[str],
    facts: Mapping[str, Any],
    load_balancer_class: str,
    *,
    uses_load_balancers: bool = False,
) -> list[Finding]:
    """Return a finding for each other controller of load balancers in a cluster in which MetalLB is requested.

    ``pools`` are the ranges for MetalLB, and empty if it is not requested. With a ``load_balancer_class`` there is no
    conflict, because MetalLB then serves only Services of that class. ``facts`` has ``cilium_pools``,
    ``other_load_balancers``, ``metallb_namespaces`` and the ``providers`` of the nodes.

    Without any MetalLB, the built-in load balancer of k3s is reported if ``uses_load_balancers`` says that members or
    clients would use it.
    """
    is_k3s = any(provider.startswith("k3s") for provider in facts.get("providers", []))
    if is_k3s and not pools and uses_load_balancers and not facts.get("metallb_namespaces"):
        return [
            Finding(
                OTHER_CONTROLLER,
                name,
                "the load balancer of k3s uses the ports of its nodes, including 2379 and 2380",
                "the cluster's own etcd may need these ports, and the nodes may have public addresses",
                "Start k3s with --disable=servicelb, and set load_balancer_addresses. Accept this if you have done so",
            )
        ]
    if not pools or load_balancer_class:
        return []
    others = []
    if facts.get("cilium_pools"):
        others.append(f"Cilium has its own address pools ({shorten_list(facts['cilium_pools'])})")
    if facts.get("other_load_balancers"):
        others.append(f"{shorten_list(facts['other_load_balancers'])} creates load balancers")
    clouds = sorted(find_clouds(facts.get("providers", [])))
    if clouds:
        others.append(f"the nodes run in a cloud ({', '.join(clouds)}), whose controller creates load balancers")
    if is_k3s:
        others.append("k3s has its own load balancer, unless it was started with --disable=servicelb")
    impact = "both would assign addresses to every Service, with an unpredictable result"
    remediation = (
        "Remove load_balancer_addresses to use the existing controller, set load_balancer_class so that MetalLB "
        "serves only Services of that class (possible for clients, not for peers), or accept this finding if the "
        "other controller is disabled"
    )
    return [Finding(OTHER_CONTROLLER, name, other, impact, remediation) for other in others]


def check_metallb(name: str, pools: Sequence[str], facts: Mapping[str, Any]) -> list[Finding]:
    """Return findings if MetalLB is requested where another MetalLB exists, or where kube-proxy would disturb it.

    MetalLB is requested if there are ``pools``. ``facts`` has ``metallb_namespaces``, where a MetalLB runs that this
    collection did not install, and ``strict_arp``, which is False if kube-proxy answers ARP requests for the addresses
    of all Services.
    """
    if not pools:
        return []
    findings = []
    if facts.get("metallb_namespaces"):
        message = f"MetalLB is already installed in namespace {shorten_list(facts['metallb_namespaces'])}"
        impact = "site would replace its settings, or install a second one next to it"
        remediation = (
            "To use it, remove load_balancer_addresses and add an address pool yourself. To let site manage it, accept "
            "this finding"
        )
        findings.append(Finding(OTHER_METALLB, name, message, impact, remediation))
    if not facts.get("strict_arp", True):
        message = "kube-proxy uses IPVS without strictARP"
        impact = "every node answers for the addresses of MetalLB, so clients may reach the wrong one"
        remediation = "Set ipvs.strictARP to true in the ConfigMap kube-system/kube-proxy, and restart kube-proxy"
        findings.append(Finding(NO_STRICT_ARP, name, message, impact, remediation, severity=Severity.WARN))
    return findings
