"""Test how the state of each connection in a mesh is derived from the output of its agents and of kvstoremesh."""

import copy
import datetime
import math
from collections.abc import Callable
from typing import Any, cast

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.status import (
    MeshLink,
    MeshMember,
    MeshState,
    get_known_nodes,
    get_peer_states,
    get_probe_ages,
    get_tunnels,
    make_links,
)

MEMBERS = [MeshMember("k8s-1", "one", 1), MeshMember("k8s-2", "two", 2)]
ADDRESSES = {"k8s-1": "192.0.2.1", "k8s-2": "192.0.2.2"}
ClusterState = dict[str, Any]  # a MeshState that tests can make incomplete


def make_peer_state(name: str, cluster_id: int) -> dict[str, Any]:
    """Return the state of a healthy peer, as a Cilium agent and kvstoremesh print it."""
    parts = ("nodes", "endpoints", "identities", "services")
    return {
        "name": name,
        "ready": True,
        "connected": True,
        "status": "etcd: 1/1 connected",
        "num-nodes": 1,
        "num-shared-services": 3,
        "config": {"required": True, "retrieved": True, "cluster-id": cluster_id},
        "synced": dict.fromkeys(parts, True),
    }


def make_cluster(context: str, peer: MeshMember) -> ClusterState:
    """Return the state of a healthy cluster with one node, which is connected to ``peer``."""
    node = f"{peer.name}/{peer.context}"
    peer_state = make_peer_state(peer.name, peer.id)
    agent = {
        "pod": "cilium-x",
        "problem": "",
        "clusters": {peer.name: peer_state},
        "known": {node: ADDRESSES[peer.context]},
        "tunnels": {node: True},
        "probes": {node: 12.0},
    }
    return {
        "problem": "",
        "nodes": {context: ADDRESSES[context]},
        "desired_agents": 1,
        "agents": [agent],
        "kvstoremesh": [{"pod": "mesh-x", "problem": "", "clusters": {peer.name: copy.deepcopy(peer_state)}}],
        "expected": [peer.name],
        "authority": "aa",
    }


def make_healthy_mesh() -> dict[str, ClusterState]:
    """Return the states of two healthy clusters that are connected to each other, by context."""
    return {"k8s-1": make_cluster("k8s-1", MEMBERS[1]), "k8s-2": make_cluster("k8s-2", MEMBERS[0])}


def make_both_links(clusters: dict[str, ClusterState]) -> list[MeshLink]:
    """Return the connection from k8s-1 to k8s-2 and the opposite one, as derived from these states."""
    return make_links(MEMBERS, cast("dict[str, MeshState]", clusters))


def make_first_link(clusters: dict[str, ClusterState]) -> MeshLink:
    """Return the connection from k8s-1 to k8s-2, as derived from these states."""
    return make_both_links(clusters)[0]


def test_healthy_mesh() -> None:
    links = make_both_links(make_healthy_mesh())
    assert [(link.source, link.target, link.healthy, link.problems) for link in links] == [
        ("k8s-1", "k8s-2", True, ()),
        ("k8s-2", "k8s-1", True, ()),
    ]
    assert (links[0].connected, links[0].synced, links[0].agents_ready) == (True, True, True)
    assert (links[0].nodes, links[0].services, links[0].last_contact) == (1, 3, 12.0)


def get_agent(cluster: ClusterState) -> dict[str, Any]:
    """Return the first Cilium agent in the state of a cluster, so that a test can change it."""
    agent: dict[str, Any] = cluster["agents"][0]
    return agent


def get_agent_state(cluster: ClusterState) -> dict[str, Any]:
    """Return the state of the peer ``two`` as the first Cilium agent of a cluster reports it."""
    state: dict[str, Any] = get_agent(cluster)["clusters"]["two"]
    return state


def get_kvstoremesh_state(cluster: ClusterState) -> dict[str, Any]:
    """Return the state of the peer ``two`` as the kvstoremesh of a cluster reports it."""
    state: dict[str, Any] = cluster["kvstoremesh"][0]["clusters"]["two"]
    return state


