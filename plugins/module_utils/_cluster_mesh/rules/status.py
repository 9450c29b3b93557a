# Private to this collection.
"""Evaluates the connection between each pair of clusters in a mesh, from the state that each cluster reports. Pure
functions.

An agent's ``ready`` describes the kvstoremesh of its own cluster and stays true when the peer is dead. So kvstoremesh
and the agents' probes of nodes are used too. A probe that was never made proves nothing.
"""

from __future__ import annotations

import datetime
import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypedDict

_VERSION = re.compile(r"v?(\d+)\.(\d+)\.")
_FIRST_MINOR_WITH_NETWORKS = (1, 18)  # minor
# Seconds. Cilium probes each node every one to five minutes, depending on their number.
_MAX_PROBE_AGE = 900.0
_ENDPOINT = re.compile(r"tunnelendpoint=(\S+)")


def get_peer_states(status: Any) -> dict[str, dict[str, Any]]:
    """Peer's name → its state, from the status of an agent or of kvstoremesh, which is only the list."""
    entries = status if isinstance(status, list) else (status.get("cluster-mesh") or {}).get("clusters") or []
    return {entry["name"]: entry for entry in entries}


def get_known_nodes(nodes: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """cluster/node → address, of the nodes that an agent knows."""
    return {node["name"]: str(((node.get("primary-address") or {}).get("ipv4") or {}).get("ip", "")) for node in nodes}


def get_tunnels(
    status: Mapping[str, Any], nodes: Sequence[Mapping[str, Any]], ipcache: Mapping[str, Sequence[str]]
) -> dict[str, bool] | None:
    """cluster/node → whether packets to the node's Pods are sent to its address.

    None if that cannot be determined: without tunnels, and before 1.18, whose ipcache does not contain Pod networks.
    """
    mode = str((status.get("routing") or {}).get("inter-host-routing-mode", ""))
    version = _VERSION.match(str((status.get("cilium") or {}).get("msg", "")))
    if mode.lower() != "tunnel" or (version and (int(version[1]), int(version[2])) < _FIRST_MINOR_WITH_NETWORKS):
        return None
    tunnels = {}
    for node in nodes:
        address = (node.get("primary-address") or {}).get("ipv4") or {}
        entries = ipcache.get(str(address.get("alloc-range")), [])
        endpoints = {match[1] for entry in entries if (match := _ENDPOINT.search(entry))}
        tunnels[node["name"]] = address.get("ip") in endpoints
    return tunnels


def get_probe_ages(health: Mapping[str, Any], now: datetime.datetime) -> dict[str, float | None]:
    """cluster/node → seconds since the last successful probe of the node and of its health endpoint, which is behind
    the tunnel. None if one failed, infinite if one is missing or too old. ICMP or HTTP is enough, since one may be
    blocked."""
    return {node["name"]: _get_probe_age(node, now) for node in health.get("nodes") or []}


def _get_probe_age(node: Mapping[str, Any], now: datetime.datetime) -> float | None:
    addresses = [(node.get(kind) or {}).get("primary-address") or {} for kind in ("host", "health-endpoint")]
    probes_by_address = [
        [address.get(kind) or {} for kind in ("icmp", "http")] for address in addresses if address.get("ip")
    ]
    successes = [_get_last_success(probes) for probes in probes_by_address]
    if any(moment is None and _has_failed(probes) for moment, probes in zip(successes, probes_by_address, strict=True)):
        return None
    ages = [(now - moment).total_seconds() if moment else math.inf for moment in successes]
    oldest = max(ages, default=math.inf)
    return oldest if oldest < _MAX_PROBE_AGE else math.inf


def _get_last_success(probes: Sequence[Mapping[str, Any]]) -> datetime.datetime | None:
    """When an address was last probed successfully: with a latency and without an error."""
    successes = [each["lastProbed"] for each in probes if each.get("latency") and not each.get("status")]
    return max((datetime.datetime.fromisoformat(moment) for moment in successes), default=None)


def _has_failed(probes: Sequence[Mapping[str, Any]]) -> bool:
    return any(each.get("status") for each in probes)


_Program = Literal["agents", "kvstoremesh"]
_NAMES: dict[_Program, str] = {"agents": "agent", "kvstoremesh": "kvstoremesh"}
_PROGRAMS = tuple(_NAMES)
_CERTIFICATE_WORDS = ("x509", "certificate", "tls:")
_PARTS = ("nodes", "endpoints", "identities", "services")


class PodState(TypedDict):
    """A Pod of the agents or of kvstoremesh. ``problem``: why it could not be queried, or empty. ``clusters``: peer →
    its state. Only of agents: ``known`` (node → address), ``tunnels`` (node → whether packets are sent to it) and
    ``probes`` (node → seconds since the last success)."""

    pod: str
    problem: str
    clusters: dict[str, dict[str, Any]]
    known: dict[str, str]
    tunnels: dict[str, bool] | None
    probes: dict[str, float | None]


class MeshState(TypedDict, total=False):
    """What one cluster reports. ``problem``: why it could not be queried, or empty. ``nodes``: name → address.
    ``lost_nodes``: nodes that do not respond, and do not count. ``expected``: configured peers. ``authority``:
    fingerprint of its CA. ``certificates``: Secret → days until they expire."""

    problem: str
    name: str
    id: int
    nodes: dict[str, str]
    lost_nodes: list[str]
    desired_agents: int
    agents: list[PodState]
    kvstoremesh: list[PodState]
    expected: list[str]
    authority: str
    certificates: dict[str, float | None]
    overdue: float  # see read_overdue_time in agents.py


@dataclass(frozen=True)
class MeshMember:
    """A member of the mesh: its ``context`` in the inventory, and its ``name`` and ``id`` in the mesh."""

    context: str
    name: str
    id: int


@dataclass(frozen=True)
class MeshLink:
    """The connection from one cluster to another.

    ``agents_ready``: what all agents report themselves. ``problems``: empty if the connection works. ``last_contact``:
    seconds since a successful probe of the peer's nodes, None if there was none. ``nodes`` and ``services``: how many
    of the peer's are known. ``unprobed``: nodes that were not probed yet, which can take Cilium five minutes.
    """

    source: str
    target: str
    connected: bool
    synced: bool
    agents_ready: bool
    nodes: int
    services: int
    last_contact: float | None
    problems: tuple[str, ...]
    unprobed: tuple[str, ...] = ()

    @property
    def healthy(self) -> bool:
        return not (self.problems or self.unprobed)


def make_links(members: Sequence[MeshMember], clusters: Mapping[str, MeshState]) -> list[MeshLink]:
    """The connections between all members. ``clusters``: by context."""
    return [
        _make_link(source, target, clusters.get(source.context, {}), clusters.get(target.context, {}))
        for source in members
        for target in members
        if source != target
    ]


def _make_link(source: MeshMember, target: MeshMember, source_state: MeshState, target_state: MeshState) -> MeshLink:
    problem = source_state.get("problem", "it was not queried")
    if problem:
        return MeshLink(
            source.context, target.context, False, False, False, 0, 0, None, (f"{source.context}: {problem}",)
        )
    states = {program: _get_states(source_state[program], target.name) for program in _PROGRAMS}
    all_states = [state for program_states in states.values() for state in program_states]
    is_complete = bool(all_states) and all(states.values())
    agents = source_state["agents"]
    return MeshLink(
        source.context,
        target.context,
        connected=is_complete and all(state.get("connected", False) for state in all_states),
        synced=is_complete and all(_is_synced(state) for state in all_states),
        agents_ready=bool(states["agents"]) and all(state.get("ready", False) for state in states["agents"]),
        nodes=min((state.get("num-nodes", 0) for state in states["agents"]), default=0),
        services=min((state.get("num-shared-services", 0) for state in states["agents"]), default=0),
        last_contact=_get_last_contact(agents, target.name),
        problems=tuple(_find_problems(target, source_state, target_state, states)),
        unprobed=tuple(_find_unprobed_nodes(target, agents, target_state)),
    )


def _get_states(pods: Sequence[PodState], peer: str) -> list[Mapping[str, Any]]:
    """The state of a peer in each Pod of a program. Empty if one of them does not report it."""
    states = [pod["clusters"].get(peer) for pod in pods if not pod["problem"]]
    return [state for state in states if state is not None] if all(state is not None for state in states) else []


def _is_synced(state: Mapping[str, Any]) -> bool:
    """Missing parts are false."""
    synced = state.get("synced") or {}
    return all(synced.get(part, False) for part in _PARTS)


def _get_last_contact(agents: Sequence[PodState], peer: str) -> float | None:
    ages = [age for agent in agents for age in _get_probes(agent, peer).values() if age is not None and age < math.inf]
    return min(ages, default=None)


def _find_problems(
    target: MeshMember,
    source_state: MeshState,
    target_state: MeshState,
    states: Mapping[_Program, Sequence[Mapping[str, Any]]],
) -> list[str]:
    """Problems of a connection, from near to far: programs, list of peers, connection, synchronisation, network."""
    problems = [
        f"{pod['pod']}: {pod['problem']}" for program in _PROGRAMS for pod in source_state[program] if pod["problem"]
    ]
    missing = source_state["desired_agents"] - len(source_state["agents"])
    if missing > 0:
        problems.append(f"{missing} of {source_state['desired_agents']} agents are missing")
    problems += [f"no {name} is running" for program, name in _NAMES.items() if not source_state[program]]
    if target.name not in source_state["expected"]:
        return [*problems, f"{target.name} is not in its configuration"]
    if source_state["authority"] != target_state.get("authority", source_state["authority"]):
        problems.append(f"its CA differs from that of {target.name}")
    problems += _check_api_connection(target, source_state, target_state, states["kvstoremesh"])
    for program in _PROGRAMS:
        if not states[program] and any(not pod["problem"] for pod in source_state[program]):
            problems.append(f"{program}: {target.name} is not in the list")
        problems += [f"{program}: {reason}" for state in states[program] for reason in _check_state(target, state)]
    return list(dict.fromkeys([*problems, *_check_nodes(target, source_state["agents"], target_state)]))


def _check_api_connection(
    target: MeshMember,
    source_state: MeshState,
    target_state: MeshState,
    states: Sequence[Mapping[str, Any]],
) -> list[str]:
    """Why kvstoremesh cannot connect to its peer, from the probes of nodes and the state of the peer."""
    if not states or all(state.get("connected", False) for state in states):
        return []
    text = " ".join(str(state.get("status")) for state in states).lower()
    if any(word in text for word in _CERTIFICATE_WORDS):
        return [f"{target.name} and this cluster reject each other's certificates"]
    if _get_last_contact(source_state["agents"], target.name) is not None:
        return [
            f"the nodes of {target.name} are reachable, but its mesh API is not: is its port open? If "
            "its nodes were replaced, run site"
        ]
    if target_state.get("problem", "it was not queried"):
        return [f"neither the nodes of {target.name} nor its API server are reachable: it is dead or disconnected"]
    return [
        (
            f"{target.name} is running, but its nodes are not reachable from here: the network between the clusters is "
            "broken, or its nodes were replaced (then run site)"
        )
    ]


def _check_state(target: MeshMember, state: Mapping[str, Any]) -> list[str]:
    """Why the state of a peer in one Pod is not healthy."""
    if not state.get("connected", False):
        return [f"not connected ({state.get('status') or 'no reason given'})"]
    config = state.get("config") or {}
    if config.get("required", False) and not config.get("retrieved", False):
        return ["the peer's configuration cannot be read: is its name correct?"]
    if "cluster-id" in config and config["cluster-id"] != target.id:
        return [f"the peer's ID is {config['cluster-id']} instead of {target.id}"]
    synced = state.get("synced") or {}
    parts = [part for part in _PARTS if not synced.get(part, False)]
    return [f"not synchronised yet: {', '.join(parts)}"] if parts else []


def _check_nodes(target: MeshMember, agents: Sequence[PodState], target_state: MeshState) -> list[str]:
    """Whether packets are sent to each of the peer's nodes, and the probes of them succeed."""
    problems = []
    for agent in agents:
        if agent["problem"]:
            continue
        for node, address in target_state.get("nodes", {}).items():
            name = f"{target.name}/{node}"
            if agent["known"].get(name) != address:
                problems.append(f"node {name} at {address} is not known")
            elif agent["tunnels"] is not None and not agent["tunnels"].get(name, False):
                problems.append(f"packets to Pods of {name} are not sent to that node")
        probes = _get_probes_of_running_nodes(agent, target, target_state)
        problems += [f"{node} did not respond to a probe" for node, age in probes.items() if age is None]
    return problems


def _find_unprobed_nodes(target: MeshMember, agents: Sequence[PodState], target_state: MeshState) -> list[str]:
    """Nodes of the peer that were not probed yet. If the peer cannot be queried, its nodes are unknown."""
    problem = target_state.get("problem", "it was not queried")
    unprobed = [f"the nodes of {target.name} are not known: {problem}"] if problem else []
    for agent in [agent for agent in agents if not agent["problem"]]:
        probes = _get_probes_of_running_nodes(agent, target, target_state)
        listed = dict.fromkeys((f"{target.name}/{node}" for node in target_state.get("nodes", {})), math.inf) | probes
        unprobed += [f"{node} was not probed yet" for node, age in listed.items() if age == math.inf]
    return list(dict.fromkeys(unprobed))


def _get_probes_of_running_nodes(
    agent: PodState, target: MeshMember, target_state: MeshState
) -> dict[str, float | None]:
    lost = {f"{target.name}/{node}" for node in target_state.get("lost_nodes", [])}
    return {node: age for node, age in _get_probes(agent, target.name).items() if node not in lost}


def _get_probes(agent: PodState, peer: str) -> dict[str, float | None]:
    """The peer's nodes → seconds since the last successful probe."""
    return {node: age for node, age in agent["probes"].items() if node.startswith(f"{peer}/")}
