"""Check a PostgreSQL behind MetalLB, in clusters with the same Pod network and no routes to each other's Pods."""

import re
import time

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import ETCD_CA, ETCD_CLIENT
from helpers.drains import cordoned
from helpers.etcd_repairs import run, run_in_member, succeed
from helpers.failover import get_leader, get_object, retry_until_unmarked, retry_while_uncertain, run_with_short_window
from helpers.labs import inject_faults
from helpers.nights import evict_primary_while_a_replica_is_away
from helpers.playbooks import PATIENT, SITE, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    add_postgresql,
    apply_postgresql,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    query,
    read_rows,
    read_status,
    run_in_postgresql,
    start_writers,
    stop_writers,
)
from helpers.postgresql_changes import change, make_resources, replace_control_plane, watching
from helpers.uninstall import await_same_objects, list_before_site
from helpers.waiting import wait_for, wait_until
from helpers.written_rows import find_longest_gap
from lab import faults
from lab.settings import Lab
from lab.system import run as run_command

HOME, OTHERS = "k8s-2", ["k8s-1", "k8s-3"]


@pytest.fixture(scope="module", autouse=True)
def before(empty_lab: Lab) -> set[str]:
    """Return the objects that the clusters have before site has run."""
    return list_before_site(empty_lab)


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Lab:
    """Return a lab with an etcd, a PostgreSQL whose home is ``HOME``, and a writer in each data plane."""
    add_postgresql(empty_lab, postgresql_client_exposure="none", postgresql_primary=HOME)
    succeed(empty_lab, "site")
    start_writers(empty_lab)
    return empty_lab


def move_address(lab: Lab, context: str, offset: int, service: tuple[str, str] | None = None) -> str:
    """Let MetalLB give the Service of a member another address, and return that address once the Service has it.

    The address lies ``offset`` places before the end of the cluster's pool. ``service`` has the namespace and the name
    of the Service. By default it is the Service of the PostgreSQL member in this cluster.
    """
    namespace, name = service or (NAMESPACE, MEMBERS[context])
    network, _dot, last = str(lab.node(context).pool).partition("-")[2].rpartition(".")
    address, words = f"{network}.{int(last) - offset}", ("service", "-n", namespace, name, "--overwrite")
    kubectl(lab, context, "annotate", *words, f"metallb.io/loadBalancerIPs={address}")
    wait_until(lambda: address in str(get_object(lab, "services", name, namespace, context)["status"]))
    return address


def forget_old_addresses(lab: Lab) -> None:
    """Empty the ARP caches of all nodes, so that they forget which node had an address."""
    for node in lab.nodes:
        run_command(["ip", "-n", node.namespace, "neigh", "flush", "dev", "uplink"], what="forget the neighbors")


def test_site(lab: Lab) -> None:
    networks = {kubectl(lab, each, "get", "nodes", "-o", "jsonpath={..podCIDR}") for each in MEMBERS}
    assert len(networks) == 1 and await_leader(lab) == HOME
    again = run(lab, SITE)
    assert again.code == 0 and not any(again.changed.values()), again


def test_endpoints_show_what_a_commit_costs(lab: Lab) -> None:
    output = succeed(lab, "endpoints", kubeblocks_database="db")
    costs = {context: float(time) for context, time in re.findall(r"from (k8s-\d) ([\d.]+) ms", output)}
    assert costs.keys() == MEMBERS.keys() and " plain" not in output, output


def test_primary_and_control_plane_are_lost(lab: Lab) -> None:
    """Check that writes go on without the primary's cluster and the control plane, and that the primary returns.

    While that cluster is marked, the other members get new addresses, which the cluster learns from failback.
    """
    since = time.time()
    with inject_faults(lab, faults.Fault(HOME, "partition"), faults.Fault("control", "partition")):
        await_writes(lab, OTHERS)
        print(f"Effect: {find_longest_gap(read_rows(lab, OTHERS), since):.1f} s without writes")
        faults.heal(lab, "control", print)
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert marked.code == 0, marked
        for context in OTHERS:
            move_address(lab, context, 0)
        repaired = apply_postgresql(lab)
        assert not repaired.get("failed"), repaired
        await_writes(lab, OTHERS)
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback"))
    assert await_leader(lab) == HOME
    await_writes(lab, MEMBERS)
    check_rows(lab)


def test_primary_gets_another_address(lab: Lab) -> None:
    with watching(lab):
        address = move_address(lab, HOME, 0)
        expected = f"{MEMBERS[HOME]} in {HOME} has the address {address}, which is unknown in k8s-1, k8s-3"
        assert expected in " ".join(read_status(lab)["summary"])
        assert apply_postgresql(lab)["changed"]
    assert wait_for(lambda: read_status(lab), lambda report: not report["failures"])["problems"] == []


