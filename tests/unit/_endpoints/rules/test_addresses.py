"""Test the addresses of members, their order for clients, wrong addresses, and the rendered endpoints."""

from collections.abc import Sequence
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._endpoints.render import render_formats
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._endpoints.rules.addresses import (
    Address,
    ReachableMember,
    collect_members,
    find_endpoint_problems,
    find_moved_addresses,
    select_endpoints,
    sort_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.engine import Etcd
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.networks import format_host_port
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    POD_NAME_LABEL,
    Database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import (
    ListedMember,
    MemberSample,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import MEMBER_LABEL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import EndpointsSpec
from helpers.specs import to_spec

A, B = "k8s-1", "k8s-2"
DATABASE = Database("etcd", "one", "etcd", (A, B, "k8s-3"), 3)


def make_listed_member(number: int, host: str = "") -> ListedMember:
    """Return the entry of a voter in etcd's member list, whose URLs have ``host`` or else the name of its Pod."""
    urls = [f"http://{host or f'one-etcd-{number}'}:{port}" for port in (2380, 2379)]
    return {
        "id": str(number),
        "name": f"one-etcd-{number}",
        "learner": False,
        "peer_urls": urls[:1],
        "client_urls": urls[1:],
    }


def make_sample(number: int, members: Sequence[ListedMember] = ()) -> MemberSample:
    """Return the sample of a healthy member of an etcd whose second member leads.

    ``members`` is the member list as read through this member. By default, only the second member returns the list.
    """
    default_members = [make_listed_member(index) for index in range(3)] if number == 1 else []
    return {
        "context": DATABASE.placement[number],
        "pod": f"one-etcd-{number}",
        "phase": "Running",
        "address": f"10.1.0.{number}",
        "node_address": f"10.0.0.{number}",
        "cluster_id": "c",
        "member_id": str(number),
        "leader_id": "1",
        "version": "3.5.15",
        "linearizable": True,
        "members": list(members) or default_members,
        "error": "",
    }


def make_service(number: int, kind: str = "ClusterIP", ingress: str = "", port: int = 2379) -> dict[str, Any]:
    """Return a member's Service of the type ``kind``, which can be used as one for peers or for clients.

    ``ingress`` is the IP address of its load balancer, or "" if it has none.
    """
    pod = f"one-etcd-{number}"
    return {
        "metadata": {"name": pod, "namespace": "etcd", "labels": {MEMBER_LABEL: pod}},
        "spec": {
            "type": kind,
            "selector": {POD_NAME_LABEL: pod},
            "ports": [{"port": port, "nodePort": 31000 + number}],
        },
        "status": {"loadBalancer": {"ingress": [{"ip": ingress}] if ingress else []}},
    }


def make_cluster(
    number: int, own: list[Any] | None = None, peers: list[Any] | None = None, **changed: Any
) -> dict[str, Any]:
    """Return what was read from the data plane of the member with this number.

    ``own`` are this collection's Services for clients, and ``peers`` are the Services for peers.
    """
    return {"error": "", "samples": [make_sample(number)], "own": own or [], "peers": peers or [], **changed}


def collect(*clusters: dict[str, Any]) -> list[tuple[Any, ...]]:
    """Return for each member whether it leads, its error, and the kind and ``host:port`` of each address.

    ``clusters`` are the states of the first data planes. The remaining data planes do not respond.
    """
    missing = [{"error": "no answer"} for _ in range(3 - len(clusters))]
    members = collect_members(DATABASE, dict(zip(DATABASE.placement, [*clusters, *missing], strict=True)), 2379)
    assert [member["context"] for member in members] == list(DATABASE.placement)
    return [
        (
            member["leader"],
            member["error"],
            [(address["kind"], format_host_port(address)) for address in member["addresses"]],
        )
        for member in members
    ]


ADVERTISED = [("advertised", f"one-etcd-{number}:2379") for number in range(3)]
# Name → state of each cluster, expected result for the three members.
MEMBERS: dict[str, tuple[list[dict[str, Any]], list[tuple[Any, ...]]]] = {
    "no cluster responds": ([], [(False, "no answer", [])] * 3),
    "advertised address of an unreachable member": (
        [make_cluster(0), make_cluster(1)],
        [(False, "", ADVERTISED[:1]), (True, "", ADVERTISED[1:2]), (False, "no answer", ADVERTISED[2:])],
    ),
    "Services for clients come first": (
        [
            make_cluster(0, [make_service(0, "LoadBalancer", "10.9.0.1")], [make_service(0)]),
            make_cluster(1, [make_service(1, "NodePort")]),
        ],
        [
            (False, "", [("load_balancer", "10.9.0.1:2379"), ("peer", "one-etcd-0.etcd.svc:2379")]),
            (True, "", [("node_port", "10.0.0.1:31001")]),
            (False, "no answer", ADVERTISED[2:]),
        ],
    ),
    "peer Service without the client port is not used": (
        [
            make_cluster(0, peers=[make_service(0, port=2380)]),
            make_cluster(1, peers=[make_service(1, "LoadBalancer", "fd00::1")]),
        ],
        [(False, "", ADVERTISED[:1]), (True, "", [("peer", "[fd00::1]:2379")]), (False, "no answer", ADVERTISED[2:])],
    ),
    "mirrored peer Services count only in their member's cluster": (
        [make_cluster(0, peers=[make_service(0), make_service(1), make_service(2)]), make_cluster(1)],
        [
            (False, "", [("peer", "one-etcd-0.etcd.svc:2379")]),
            (True, "", ADVERTISED[1:2]),
            (False, "no answer", ADVERTISED[2:]),
        ],
    ),
    "missing Pod": (
        [make_cluster(0, samples=[]), make_cluster(1)],
        [(False, "it has no Pod", ADVERTISED[:1]), (True, "", ADVERTISED[1:2]), (False, "no answer", ADVERTISED[2:])],
    ),
}


@pytest.mark.parametrize("name", MEMBERS)
def test_members_and_their_addresses(name: str) -> None:
    clusters, expected = MEMBERS[name]
    assert collect(*clusters) == expected


def make_member(
    name: str, *times: float | None, leader: bool = False, context: str = A, error: str = ""
) -> ReachableMember:
    """Return a member with one node port address for each of ``times``.

    A time is the milliseconds from the Ansible host to that address, or None if the address is not reachable.
    """
    addresses: list[Address] = [
        {
            "kind": "node_port",
            "host": f"{name}-{number}",
            "port": 1,
            "scheme": "http",
            "reached": {"host": milliseconds, A: None},
        }
        for number, milliseconds in enumerate(times)
    ]
    return {
        "member": name,
        "context": context,
        "leader": leader,
        "learner": False,
        "error": error,
        "addresses": addresses,
    }


def test_order_of_members() -> None:
    members = [
        make_member("a", None),
        make_member("b", 2.0),
        make_member("c", 9.0, leader=True),
        make_member("d", 1.0, context=B),
    ]
    assert [member["member"] for member in sort_members(members)] == ["c", "b", "d", "a"]
    assert [member["member"] for member in sort_members(members, [B])] == ["c", "b", "a"]
    unreachable_leader = [make_member("a", 1.0), make_member("b", None, leader=True)]
    assert [member["member"] for member in sort_members(unreachable_leader)] == ["a", "b"]


def test_first_reachable_address_is_selected() -> None:
    members = [make_member("a", None, 3.0), make_member("b", None, None), make_member("c")]
    endpoints = [(endpoint["member"], endpoint["host"], endpoint["reached"]) for endpoint in select_endpoints(members)]
    assert endpoints == [("a", "a-1", True), ("b", "b-0", False)]
    assert [endpoint["reached"] for endpoint in select_endpoints(members, "host")] == [True, False]
    assert [endpoint["reached"] for endpoint in select_endpoints(members, A)] == [False, False]


def test_changed_address() -> None:
    moved = make_cluster(
        1,
        peers=[make_service(1, "LoadBalancer", "10.9.0.7")],
        samples=[make_sample(1, [make_listed_member(1, "10.9.0.1")])],
    )
    unchanged = make_cluster(1, peers=[make_service(1, "LoadBalancer", "10.9.0.1")], samples=moved["samples"])
    pending = make_cluster(1, peers=[make_service(1, "LoadBalancer")], samples=moved["samples"])
    mesh = make_cluster(1, peers=[make_service(1)])
    (problem,) = find_moved_addresses({B: moved})
    assert problem == (
        "k8s-2 one-etcd-1: its address has changed. The other members know it as 10.9.0.1, but its Service has "
        "10.9.0.7. Run site"
    )
    assert [find_moved_addresses({B: cluster}) for cluster in (unchanged, pending, mesh, {"error": "no answer"})] == [
        []
    ] * 4


def test_reasons_not_to_render() -> None:
    params: dict[str, Any] = {"namespace": "etcd", "name": "one", "contexts": [], "vantage": ""}
    params |= {"bind": "127.0.0.1:1", "render": ["haproxy"]}
    assert render_formats(Etcd(), to_spec(EndpointsSpec, params | {"render": []}), [], {}) == {}
    with pytest.raises(ModuleError, match="cannot render the endpoints of etcd/one: no member has an address"):
        render_formats(Etcd(), to_spec(EndpointsSpec, params), [], {})
    (endpoint,) = select_endpoints([make_member("a", 1.0)])
    with pytest.raises(ModuleError, match="bind is 'localhost', without a port"):
        render_formats(Etcd(), to_spec(EndpointsSpec, params | {"bind": "localhost"}), [endpoint], {})
    with pytest.raises(ModuleError, match="vantage 'k8s-9' does not exist"):
        render_formats(Etcd(), to_spec(EndpointsSpec, params | {"vantage": "k8s-9"}), [endpoint], {})
    with pytest.raises(ModuleError, match="no member is reachable from host"):
        render_formats(
            Etcd(), to_spec(EndpointsSpec, params | {"vantage": "host"}), [endpoint | {"reached": False}], {}
        )
    with pytest.raises(ModuleError, match="k8s-3 did not respond in time, so addresses may be missing"):
        render_formats(Etcd(), to_spec(EndpointsSpec, params), [endpoint], {}, ["k8s-3"])
    assert "bind 127.0.0.1:1" in render_formats(Etcd(), to_spec(EndpointsSpec, params), [endpoint], {})["haproxy"]


# Name → members, contexts that are left out, expected problems.
PROBLEMS: dict[str, tuple[list[ReachableMember], list[str], list[str]]] = {
    "none": ([make_member("a", 1.0)], [], []),
    "unknown members": (
        [],
        [],
        [
            "etcd/one: its members are unknown: the control plane does not know this Cluster, and no two data "
            "planes have the same copy of it"
        ],
    ),
    "left out": ([], [B], ["k8s-2: skipped, because it is marked as unavailable"]),
    "not reachable": ([make_member("a", None, None)], [], ["k8s-1 a: it is not reachable at a-0:1, a-1:1"]),
    "no Service": ([make_member("a")], [], ["k8s-1 a: it has no Service with a valid address"]),
    "error": ([make_member("a", error="no answer in time")], [], ["k8s-1 a: no answer in time"]),
}


@pytest.mark.parametrize("name", PROBLEMS)
def test_problems_of_endpoints(name: str) -> None:
    members, left_out, expected = PROBLEMS[name]
    assert find_endpoint_problems(members, left_out, DATABASE) == expected


def test_services_that_no_honest_api_server_returns() -> None:
    """Check that a Service with an invalid name or port gives no address.

    Names and ports would be written to files that a shell reads.
    """
    named, with_port = make_service(0), make_service(0, "NodePort")
    named["metadata"]["name"] = with_port["spec"]["ports"][0]["nodePort"] = "1\n{ id; } #"
    assert collect(make_cluster(0, [named, with_port], [named]))[0] == (False, "", [])


def test_member_whose_cluster_has_not_answered_is_not_called_unreachable() -> None:
    database = Database("etcd", "etcd", "etcd")
    (line,) = find_endpoint_problems([make_member("a", None, None)], [], database, ["k8s-1"])
    assert line == "k8s-1 a: it is unknown whether it is reachable, because its cluster has not answered"
