"""Test mesh_info in a real mesh with a broken network, and compare it with what Cilium's agents report."""

from typing import Any

from helpers.labs import inject_faults
from helpers.mesh import (
    await_mesh_info,
    await_reason,
    drop_packets,
    get_link,
)
from lab import faults
from lab.settings import Lab

FIRST, SECOND, THIRD = "k8s-1", "k8s-2", "k8s-3"


def test_dead_peer_broken_link_and_closed_port(lab: Lab) -> None:
    """Check that mesh_info tells a dead peer, a broken connection and a closed port apart.

    The three faults exist at the same time between different clusters, because Cilium needs two minutes to notice a
    lost peer.
    """
    address = lab.node(SECOND).address
    link_rules, port_rules = (f"in -s {address}", f"out -d {address}"), ("in -p tcp --dport 32379",)
    with (
        drop_packets(lab, FIRST, *link_rules),
        drop_packets(lab, "control", *port_rules),
        inject_faults(lab, faults.Fault(THIRD, "partition")),
    ):
        broken = await_reason(lab, FIRST, SECOND, "k8s-2 is running, but its nodes are not reachable from here")
        closed = await_reason(lab, SECOND, "control", "the nodes of control are reachable, but its mesh API is not")
        dead = await_reason(lab, SECOND, THIRD, "neither the nodes of k8s-3 nor its API server are reachable")
        result = await_mesh_info(lab, has_all_links)
    for link in (broken, closed, dead):
        assert link["agents_ready"], "agents report ready even if the peer is gone"
    assert closed["last_contact"] is not None and broken["last_contact"] is None and dead["last_contact"] is None
    assert "broken, but agents report ok" in "\n".join(result["table"])


def has_all_links(result: dict[str, Any]) -> bool:
    """Return whether a result of mesh_info shows both an unaffected connection and one of the dead cluster.

    The connection from control to k8s-1 must be healthy, and that from k8s-3 to k8s-1 must have a problem about k8s-3.
    """
    is_unaffected = get_link(result, "control", FIRST)["problems"] == []
    return is_unaffected and any(text.startswith("k8s-3: ") for text in get_link(result, THIRD, FIRST)["problems"])
