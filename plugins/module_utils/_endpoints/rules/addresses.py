# Private to this collection.
"""Matches addresses to members, sorts them for clients, and finds wrong addresses. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, TypedDict
from urllib.parse import urlsplit

from ..._kube.networks import format_host_port, is_host
from ..._kubeblocks.rules.database import POD_NAME_LABEL, Database
from ..._kubeblocks.rules.services import LINK_LABEL, MEMBER_LABEL, get_load_balancer_addresses, get_ports

HOST = "host"  # the Ansible host, which is a vantage like the contexts
ADVERTISED, PEER, MESH = "advertised", "peer", "mesh"


class Address(TypedDict):
    """``reached``: vantage → milliseconds, None if it was not reached."""

    kind: str
    host: str
    port: int
    scheme: str
    reached: dict[str, float | None]


class Member(TypedDict):
    """``member``: name of the Pod. ``error``: empty if its state is known."""

    member: str
    context: str
    leader: bool
    learner: bool
    error: str
    addresses: list[Address]


def collect_members(database: Database, clusters: Mapping[str, Mapping[str, Any]], client_port: int) -> list[Member]:
    """Every member with its addresses.

    ``clusters``: data plane's context → ``error``, ``samples`` (MemberSample), ``own`` and ``peers``
    (Services).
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
    """Name → entry of the member list, from the first that returned one."""
    lists = [entry["member_list"] for entry in clusters.values() if entry.get("member_list")]
    lists += [
        sample["members"] for entry in clusters.values() for sample in entry.get("samples", []) if sample["members"]
    ]
    return {member["name"]: member for member in lists[0]} if lists else {}


def _get_error(entry: Mapping[str, Any], sample: Mapping[str, Any] | None) -> str:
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
    """The best address first: Services for clients, then peer Services, then what it advertises if there are no
    others."""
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
    kind, metadata = service["spec"].get("type"), service["metadata"]
    if kind == "LoadBalancer":
        return [("load_balancer", host, client_port) for host in get_load_balancer_addresses(service)]
    if kind == "NodePort":
        node, port = (sample or {}).get("node_address", ""), service["spec"]["ports"][0].get("nodePort")
        return [("node_port", node, port)] if node and port in range(2**16) else []
    return [(MESH, f"{metadata['name']}.{metadata['namespace']}.svc", client_port)]


def _get_peer_addresses(service: Mapping[str, Any], client_port: int) -> list[tuple[str, str, int]]:
    """The certificate has the name of a link, and not its address."""
    metadata = service["metadata"]
    if service["spec"].get("type") == "LoadBalancer" and LINK_LABEL not in metadata.get("labels", {}):
        return [(PEER, host, client_port) for host in get_load_balancer_addresses(service)]
    return [(PEER, f"{metadata['name']}.{metadata['namespace']}.svc", client_port)]


def sort_members(members: Iterable[Member], left_out: Iterable[str] = ()) -> list[Member]:
    """The leader first, then members that are reachable, then the others. Members in ``left_out`` contexts are
    omitted."""
    included = [member for member in members if member["context"] not in set(left_out)]
    return sorted(included, key=lambda member: (not (member["leader"] and is_reached(member)), not is_reached(member)))


def is_reached(member: Member, vantage: str = "") -> bool:
    return any(_get_fastest_time(address, vantage) is not None for address in member["addresses"])


def _get_fastest_time(address: Address, vantage: str) -> float | None:
    """Milliseconds from a vantage, or the shortest time from any."""
    times = [
        milliseconds
        for source, milliseconds in address["reached"].items()
        if milliseconds is not None and vantage in ("", source)
    ]
    return min(times, default=None)


def select_endpoints(members: Iterable[Member], vantage: str = "") -> list[dict[str, Any]]:
    """One endpoint for each member with an address: the first that is reachable, else the first."""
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
    """Members that advertise an address that their Service no longer has."""
    member_list = _get_member_list(clusters)
    pairs = [(context, service) for context, entry in clusters.items() for service in entry.get("peers", [])]
    balanced = [(context, service) for context, service in pairs if service["spec"].get("type") == "LoadBalancer"]
    return [
        problem for context, service in balanced if (problem := _describe_moved_address(context, service, member_list))
    ]


def _describe_moved_address(context: str, service: Mapping[str, Any], listed: Mapping[str, Mapping[str, Any]]) -> str:
    pod, current = service["spec"]["selector"][POD_NAME_LABEL], get_load_balancer_addresses(service)
    member = listed.get(pod, {})
    advertised = sorted({urlsplit(url).hostname or "" for url in member.get("peer_urls", [])})
    if not current or set(advertised) <= set(current):
        return ""
    return (
        f"{context} {pod}: its address has changed. The other members know it as {', '.join(advertised)}, but its "
        f"Service has {', '.join(current)}. Run site"
    )


def find_endpoint_problems(
    members: Sequence[Member], left_out: Iterable[str], database: Database, unanswered: Collection[str] = ()
) -> list[str]:
    """Return the problems for clients, in words. ``unanswered``: the vantages that have not answered in time."""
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


def estimate_commits(members: Sequence[Member], contexts: Iterable[str]) -> dict[str, float]:
    """Context → milliseconds that a commit waits for the network: the round trip to the leader, and from there to the
    nearest other member. Only those in which that was measured."""

    def find_fastest(targets: Iterable[Member], vantage: str) -> float | None:
        times = [_get_fastest_time(address, vantage) for member in targets for address in member["addresses"]]
        return min((each for each in times if each is not None), default=None)

    leaders = [member for member in members if member["leader"]]
    if len(leaders) != 1:
        return {}
    to_replica = find_fastest([member for member in members if not member["leader"]], leaders[0]["context"])
    to_leader = {context: find_fastest(leaders, context) for context in contexts}
    return {name: each + to_replica for name, each in to_leader.items() if each is not None and to_replica is not None}