NODE = "two/k8s-2"
# Change to k8s-1 → the problem, and whether the agents still report that they are ready.
PROBLEMS: dict[str, tuple[Callable[[ClusterState], Any], str, bool]] = {
    "the peer is dead": (
        lambda cluster: get_kvstoremesh_state(cluster).update(
            connected=False, ready=False, status="Cannot establish TCP connection"
        ),
        "kvstoremesh: not connected (Cannot establish TCP connection)",
        True,
    ),
    "false and zero values are omitted": (
        lambda cluster: cluster["kvstoremesh"][0]["clusters"].update(two={"name": "two"}),
        "kvstoremesh: not connected (no reason given)",
        True,
    ),
    "wrong name": (
        lambda cluster: get_kvstoremesh_state(cluster).update(config={"required": True}),
        "kvstoremesh: the peer's configuration cannot be read: is its name correct?",
        True,
    ),
    "wrong ID": (
        lambda cluster: get_agent_state(cluster)["config"].update({"cluster-id": 7}),
        "agents: the peer's ID is 7 instead of 2",
        True,
    ),
    "services are not synchronised": (
        lambda cluster: get_agent_state(cluster)["synced"].pop("services"),
        "agents: not synchronised yet: services",
        True,
    ),
    "an agent is down": (
        lambda cluster: get_agent(cluster).update(problem="it is Running and not Ready"),
        "cilium-x: it is Running and not Ready",
        False,
    ),
    "an agent is missing": (
        lambda cluster: cluster.update(desired_agents=2),
        "1 of 2 agents are missing",
        True,
    ),
    "no agent": (lambda cluster: cluster.update(agents=[], desired_agents=0), "no agent is running", False),
    "no kvstoremesh": (lambda cluster: cluster.update(kvstoremesh=[]), "no kvstoremesh is running", True),
    "kvstoremesh is down": (
        lambda cluster: cluster["kvstoremesh"][0].update(problem="it is Pending and not Ready"),
        "mesh-x: it is Pending and not Ready",
        True,
    ),
    "the peer is not configured": (
        lambda cluster: cluster.update(expected=[]),
        "two is not in its configuration",
        True,
    ),
    "an agent does not list the peer": (
        lambda cluster: get_agent(cluster).update(clusters={}),
        "agents: two is not in the list",
        False,
    ),
    "another CA": (lambda cluster: cluster.update(authority="bb"), "its CA differs from that of two", True),
    "an unknown node": (
        lambda cluster: get_agent(cluster)["known"].clear(),
        "node two/k8s-2 at 192.0.2.2 is not known",
        True,
    ),
    "a node at another address": (
        lambda cluster: get_agent(cluster)["known"].update({NODE: "192.0.2.9"}),
        "node two/k8s-2 at 192.0.2.2 is not known",
        True,
    ),
    "no tunnel": (
        lambda cluster: get_agent(cluster)["tunnels"].update({NODE: False}),
        "packets to Pods of two/k8s-2 are not sent to that node",
        True,
    ),
    "a failed probe": (
        lambda cluster: get_agent(cluster)["probes"].update({NODE: None}),
        "two/k8s-2 did not respond to a probe",
        True,
    ),
    "a node that was not probed yet": (
        lambda cluster: get_agent(cluster)["probes"].update({NODE: math.inf}),
        "two/k8s-2 was not probed yet",
        True,
    ),
    "no probe at all": (lambda cluster: get_agent(cluster)["probes"].clear(), "two/k8s-2 was not probed yet", True),
}