def test_address_changes_and_then_the_primary_is_lost(lab: Lab) -> None:
    """Check that the playbook failover lets writes return if a replica has a new address when the primary is lost.

    Until then the two replicas cannot elect a primary, because one of them does not reach the other.
    """
    move_address(lab, OTHERS[0], 2)
    with inject_faults(lab, faults.Fault(HOME, "partition")):
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert marked.code == 0, marked
        await_writes(lab, OTHERS)
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback"))
    await_writes(lab, MEMBERS)
    check_rows(lab)


@pytest.mark.parametrize(("context", "member"), [("k8s-3", "etcd-etcd-2"), ("k8s-1", "etcd-etcd-0")])
def test_member_of_etcd_gets_another_address(lab: Lab, context: str, member: str) -> None:
    """Check that site moves a member of etcd to its new address, and that PostgreSQL still reaches it afterwards.

    Open connections to the old address work until the nodes forget who had that address, which can be after site has
    ended.
    """
    with watching(lab):
        address = move_address(lab, context, 1, ("etcd", member))
        assert f"{member} in {context} has the address {address}" in " ".join(read_status(lab)["summary"])
        assert f"restart {member} ({context})" in succeed(lab, "site")
    assert f"https://{address}:2380" in run_in_member(lab, HOME, "etcd-etcd-1", "etcdctl", "member", "list")
    forget_old_addresses(lab)
    curl = ("curl", "-sf", "--cacert", str(ETCD_CA), "--cert", str(ETCD_CLIENT))
    for _second in range(10):
        run_in_postgresql(lab, HOME, *curl, f"https://{member}-link.etcd.svc:2379/health")
        time.sleep(1)
    assert read_status(lab)["failures"] == []


def test_both_followers_of_etcd_get_other_addresses(lab: Lab) -> None:
    """Check that site moves both followers of etcd to new addresses, although etcd has no quorum when site begins.

    etcd gets its quorum back some minutes later, when TCP gives up the old connections.
    """
    followers = {f"k8s-{number + 1}": f"etcd-etcd-{number}" for number in range(3)}
    del followers[get_leader(lab)["context"]]
    addresses = [move_address(lab, context, 3, ("etcd", member)) for context, member in followers.items()]
    forget_old_addresses(lab)
    succeed(lab, "site")
    listed = run_in_member(lab, HOME, "etcd-etcd-1", "etcdctl", "member", "list")
    assert all(f"https://{address}:2380" in listed for address in addresses), listed
    assert read_status(lab)["failures"] == []
    check_rows(lab)


def test_primary_stays_where_a_person_has_moved_it(lab: Lab) -> None:
    assert call_for(lab, "database_leader", member=MEMBERS["k8s-3"])["changed"]
    assert not apply_postgresql(lab)["changed"] and await_leader(lab) == "k8s-3"
    assert f"its primary is in k8s-3, and not in {HOME}. switchover has moved it" in str(read_status(lab)["notes"])
    with cordoned(lab, HOME):
        assert f"the node of {MEMBERS[HOME]} is cordoned" in run_with_short_window(lab, "failback").joined_output
        assert not apply_postgresql(lab)["changed"] and await_leader(lab) == "k8s-3"
    assert apply_postgresql(lab)["changed"] and await_leader(lab) == HOME


def test_primary_does_not_move_to_a_member_that_replays_nothing(lab: Lab) -> None:
    """Check that a switchover to a replica whose replay is frozen is refused.

    The lag of that replica stays small, and it confirms commits, but it could never be promoted.
    """
    startup = query(lab, OTHERS[0], "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
    run_in_postgresql(lab, OTHERS[0], "bash", "-c", f"kill -STOP {startup}")
    try:
        refused = call_for(lab, "database_leader", member=MEMBERS[OTHERS[0]])
    finally:
        run_in_postgresql(lab, OTHERS[0], "bash", "-c", f"kill -CONT {startup}")
    assert "does not replay its WAL" in refused["msg"] and await_leader(lab) == HOME, refused


def test_more_memory(lab: Lab) -> None:
    with watching(lab):
        assert len(change(lab, resources=make_resources("3Gi"))["restarted"]) == len(MEMBERS)
    assert await_leader(lab) == HOME


def test_evicted_primary_is_reached_through_its_load_balancer(lab: Lab) -> None:
    evict_primary_while_a_replica_is_away(lab)


def test_new_control_plane(lab: Lab) -> None:
    with watching(lab):
        replace_control_plane(lab)
    assert read_status(lab)["failures"] == []


def test_nothing_is_left(lab: Lab, before: set[str]) -> None:
    stop_writers(lab)
    succeed(lab, "uninstall", uninstall_databases="etcd/etcd,postgresql/db", **PATIENT)
    await_same_objects(lab, before)
