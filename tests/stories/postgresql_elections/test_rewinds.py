"""Check that writes return when an election needs a member that waits for a rewind, or whose Patroni is stuck.

The server of a member that waits for a rewind is stopped. Patroni keeps it stopped for as long as any member has the
leader key.
"""

import os
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import NamedTuple

import pytest

from helpers.local_clients import begin_savepoints, make_checkpoints
from helpers.local_faults import (
    MEMBER_PROGRAMS,
    cut,
    cut_off,
    far_away,
    find_children,
    frozen,
    frozen_child,
    hanging_disk,
    kill,
    lagging,
    request_new_copy,
    restart,
    set_leader_key,
    stopped,
    without_writers,
)
from helpers.local_postgresql import RETURN_SECONDS, LocalCluster, LocalPostgreSQL
from helpers.waiting import poll, wait_for, wait_until

WAITING, STUCK = "Waiting for checkpoint", "its main loop is stuck"
# In seconds. A login takes about six round trips, and Patroni gives it up after three seconds.
LONG_ROUND_TRIP = 0.3


class Failover(NamedTuple):
    """Describe the members after a failover in which the former primary still waits for its rewind."""

    old: LocalCluster  # the former primary, which waits for the first checkpoint of the new primary
    new: LocalCluster
    third: LocalCluster
    checkpoint: ExitStack  # closing it lets that checkpoint end


def hold_checkpoints(faults: ExitStack, clusters: Sequence[LocalCluster]) -> dict[LocalCluster, ExitStack]:
    """Freeze the checkpointers of these members, because a rewind needs a checkpoint of the new primary.

    Returns a stack for each cluster, whose closing lets that checkpointer go on. Closing ``faults`` closes all these
    stacks.
    """
    stacks = {each: faults.enter_context(ExitStack()) for each in clusters}
    for each, stack in stacks.items():
        stack.enter_context(frozen_child(each.member, "checkpointer"))
    return stacks


def fail_over(database: LocalPostgreSQL, faults: ExitStack) -> Failover:
    """Cause a failover, and return when the former primary waits for the checkpoint that its rewind needs.

    The checkpointer of the new primary stays frozen until ``faults`` or the result's ``checkpoint`` is closed.
    """
    old, *others = database.await_healthy()
    checkpoints, is_waiting = hold_checkpoints(faults, others), old.watch_log(WAITING)
    with cut_off(database, old):
        new, third = database.await_winner(others)
    checkpoints[third].close()
    wait_until(is_waiting, "it waits for its rewind", timeout=RETURN_SECONDS)
    return Failover(old, new, third, checkpoints[new])


def test_source_restarts(on_disks: LocalPostgreSQL) -> None:
    with ExitStack() as faults:
        old, new, third, _checkpoint = fail_over(on_disks, faults)
        faults.enter_context(cut_off(on_disks, third))
        kill(new.member, "patroni")
        on_disks.await_writes(old, new, timeout=RETURN_SECONDS)
    on_disks.check_rows()


@pytest.mark.parametrize("has_guard", [True, False], ids=["its guard answers", "its guard hangs too"])
def test_disk_of_the_source_hangs(on_disks: LocalPostgreSQL, has_guard: bool) -> None:
    with ExitStack() as faults:
        old, new, third, _checkpoint = fail_over(on_disks, faults)
        if not has_guard:
            faults.enter_context(frozen(new.member, "guard"))
        faults.enter_context(hanging_disk(new.member))
        on_disks.await_writes(old, third, timeout=RETURN_SECONDS)
    on_disks.check_rows()


def test_source_restarts_after_a_long_wait(on_disks: LocalPostgreSQL) -> None:
    """Check that writes return in time if the source of a rewind restarts after its checkpoint was long awaited.

    The guard waits longer before each further restart of its Patroni. That patience must not count for what comes after
    this checkpoint.
    """
    with ExitStack() as faults:
        old, new, third, _checkpoint = fail_over(on_disks, faults)
        count_restarts = old.watch_log("guard: restarting Patroni")
        faults.enter_context(cut([third.member], [new.member]))
        assert not poll(count_restarts, timeout=15), "a slow Patroni gets no time, although the primary works"
        wait_until(lambda: count_restarts() >= 2, "two restarts of its Patroni")
        wait_until(old.watch_log(WAITING), "it waits for its rewind again")
        kill(new.member, "patroni")
        on_disks.await_writes(old, timeout=RETURN_SECONDS)
    on_disks.check_rows()


