# Private to this collection.
"""Evaluate the connection between each pair of clusters in a mesh, from the state that each cluster reports.

An agent's ``ready`` describes the kvstoremesh of its own cluster, and stays true when the peer is dead. So kvstoremesh
and the agents' probes of nodes are used too. A probe that was never made proves nothing. The functions are pure.
"""

from __future__ import annotations

import datetime
import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypedDict

_VERSION = re.compile(r"v?(\d+)\.(\d+)\.")
_FIRST_MINOR_WITH_NETWORKS = (1, 18)  # the first version of Cilium whose ipcache contains Pod networks
# Seconds. Cilium probes each node every one to five minutes, depending on their number.
_MAX_PROBE_AGE = 900.0
_ENDPOINT = re.compile(r"tunnelendpoint=(\S+)")


def get_peer_states(status: Any) -> dict[str, dict[str, Any]]:
    """Return the state of each peer by its name, from the JSON status of a Cilium agent or of kvstoremesh.

    ``status`` is parsed: an agent's has the peers in ``cluster-mesh.clusters``, and that of kvstoremesh is only their
    list. A state is the peer's unchanged entry, with keys such as ``ready``, ``connected`` and ``synced``.
    """
    entries = status if isinstance(status, list) else (status.get("cluster-mesh") or {}).get("clusters") or []
    return {entry["name"]: entry for entry in entries}


