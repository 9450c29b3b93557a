# Private to this collection.
"""Match addresses to members, sort them for clients, and find wrong addresses.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, TypedDict
from urllib.parse import urlsplit

from ..._kube.networks import format_host_port, is_host
from ..._kubeblocks.rules.database import POD_NAME_LABEL, Database
from ..._kubeblocks.rules.services import LINK_LABEL, MEMBER_LABEL, get_load_balancer_addresses, get_ports

HOST = "host"  # the Ansible host, which is a vantage like the contexts
ADVERTISED = "advertised"
PEER = "peer"
MESH = "mesh"


class Address(TypedDict):
    """Describe one address at which clients can connect to a member, and from where it was reached."""

    kind: str
    host: str
    port: int
    scheme: str
    reached: dict[str, float | None]  # vantage → milliseconds, or None if the address was not reached from there


class ReachableMember(TypedDict):
    """Describe one member of a database with its role and its addresses for clients."""

    member: str  # the name of its Pod
    context: str
    leader: bool
    learner: bool
    error: str  # why its state is unknown, or ""
    addresses: list[Address]


def collect_members(
    database: Database, clusters: Mapping[str, Mapping[str, Any]], client_port: int
) -> list[ReachableMember]:
    """Return every member of a database with its context, its role and its addresses, which are not yet tested.

    ``clusters`` maps the context of each data plane to what was read there: its ``error``, the ``samples`` of its
    members, the Services for clients as ``own``, the peer Services as ``peers``, and perhaps a ``member_list``.
    """
    samples = {sample["pod"]: sample for entry in clusters.values() for sample in entry.get("samples", [])}
    member_list = _get_member_list(clusters)
    leaders = {sample["leader_id"] for sample in samples.values()} - {"0"}
    leader_names = {member["name"] for member in member_list.values() if member["id"] in leaders}
    return [
        {
            "member": pod,
            "context": context,
            "leader": pod in leader_names,
            "learner": bool(member_list.get(pod, {}).get("learner")),
            "error": _get_error(clusters.get(context, {}), samples.get(pod)),
            "addresses": _get_addresses(
                pod, clusters.get(context, {}), samples.get(pod), member_list.get(pod, {}), client_port
            ),
        }
        for pod in database.pods
        for context in [database.get_context(pod) or (samples[pod]["context"] if pod in samples else "")]
    ]


def _get_member_list(clusters: Mapping[str, Mapping[str, Any]]) -> dict[str, dict[str, Any]]:
    """Return the first member list that a cluster or a member has returned, with its entries by name.

    ``clusters`` maps each context to what was read there. A cluster's ``member_list`` is preferred to the ``members``
    in its ``samples``. The dictionary is empty if there is no member list.
    """
    lists = [entry["member_list"] for entry in clusters.values() if entry.get("member_list")]
    lists += [
        sample["members"] for entry in clusters.values() for sample in entry.get("samples", []) if sample["members"]
    ]
    return {member["name"]: member for member in lists[0]} if lists else {}


def _get_error(entry: Mapping[str, Any], sample: Mapping[str, Any] | None) -> str:
    """Return why a member's state is unknown: an error of its cluster or its query, or a missing Pod, or else "".

    ``entry`` is what was read from the member's cluster, and its ``error`` comes first. ``sample`` is the member's own
    answer, and None gives ``it has no Pod``.
    """
    if entry.get("error"):
        return str(entry["error"])
    return str(sample["error"]) if sample else "it has no Pod"


def _get_addresses(
    pod: str,
    entry: Mapping[str, Any],
    sample: Mapping[str, Any] | None,
    listed_member: Mapping[str, Any],
    client_port: int,
) -> list[Address]:
    """Return the valid addresses of a member, with those of Services for clients before those of peer Services.

    ``entry`` has these Services of the member's cluster as ``own`` and ``peers``, and ``sample`` has the address of its
    node. ``listed_member`` is its entry in the member list, whose ``client_urls`` give the scheme, and are the
    addresses if no Service has one. ``reached`` of each address is still empty.
    """
    urls = [urlsplit(url) for url in listed_member.get("client_urls", [])]
    scheme = urls[0].scheme if urls else "http"
    addresses: list[tuple[str, str, int]] = []
    for service in entry.get("own", []):
        if service["metadata"]["labels"].get(MEMBER_LABEL) == pod:
            addresses += _get_client_addresses(service, sample, client_port)
    for service in entry.get("peers", []):
        if service["spec"]["selector"][POD_NAME_LABEL] == pod and client_port in get_ports(service):
            addresses += _get_peer_addresses(service, client_port)
    if not addresses:
        addresses = [(ADVERTISED, url.hostname or "", url.port or client_port) for url in urls]
    return [
        {"kind": kind, "host": host, "port": port, "scheme": scheme, "reached": {}}
        for kind, host, port in addresses
        if is_host(host)
    ]


def _get_client_addresses(
    service: Mapping[str, Any], sample: Mapping[str, Any] | None, client_port: int
) -> list[tuple[str, str, int]]:
    """Return the kind, host and port of each address of a Service for clients, depending on the Service's type.

    A LoadBalancer Service is reached at the addresses of its load balancer, a NodePort Service at the address of the
    member's node, which ``sample`` has, and any other Service at its DNS name. The list is empty if the address is not
    known.
    """
    kind = service["spec"].get("type")
    metadata = service["metadata"]
    if kind == "LoadBalancer":
        return [("load_balancer", host, client_port) for host in get_load_balancer_addresses(service)]
    if kind == "NodePort":
        node = (sample or {}).get("node_address", "")
        port = service["spec"]["ports"][0].get("nodePort")
        return [("node_port", node, port)] if node and port in range(2**16) else []
    return [(MESH, f"{metadata['name']}.{metadata['namespace']}.svc", client_port)]


def _get_peer_addresses(service: Mapping[str, Any], client_port: int) -> list[tuple[str, str, int]]:
    """Return the kind, host and port of a peer Service: the addresses of its load balancer, or its DNS name.

    For a link the DNS name is always used, because the certificate has the name of a link and not its address. The kind
    is always ``peer``, and the port ``client_port``.
    """
    metadata = service["metadata"]
    if service["spec"].get("type") == "LoadBalancer" and LINK_LABEL not in metadata.get("labels", {}):
        return [(PEER, host, client_port) for host in get_load_balancer_addresses(service)]
    return [(PEER, f"{metadata['name']}.{metadata['namespace']}.svc", client_port)]


def sort_members(members: Iterable[ReachableMember], left_out: Iterable[str] = ()) -> list[ReachableMember]:
    """Return the members in the order in which clients should try them, without those in ``left_out`` contexts.

    The leader comes first if it is reachable, then the other reachable members, and then the rest.
    """
    included = [member for member in members if member["context"] not in set(left_out)]
    return sorted(included, key=lambda member: (not (member["leader"] and is_reached(member)), not is_reached(member)))


def is_reached(member: ReachableMember, vantage: str = "") -> bool:
    """Return whether an address of the member was reached from the vantage, or from any vantage if that is ""."""
    return any(_get_fastest_time(address, vantage) is not None for address in member["addresses"])


def _get_fastest_time(address: Address, vantage: str) -> float | None:
    """Return the milliseconds to an address from a vantage, or None if the address was not reached from there.

    If ``vantage`` is "", the shortest time from any vantage is returned.
    """
    times = [
        milliseconds
        for source, milliseconds in address["reached"].items()
        if milliseconds is not None and vantage in ("", source)
    ]
    return min(times, default=None)


def select_endpoints(members: Iterable[ReachableMember], vantage: str = "") -> list[dict[str, Any]]:
    """Choose one address of each member for clients: the first that was reached, or else the first of all.

    Only ``vantage`` counts, or every vantage if it is "". Each endpoint has ``member``, ``context``, ``leader``,
    ``host``, ``port``, ``scheme`` and ``reached``, which is False if no address of the member was reached. Members
    without an address are left out.
    """
    endpoints = []
    for member in members:
        reached = [address for address in member["addresses"] if _get_fastest_time(address, vantage) is not None]
        for address in (reached or member["addresses"])[:1]:
            endpoints.append(
                {
                    "member": member["member"],
                    "context": member["context"],
                    "leader": member["leader"],
                    "host": address["host"],
                    "port": address["port"],
                    "scheme": address["scheme"],
                    "reached": bool(reached),
                }
            )
    return endpoints


def find_moved_addresses(clusters: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return a message for each member that advertises a peer address which its load balancer no longer has.

    A load balancer without any address is not reported, and neither is a member that the member list lacks.
    ``clusters`` maps each context to what was read there: the peer Services as ``peers``, and a ``member_list`` or
    ``samples`` with one.
    """
    member_list = _get_member_list(clusters)
    pairs = [(context, service) for context, entry in clusters.items() for service in entry.get("peers", [])]
    balanced = [(context, service) for context, service in pairs if service["spec"].get("type") == "LoadBalancer"]
    return [
        problem for context, service in balanced if (problem := _describe_moved_address(context, service, member_list))
    ]


