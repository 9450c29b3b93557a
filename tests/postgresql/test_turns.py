"""Check when an evicted member may stop.

As a kubelet does, the tests run the hook ``preStop`` and then stop the container.
"""

import time
from concurrent.futures import ThreadPoolExecutor, wait
from itertools import pairwise

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import API_PORT, DISMISSED, LEAVING
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import EVICTED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.leader import Switchover
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.members import read_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import dismiss, send
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.rules.findings import describe_member
from helpers.local_faults import cut, cut_off, dropped, frozen, frozen_child, restart, stopped, terminating
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, wait_until
from helpers.written_rows import NAMESPACE, POOL, count_failures


def run_hook(cluster: LocalCluster, seconds: float = TIMEOUT) -> str:
    """Run the hook ``preStop`` of a member with a time limit, and return why the hook has let the member stop.

    The reason is taken from the member's log, and is "" if the log has none.
    """
    (container,) = cluster.member.body["spec"]["containers"]
    *command, _limit = container["lifecycle"]["preStop"]["exec"]["command"]
    begin = len(cluster.read_log())
    cluster.run(*command, str(seconds))
    return cluster.read_log()[begin:].partition("this member stops, because ")[2].partition("\n")[0]


def evict(cluster: LocalCluster) -> tuple[float, float]:
    """Stop the container of a member when the member has got its turn, and start the container again.

    Returns the times at which the stop began and ended, in seconds since the epoch.
    """
    assert run_hook(cluster) == "the others can do without it"
    began, container = time.time(), cluster.member.containers[POSTGRESQL]
    container.end_restarts()
    cluster.run("sh", "-c", "kill 1")
    wait_until(lambda: not container.is_started, "the end of the container")
    ended = time.time()
    container.start()
    return began, ended


def is_in_failsafe_mode(cluster: LocalCluster) -> bool:
    """Return whether the Patroni of this member reports its failsafe mode, in which a replica takes no leader key."""
    return "failsafe_mode_is_active" in cluster.run("curl", "-sSk", f"https://127.0.0.1:{API_PORT}/patroni")


def test_members_that_are_evicted_together_take_turns(database: LocalPostgreSQL) -> None:
    since = time.time()
    with ThreadPoolExecutor(len(database.clusters)) as pool:
        absences = sorted(pool.map(evict, database.clusters))
    assert all(earlier[1] < later[0] for earlier, later in pairwise(absences))
    database.await_healthy()
    database.await_writes()
    assert count_failures(database.read_rows(), since, POOL) == 0
    database.check_rows()


def test_member_waits_while_another_is_lost(database: LocalPostgreSQL) -> None:
    primary, evicted, lost = database.await_healthy()
    with ThreadPoolExecutor(1) as pool, cut_off(database, lost):
        hook = pool.submit(run_hook, evicted)
        assert run_hook(primary, 8) == "its turn has not come within 8 s"
        database.await_writes(primary, evicted)
        assert not wait([hook], timeout=0).done
        dismiss(database.clients[evicted.context], NAMESPACE, evicted.member.name)
        assert hook.result() == "a playbook has asked for that"
    for each in (primary, evicted):
        each.run("rm", "-f", str(LEAVING), str(DISMISSED))


def test_playbooks_count_a_member_that_waits_and_restart_no_other(database: LocalPostgreSQL) -> None:
    primary = database.await_healthy()[0]
    with terminating(primary):
        members = read_members(database.clients, database.database)
    member = members.by_pod[primary.member.name]
    assert members.primary is member
    assert member.has_container
    assert member.sample
    assert describe_member(member.sample).endswith(", being evicted")
    assert members.find_problems() == [f"{primary.context} {member.pod}: {EVICTED}"]


def test_primary_stays_while_a_replica_does_not_replay(database: LocalPostgreSQL) -> None:
    primary, stuck, other = database.await_healthy()
    count_attempts = primary.watch_log("handing over")
    with frozen_child(stuck.member, ": startup"):
        database.await_writes(primary, other)
        assert run_hook(primary, 10) == "its turn has not come within 10 s"
    assert count_attempts() == 0
    primary.run("rm", "-f", str(LEAVING))