def get_known_nodes(nodes: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Map each node in the node list of a Cilium agent, named ``cluster/node``, to its IPv4 address.

    The address is "" for a node that has none.
    """
    return {node["name"]: str(((node.get("primary-address") or {}).get("ipv4") or {}).get("ip", "")) for node in nodes}


def get_tunnels(
    status: Mapping[str, Any], nodes: Sequence[Mapping[str, Any]], ipcache: Mapping[str, Sequence[str]]
) -> dict[str, bool] | None:
    """Return for each ``cluster/node`` whether an agent tunnels the packets for that node's Pods to its address.

    The arguments are the agent's JSON outputs. The result is None if that cannot be determined: without tunnels, and
    before Cilium 1.18, whose ipcache does not contain Pod networks.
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
    """Return for each ``cluster/node`` the seconds since an agent of Cilium last probed it successfully.

    ``health`` is the output of ``cilium-health status``. Both the node and its health endpoint, which is behind the
    tunnel, must have responded. Either ICMP or HTTP is enough, because one may be blocked. The value is None if a probe
    has failed, and infinite if a probe is missing or too old.
    """
    return {node["name"]: _get_probe_age(node, now) for node in health.get("nodes") or []}


def _get_probe_age(node: Mapping[str, Any], now: datetime.datetime) -> float | None:
    """Return the seconds since both a node and its health endpoint were last probed successfully.

    ``node`` is an entry of ``cilium-health status``. ICMP or HTTP is enough for each of the two, and the older success
    counts. The result is None if one has only failed, and infinite if a probe is missing or 15 minutes old.
    """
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
    """Return the time of the last probe that has a latency and no error, or None if there is no such probe."""
    successes = [each["lastProbed"] for each in probes if each.get("latency") and not each.get("status")]
    return max((datetime.datetime.fromisoformat(moment) for moment in successes), default=None)


def _has_failed(probes: Sequence[Mapping[str, Any]]) -> bool:
    """Return whether one of these probes of Cilium reports an error, as a ``status`` that is not empty."""
    return any(each.get("status") for each in probes)


_Program = Literal["agents", "kvstoremesh"]
_NAMES: dict[_Program, str] = {"agents": "agent", "kvstoremesh": "kvstoremesh"}
_PROGRAMS = tuple(_NAMES)
_CERTIFICATE_WORDS = ("x509", "certificate", "tls:")
_PARTS = ("nodes", "endpoints", "identities", "services")


class PodState(TypedDict):
    """Hold what one Pod of Cilium's agents or of kvstoremesh reports about the mesh.

    Only agents report ``known``, ``tunnels`` and ``probes``.
    """

    pod: str
    problem: str  # why the Pod could not be queried, or empty
    clusters: dict[str, dict[str, Any]]  # peer → its state
    known: dict[str, str]  # cluster/node → its address
    tunnels: dict[str, bool] | None  # cluster/node → whether packets are sent to it, see get_tunnels
    probes: dict[str, float | None]  # cluster/node → seconds since the last successful probe, see get_probe_ages


class MeshState(TypedDict, total=False):
    """Hold what one cluster reports about the mesh, its nodes and its certificates."""

    problem: str  # why the cluster could not be queried, or empty
    name: str
    id: int
    nodes: dict[str, str]  # name → address of each node that is not lost
    lost_nodes: list[str]  # nodes that do not respond, and do not count
    desired_agents: int
    agents: list[PodState]
    kvstoremesh: list[PodState]
    expected: list[str]  # the peers that are configured
    authority: str  # the fingerprint of the cluster's CA
    certificates: dict[str, float | None]  # Secret → days until its certificate expires
    overdue: float  # see read_overdue_time in agents.py


@dataclass(frozen=True)
class MeshMember:
    """Name one cluster of the mesh: its ``context`` in the inventory, and its ``name`` and ``id`` in the mesh."""

    context: str
    name: str
    id: int


@dataclass(frozen=True)
class MeshLink:
    """Describe the state of the mesh connection from one cluster to another."""

    source: str
    target: str
    connected: bool
    synced: bool
    agents_ready: bool  # whether all agents themselves report the target as ready
    nodes: int  # how many nodes of the target the agents know
    services: int  # how many shared Services of the target the agents know
    last_contact: float | None  # seconds since a successful probe of the target's nodes, or None if there was none
    problems: tuple[str, ...]  # empty if the connection works
    unprobed: tuple[str, ...] = ()  # messages about nodes that were not probed yet, which can take Cilium five minutes

    @property
    def healthy(self) -> bool:
        """Return whether the connection has no problems, and all nodes of the target have been probed."""
        return not (self.problems or self.unprobed)


def make_links(members: Sequence[MeshMember], clusters: Mapping[str, MeshState]) -> list[MeshLink]:
    """Evaluate the connection from each cluster of the mesh to each other one, and return a MeshLink for each.

    ``clusters`` has the reported states, keyed by the ``context`` of each MeshMember.
    """
    return [
        _make_link(source, target, clusters.get(source.context, {}), clusters.get(target.context, {}))
        for source in members
        for target in members
        if source != target
    ]


def _make_link(source: MeshMember, target: MeshMember, source_state: MeshState, target_state: MeshState) -> MeshLink:
    """Evaluate the connection from one cluster to another, from the states that both clusters report.

    If the source could not be queried, the MeshLink is not connected, and has the reason as its only problem.
    """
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
    """Return the state of a peer in each Pod that has answered, or an empty list if one Pod does not list the peer."""
    states = [pod["clusters"].get(peer) for pod in pods if not pod["problem"]]
    return [state for state in states if state is not None] if all(state is not None for state in states) else []


def _is_synced(state: Mapping[str, Any]) -> bool:
    """Return whether the nodes, endpoints, identities and Services of a peer are all reported as synchronised."""
    synced = state.get("synced") or {}
    return all(synced.get(part, False) for part in _PARTS)


def _get_last_contact(agents: Sequence[PodState], peer: str) -> float | None:
    """Return the seconds since any agent last probed a node of a peer successfully, or None if none has.

    Successes that are 15 minutes old or older do not count.
    """
    ages = [age for agent in agents for age in _get_probes(agent, peer).values() if age is not None and age < math.inf]
    return min(ages, default=None)


def _find_problems(
    target: MeshMember,
    source_state: MeshState,
    target_state: MeshState,
    states: Mapping[_Program, Sequence[Mapping[str, Any]]],
) -> list[str]:
    """Return a message for each problem of the connection to a peer.

    The order is from near to far: programs, list of peers, connection, synchronisation, network. ``states`` maps
    ``agents`` and ``kvstoremesh`` to the state of ``target`` in each of their Pods in the source cluster.
    """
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
    """Return a list with one message: the likely reason why kvstoremesh is not connected to a peer.

    ``states`` has the state of the peer in each Pod of kvstoremesh. The list is empty if all these Pods are connected,
    and also if ``states`` is empty. The reason is inferred from those states, the probes of the peer's nodes and the
    peer's own state.
    """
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
    """Return a list with one message if the state that one Pod reports for a peer is unhealthy, or an empty list.

    The message names the first of these problems: no connection, an unreadable configuration, another ID than that of
    ``target``, or an incomplete synchronisation.
    """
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
    """Return a message for each node of a peer that an agent does not know, does not route to or fails to probe.

    Agents that could not be queried are skipped, and so are the nodes that the peer reports as lost. A probe that was
    not made yet is no problem here.
    """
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
    """Return a message for each node of a peer that an agent has not probed yet.

    A probe that is too old counts as not made. Agents that could not be queried and lost nodes are skipped. If the peer
    cannot be queried, a message says that its nodes are unknown.
    """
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
    """Return the ages of an agent's probes of a peer's nodes, without the nodes that the peer reports as lost.

    The keys are ``cluster/node``, and the values the seconds since the last success. A value is None if a probe has
    failed, and infinite if a probe is missing or too old.
    """
    lost = {f"{target.name}/{node}" for node in target_state.get("lost_nodes", [])}
    return {node: age for node, age in _get_probes(agent, target.name).items() if node not in lost}


def _get_probes(agent: PodState, peer: str) -> dict[str, float | None]:
    """Map each node of a peer, named ``cluster/node``, to the seconds since an agent last probed it successfully.

    The value is None if a probe has failed, and infinite if a probe is missing or too old.
    """
    return {node: age for node, age in agent["probes"].items() if node.startswith(f"{peer}/")}