def _describe_moved_address(context: str, service: Mapping[str, Any], listed: Mapping[str, Mapping[str, Any]]) -> str:
    """Return a message if the member of a Service advertises an address that the Service does not have, or "".

    ``listed`` is the member list by name, whose ``peer_urls`` are compared with the addresses of the Service's load
    balancer. A Service without any address is not reported. ``context`` is only named in the message.
    """
    pod = service["spec"]["selector"][POD_NAME_LABEL]
    current = get_load_balancer_addresses(service)
    member = listed.get(pod, {})
    advertised = sorted({urlsplit(url).hostname or "" for url in member.get("peer_urls", [])})
    if not current or set(advertised) <= set(current):
        return ""
    return (
        f"{context} {pod}: its address has changed. The other members know it as {', '.join(advertised)}, but its "
        f"Service has {', '.join(current)}. Run site"
    )


def find_endpoint_problems(
    members: Sequence[ReachableMember], left_out: Iterable[str], database: Database, unanswered: Collection[str] = ()
) -> list[str]:
    """Return a line for each skipped context, and for each member that clients may be unable to reach.

    ``left_out`` names the marked contexts, and ``unanswered`` the vantages that have not answered in time. If there is
    neither a member nor a skipped context, the only line says that the members are unknown.
    """
    problems = [f"{context}: skipped, because it is marked as unavailable" for context in left_out]
    for member in members:
        name = f"{member['context']} {member['member']}"
        if member["error"]:
            problems.append(f"{name}: {member['error']}")
        elif not member["addresses"]:
            problems.append(f"{name}: it has no Service with a valid address")
        elif not is_reached(member) and member["context"] in unanswered:
            problems.append(f"{name}: it is unknown whether it is reachable, because its cluster has not answered")
        elif not is_reached(member):
            problems.append(f"{name}: it is not reachable at {', '.join(map(format_host_port, member['addresses']))}")
    if not members and not problems:
        problems.append(
            f"{database.key}: its members are unknown: the control plane does not know this Cluster, and no two data "
            "planes have the same copy of it"
        )
    return problems


def estimate_commits(members: Sequence[ReachableMember], contexts: Iterable[str]) -> dict[str, float]:
    """Return the milliseconds that a commit waits for the network, for a client in each of these contexts.

    That is the round trip to the leader, plus the round trip from the leader's cluster to the nearest other member. A
    context is left out if one of these was not measured. The result is empty unless there is exactly one leader.
    """

    def find_fastest(targets: Iterable[ReachableMember], vantage: str) -> float | None:
        times = [_get_fastest_time(address, vantage) for member in targets for address in member["addresses"]]
        return min((each for each in times if each is not None), default=None)

    leaders = [member for member in members if member["leader"]]
    if len(leaders) != 1:
        return {}
    to_replica = find_fastest([member for member in members if not member["leader"]], leaders[0]["context"])
    to_leader = {context: find_fastest(leaders, context) for context in contexts}
    return {name: each + to_replica for name, each in to_leader.items() if each is not None and to_replica is not None}