def test_primary_stays_while_its_drain_could_cost_etcd_the_quorum(database: LocalPostgreSQL) -> None:
    """Check a drain that begins before the etcd member of the cluster that was drained before it has returned."""
    primary, drained_before, other = database.await_healthy()
    since, pauses = time.time(), other.count_pauses()
    count_hooks, count_attempts = primary.watch_log("is asked to stop"), primary.watch_log("handing over")
    with ThreadPoolExecutor(1) as pool:
        with frozen(drained_before.etcd, "etcd"):
            database.await_writes()
            eviction = pool.submit(evict, primary)
            wait_until(count_hooks, "the start of the hook")
            time.sleep(8)  # in which a primary would hand over if all etcd members worked
            with frozen(primary.etcd, "etcd"):
                database.await_writes()
                assert count_attempts() == 0
                wait_until(lambda: is_in_failsafe_mode(other), "the failsafe mode of a replica")
        wait_until(count_attempts, "the switchover")
        assert not is_in_failsafe_mode(other) and not is_in_failsafe_mode(drained_before)
        eviction.result()
    assert database.await_healthy()[0] is not primary
    assert other.count_pauses() == pauses + 1
    assert count_failures(database.read_rows(), since, POOL) == 0
    database.check_rows()


def test_playbook_waits_with_a_switchover_for_the_end_of_the_failsafe_mode(database: LocalPostgreSQL) -> None:
    """Check a switchover that a playbook begins just after etcd has regained its quorum."""
    primary, target, other = database.await_healthy()
    move = Switchover(database.clients, database.database, requested=target.member.name)
    choice = move.choose()
    count_requests = primary.watch_log("received switchover request")
    with frozen(primary.etcd, "etcd"), frozen(other.etcd, "etcd"):
        wait_until(lambda: is_in_failsafe_mode(target), "the failsafe mode of the target")
    with ThreadPoolExecutor(1) as pool:
        switchover = pool.submit(move.apply, choice)
        wait_until(lambda: count_requests() or switchover.done(), "the request for the switchover")
        assert not is_in_failsafe_mode(target)
        switchover.result()
    assert database.await_healthy()[0] is target
    database.check_rows()


def test_primary_hands_over_before_the_limit_if_an_etcd_member_stays_away(database: LocalPostgreSQL) -> None:
    primary, replica, _other = database.await_healthy()
    count_attempts = primary.watch_log("handing over")
    with frozen(replica.etcd, "etcd"):
        run_hook(primary, 30)
        assert count_attempts() > 0
        database.await_writes()
    primary.run("rm", "-f", str(LEAVING))
    assert database.await_healthy()[0] is not primary
    database.check_rows()


@pytest.mark.parametrize("asker", ["the hook", "a playbook"])
def test_poolers_do_not_pause_for_a_switchover_that_patroni_refuses(database: LocalPostgreSQL, asker: str) -> None:
    """Check that the poolers do not pause before Patroni stops the primary, because clients would wait longer.

    In a drain, Patroni also refuses if the member of etcd in its cluster stops at that moment.
    """
    primary, *replicas = database.await_healthy()
    name, since = primary.member.name, time.time()
    count_requests = primary.watch_log("received switchover request")
    pauses = primary.count_pauses()
    with dropped([primary.member], [each.member for each in replicas], API_PORT):
        if asker == "the hook":
            wait_until(lambda: run_hook(primary, 2) and count_requests(), "an attempt to hand over")
        else:
            client = database.clients[primary.context]
            with pytest.raises(ApiError, match="no good candidates"):
                send(client, NAMESPACE, name, "POST switchover", {"leader": name})
        database.await_writes(timeout=4)
    assert primary.count_pauses() == pauses
    primary.run("rm", "-f", str(LEAVING))
    assert database.await_healthy()[0] is primary
    assert count_failures(database.read_rows(), since, POOL) == 0


def test_member_that_is_cut_off_leaves(database: LocalPostgreSQL) -> None:
    lone = database.await_healthy()[2]
    with cut_off(database, lone):
        wait_until(lambda: not lone.is_serving(), "the end of its replication")
        assert run_hook(lone) == "it does not serve"
    restart(lone.member)


def test_member_that_does_not_serve_leaves_although_another_is_lost(database: LocalPostgreSQL) -> None:
    primary, evicted, lost = database.await_healthy()
    with stopped(lost.member), cut([evicted.member], [primary.member]), frozen(evicted.member, "guard"):
        assert run_hook(evicted) == "it does not serve"
    restart(evicted.member)


def test_restart_by_a_probe_waits_for_nobody_and_blocks_nobody(database: LocalPostgreSQL) -> None:
    _primary, probed, other = database.await_healthy()
    with stopped(other.member), frozen(probed.member, "patroni"):
        assert run_hook(probed) == "its Patroni does not work"
    restart(probed.member)
    database.await_healthy()
    evict(other)