@pytest.mark.parametrize("case", PROBLEMS)
def test_problems_of_a_connection(case: str) -> None:
    change, expected, agents_ready = PROBLEMS[case]
    clusters = make_healthy_mesh()
    change(clusters["k8s-1"])
    link = make_first_link(clusters)
    # The reason of a failed connection is reported too. See test_reasons_of_failed_connections.
    problems = tuple(
        problem
        for problem in (*link.problems, *link.unprobed)
        if not problem.startswith("the nodes of two are reachable, but its mesh API is not")
    )
    assert (link.healthy, problems, link.agents_ready) == (False, (expected,), agents_ready)


BROKEN_NETWORK = (
    "two is running, but its nodes are not reachable from here: the network between the clusters is broken, or its "
    "nodes were replaced (then run site)"
)
CLOSED_PORT = (
    "the nodes of two are reachable, but its mesh API is not: is its port open? If its nodes were replaced, run site"
)
# Age of the probe, whether the peer's API server responds, kvstoremesh's status → the reason.
CONNECTION_PROBLEMS: list[tuple[float | None, bool, str, str]] = [
    (
        3.0,
        True,
        "Cannot establish TCP connection",
        CLOSED_PORT,
    ),
    (
        3.0,
        False,
        "i/o timeout",
        CLOSED_PORT,
    ),
    (None, True, "i/o timeout", BROKEN_NETWORK),
    (math.inf, True, "", BROKEN_NETWORK),
    (None, False, "", "neither the nodes of two nor its API server are reachable: it is dead or disconnected"),
    (3.0, True, "x509: unknown authority", "two and this cluster reject each other's certificates"),
    (None, False, "TLS: bad certificate", "two and this cluster reject each other's certificates"),
]


@pytest.mark.parametrize(("age", "responds", "status", "expected"), CONNECTION_PROBLEMS)
def test_reasons_of_failed_connections(age: float | None, responds: bool, status: str, expected: str) -> None:
    clusters = make_healthy_mesh()
    get_kvstoremesh_state(clusters["k8s-1"]).update(connected=False, status=status)
    get_agent(clusters["k8s-1"])["probes"][NODE] = age
    if not responds:
        clusters["k8s-2"] = {"problem": "no answer in time"}
    assert make_first_link(clusters).problems[0] == expected


def test_unreachable_cluster() -> None:
    clusters = make_healthy_mesh()
    clusters["k8s-1"] = {"problem": "no answer in time"}
    first, second = make_both_links(clusters)
    assert (first.problems, first.agents_ready, first.last_contact) == (("k8s-1: no answer in time",), False, None)
    # The other connection has no problems, but it is unknown whether all nodes of the first cluster were probed.
    assert (second.problems, second.healthy) == ((), False)
    assert second.unprobed == ("the nodes of one are not known: no answer in time",)
    assert make_links(MEMBERS, {})[0].problems == ("k8s-1: it was not queried",)


def test_node_without_a_probe() -> None:
    clusters = make_healthy_mesh()
    clusters["k8s-2"]["nodes"]["late"] = "192.0.2.7"
    get_agent(clusters["k8s-1"])["known"]["two/late"] = "192.0.2.7"
    get_agent(clusters["k8s-1"])["tunnels"] = None
    link = make_first_link(clusters)
    assert (link.problems, link.unprobed, link.healthy) == ((), ("two/late was not probed yet",), False)


@pytest.mark.parametrize("age", [None, math.inf], ids=["failed probe", "no probe"])
def test_lost_node_of_the_peer(age: float | None) -> None:
    """Check that a peer's node is no problem of the mesh if it does not respond in its own cluster either."""
    clusters = make_healthy_mesh()
    get_agent(clusters["k8s-1"])["probes"]["two/lost"] = age
    assert not make_first_link(clusters).healthy
    clusters["k8s-2"]["lost_nodes"] = ["lost"]
    assert make_first_link(clusters).healthy


def test_one_of_two_agents_is_not_connected() -> None:
    clusters = make_healthy_mesh()
    agent = copy.deepcopy(get_agent(clusters["k8s-1"]))
    agent["clusters"]["two"]["ready"] = agent["clusters"]["two"]["connected"] = False
    clusters["k8s-1"]["agents"].append(agent)
    link = make_first_link(clusters)
    assert (link.connected, link.agents_ready) == (False, False)
    assert link.problems == ("agents: not connected (etcd: 1/1 connected)",)