def hold_next_query(primary: LocalCluster, replica: LocalCluster) -> None:
    """Freeze the primary's next session from the Patroni of this replica, between its login and its query.

    The two members need a long round trip between them, so that this moment can be caught. The process stays frozen
    after the return.
    """
    session = f"rewinder postgres {replica.member.network.address}("
    (backend,) = wait_for(
        lambda: find_children(primary.member, session) & find_children(primary.member, ") idle"), pause=0.005
    )
    time.sleep(0.02)  # in which the backend confirms the login
    os.kill(backend, signal.SIGSTOP)
    time.sleep(1)  # in which the query arrives


def hold_query_of_running_replica(database: LocalPostgreSQL) -> Sequence[LocalCluster]:
    """Make the Patroni of a streaming replica wait for an answer from the primary that does not come.

    Returns the clusters of the primary, of that replica, and of the other replica. The function changes a setting for
    recovery. Patroni asks the primary about a rewind whenever it has corrected these settings, as after a change of the
    primary.
    """
    clusters = primary, asking, _other = database.await_healthy()
    with far_away(database, LONG_ROUND_TRIP, asking):
        with frozen(asking.member, "patroni"):  # Patroni must not look between the change and the reload
            asking.query("ALTER SYSTEM SET recovery_min_apply_delay = '1ms'")
            asking.query("SELECT pg_reload_conf()")
            wait_until(lambda: asking.query("SHOW recovery_min_apply_delay") == "1ms", "the reload")
        hold_next_query(primary, asking)
    return clusters


def test_primary_freezes_while_it_is_asked_about_a_rewind(on_disks: LocalPostgreSQL) -> None:
    """Check that writes return if the primary freezes while the Patroni of a starting replica waits for its answer.

    The primary's kernel keeps the session alive, so the Patroni that has asked would never start its server.
    """
    old, asking, other = on_disks.await_healthy()
    with far_away(on_disks, LONG_ROUND_TRIP, asking):
        restart(asking.member)
        hold_next_query(old, asking)
    with frozen(old.member, *MEMBER_PROGRAMS):
        on_disks.await_writes(asking, other, timeout=RETURN_SECONDS)
    on_disks.check_rows()


def test_primary_is_lost_while_it_is_asked_about_a_rewind(on_disks: LocalPostgreSQL) -> None:
    """Check that the Patroni of a running replica gives up its query to a lost primary, and that writes return.

    Only that Patroni can point the replica's server at the next primary.
    """
    old, asking, other = hold_query_of_running_replica(on_disks)
    count_failures = asking.watch_log("Exception when working with leader")
    with cut_off(on_disks, old), frozen(old.member, "postgres"):
        deadline = time.monotonic() + RETURN_SECONDS
        wait_until(count_failures, "its Patroni gives the session up", timeout=RETURN_SECONDS)
        on_disks.await_writes(asking, other, timeout=deadline - time.monotonic())
    on_disks.check_rows()


def test_member_whose_patroni_is_stuck_can_be_elected(on_disks: LocalPostgreSQL) -> None:
    """Check that writes return if the only replica that can win has a stuck Patroni, which its guard restarts.

    The lease of the stuck Patroni runs out after the election, and then the other Patroni follows nobody.
    """
    old, asking, other = hold_query_of_running_replica(on_disks)
    is_restarting = asking.watch_log(STUCK)
    with ExitStack() as faults:
        with lagging(on_disks, old, other):
            faults.enter_context(frozen(old.member, *MEMBER_PROGRAMS))
            deadline = time.monotonic() + RETURN_SECONDS
        wait_until(is_restarting, "its guard restarts its Patroni", timeout=RETURN_SECONDS)
        on_disks.await_writes(asking, other, timeout=deadline - time.monotonic())
    on_disks.check_rows()


def test_only_replica_has_a_stuck_patroni(on_disks: LocalPostgreSQL) -> None:
    """Check that writes return if the only replica of the new primary has a stuck Patroni.

    Only that Patroni can point the replica at the new primary.
    """
    old, asking, other = hold_query_of_running_replica(on_disks)
    on_disks.await_writes()
    time.sleep(25)  # in which its lease runs out, so that it cannot take the leader key
    with frozen(old.member, *MEMBER_PROGRAMS):
        on_disks.await_writes(asking, other, timeout=RETURN_SECONDS)
    on_disks.check_rows()