# The output of the agents and of kvstoremesh


def test_peer_states() -> None:
    state = make_peer_state("two", 2)
    assert get_peer_states({"cluster-mesh": {"clusters": [state]}}) == get_peer_states([state]) == {"two": state}
    assert get_peer_states({"cluster-mesh": {}}) == get_peer_states({}) == get_peer_states([]) == {}


NODES = [
    {"name": "one/a", "primary-address": {"ipv4": {"ip": "192.0.2.1", "alloc-range": "10.1.0.0/24"}}},
    {"name": "two/b", "primary-address": {"ipv4": {"ip": "192.0.2.2", "alloc-range": "10.2.0.0/24"}}},
]


STATUS = {"cilium": {"msg": "1.18.4 (v1.18.4-abc)"}, "routing": {"inter-host-routing-mode": "Tunnel"}}


def test_nodes_and_tunnels() -> None:
    ipcache = {
        "10.1.0.0/24": ["identity=2 encryptkey=0 tunnelendpoint=0.0.0.0 flags=<none>"],
        "10.2.0.0/24": ["identity=2 encryptkey=0 tunnelendpoint=192.0.2.2 flags=hastunnel"],
    }
    assert get_known_nodes(NODES) == {"one/a": "192.0.2.1", "two/b": "192.0.2.2"}
    assert get_tunnels(STATUS, NODES, ipcache) == {"one/a": False, "two/b": True}
    assert get_tunnels(STATUS, NODES, {}) == {"one/a": False, "two/b": False}
    old = {**STATUS, "cilium": {"msg": "1.17.18 (v1.17.18-abc)"}}
    native = {**STATUS, "routing": {"inter-host-routing-mode": "Native"}}
    assert get_tunnels(old, NODES, ipcache) is get_tunnels(native, NODES, ipcache) is None


NOW = datetime.datetime(2026, 1, 1, 12, 0, 0, tzinfo=datetime.UTC)
EARLY, LATE = "2026-01-01T11:59:00Z", "2026-01-01T11:59:50Z"
GOOD = {"lastProbed": LATE, "latency": 130966}
NEVER: dict[str, Any] = {}
FAILED = {"lastProbed": LATE, "status": "Connection timed out"}


@pytest.mark.parametrize(
    ("host", "endpoint", "age"),
    [
        ({"icmp": GOOD, "http": GOOD}, {"icmp": GOOD, "http": GOOD}, 10.0),
        ({"icmp": GOOD, "http": GOOD}, {"icmp": {**GOOD, "lastProbed": EARLY}}, 60.0),
        ({"icmp": GOOD, "http": FAILED}, {"http": GOOD}, 10.0),
        ({"icmp": GOOD}, {"icmp": FAILED, "http": FAILED}, None),
        ({"icmp": FAILED}, {"icmp": GOOD}, None),
        ({"icmp": GOOD}, NEVER, math.inf),
        ({"icmp": FAILED}, NEVER, None),
        (NEVER, NEVER, math.inf),
        ({"icmp": GOOD}, {"icmp": {**GOOD, "lastProbed": "2026-01-01T11:40:00Z"}}, math.inf),
    ],
)
def test_probe_ages(host: dict[str, Any], endpoint: dict[str, Any], age: float | None) -> None:
    node = {
        "name": "two/b",
        "host": {"primary-address": {"ip": "192.0.2.2", **host}},
        "health-endpoint": {"primary-address": {"ip": "10.2.0.9", **endpoint}},
    }
    assert get_probe_ages({"nodes": [node]}, NOW) == {"two/b": age}


def test_no_probes() -> None:
    assert get_probe_ages({}, NOW) == {}
    assert get_probe_ages({"nodes": [{"name": "two/b"}]}, NOW) == {"two/b": math.inf}