def test_leader_key_is_vacant_while_patroni_is_stuck(on_disks: LocalPostgreSQL) -> None:
    """Check that writes return if the leader key has expired, and neither replica's Patroni takes it.

    One Patroni is stuck. The other replica returns as a standby that answers no queries, so its Patroni does not take
    the key.
    """
    clusters = old, asking, other = on_disks.await_healthy()
    begin_savepoints(old)
    make_checkpoints(clusters)
    with far_away(on_disks, LONG_ROUND_TRIP, asking):
        restart(asking.member)
        hold_next_query(old, asking)
    with frozen(old.member, *MEMBER_PROGRAMS):
        with stopped(other.member):
            wait_until(lambda: not other.read_leader_key(), "the leader key has expired")
        on_disks.await_writes(asking, other, timeout=RETURN_SECONDS)
    on_disks.check_rows()


def test_both_other_members_wait_for_a_rewind(on_disks: LocalPostgreSQL) -> None:
    database = on_disks
    first, *others = database.await_healthy()
    with ExitStack() as faults:
        checkpoints = hold_checkpoints(faults, others)
        with ExitStack() as away:
            with cut_off(database, first):
                second, last = database.await_winner(others)
                checkpoints[second].close()
                are_waiting = [each.watch_log(WAITING) for each in (first, second)]
                away.enter_context(cut([second.member], [last.member]))
                second.query("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, '', 'x')")
                away.enter_context(stopped(second.member))
            last.await_role("primary")
        wait_until(lambda: all(each() for each in are_waiting), "both wait for their rewinds", timeout=RETURN_SECONDS)
        faults.enter_context(hanging_disk(last.member))
        database.await_writes(first, second, timeout=RETURN_SECONDS)
    database.check_rows()


def test_restart_of_patroni_hits_the_start_of_a_rewind(on_disks: LocalPostgreSQL) -> None:
    """Check that a member keeps its data if its guard restarts Patroni just when a rewind begins.

    If a rewind fails although its source answers, Patroni gives the data up.
    """
    with ExitStack() as faults:
        old, new, third, checkpoint = fail_over(on_disks, faults)
        is_copied, is_restarting = old.watch_log("bootstrap from leader"), old.watch_log("guard: restarting Patroni")
        with holding_rewinds(old) as is_held:
            checkpoint.close()
            wait_until(is_held, "its rewind begins", timeout=RETURN_SECONDS)
            faults.enter_context(cut([third.member], [new.member]))
            wait_until(is_restarting, "the third member needs its vote", timeout=RETURN_SECONDS)
            wait_until(lambda: not is_held(), "its rewind has ended", timeout=RETURN_SECONDS)
        on_disks.await_writes(old, timeout=RETURN_SECONDS)
    on_disks.check_rows()
    assert not is_copied()


@contextmanager
def holding_rewinds(cluster: LocalCluster) -> Iterator[Callable[[], bool]]:
    """Let each rewind of this member that begins during the block wait for ever, before it does anything.

    Yields a function that returns whether a rewind waits.
    """
    path = cluster.member.volumes["programs"] / "guarded-pg_rewind"
    original = path.read_text()
    path.write_text(original.replace("\n", '\ncase "$*" in *-D*) exec tail -f /dev/null;; esac\n', 1))
    yield lambda: bool(cluster.member.network.list_processes("tail"))
    path.write_text(original)


def test_rewound_member_is_copied_if_the_primary_lacks_one_segment(database: LocalPostgreSQL) -> None:
    """Check that a member is copied again if its rewind leaves it without the first segment of the new timeline.

    The primary was itself copied just after that timeline began, so it only has the segments from the second on.
    """
    old, *others = clusters = database.await_healthy()
    with without_writers(database):
        make_checkpoints(clusters)
        with cut_off(database, old):
            old.query("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, '', 'abandoned')")
            old.query("CHECKPOINT")
            old.member.stop()
        (first,) = wait_for(lambda: [each for each in others if each.is_primary()])
        (copied,) = (each for each in others if each is not first)
        wait_until(copied.is_serving, "its stream from the new primary")
        count_streams = copied.watch_log("started streaming WAL")
        request_new_copy(copied)
        wait_until(lambda: count_streams() and copied.is_serving(), "its stream after the copy")
        copied.await_replay(first.query("SELECT pg_current_wal_flush_lsn()"))
        with stopped(first.member):
            set_leader_key(copied, copied)
        copied.await_role("primary")
    count_requests = old.watch_log("asking for a new copy")
    old.member.start()
    database.check_rows()
    assert count_requests() == 1
