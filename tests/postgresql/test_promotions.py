"""Check that only an election makes a primary, and that the winner is promoted with all the WAL it won with."""

import fcntl
import signal
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import (
    SEGMENT_BYTES,
    get_number,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import WARM
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    FILES,
    STREAM_PASSWORD,
    TEMPORARY,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.wal_files import format_lsn, get_segment
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import (
    make_guard_request,
)
from helpers.local_clients import begin_savepoints, make_checkpoints, make_wal_statement, start_query
from helpers.local_faults import (
    cut,
    cut_off,
    frozen,
    restart,
    restart_with_key,
    set_leader_key,
    slow_link,
    stopped,
    without_power,
    without_writers,
)
from helpers.local_postgresql import RETURN_SECONDS, LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until

COUNT_UNCONFIRMED = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'CREATE TABLE%'"


def test_primary_is_lost_while_the_replicas_fetch_its_first_segment(database: LocalPostgreSQL) -> None:
    """Check that no row is lost if the primary is lost while the replicas fetch the first segment of its timeline.

    The replicas fetch that segment from its first byte, so the new file hides rows that they have in the file of the
    older timeline.
    """
    clusters = database.await_healthy()
    old, *others = clusters
    segment = f"{old.await_role('primary').number + 1:08X}{16 * '?'}"
    make_checkpoints(clusters)
    old.query("SELECT pg_switch_wal()")
    old.query(make_wal_statement(3))
    database.await_writes()
    for each in others:
        each.await_replay(old.query("SELECT pg_current_wal_flush_lsn()"))
    with ExitStack() as lost:
        with slow_link(database, others[0]), slow_link(database, others[1]):
            restart_with_key(old, others, "primary")
            wait_until(lambda: all(each.list_wal(segment) for each in others), "the first bytes", pause=0.01)
            lost.enter_context(cut_off(database, old))
        database.await_writes(*others)
        (new,) = (each for each in others if each.query("SELECT pg_is_in_recovery()") == "f")
        database.check_rows(new)
    database.check_rows()


def tear_record(primary: LocalCluster, replicas: Sequence[LocalCluster], segments: int = 1) -> list[Path]:
    """Make the WAL of the replicas end with a segment, in the middle of a record that is so many segments long.

    To stop the replicas there, the file of the next segment is one that they may not write. Returns the paths of these
    files, which the caller deletes when the primary is gone.
    """
    primary.query("SELECT pg_switch_wal()")
    primary.query("SELECT pg_logical_emit_message(true, '', '')")  # waits until a replica has the new segment
    current = primary.query("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")
    number = get_number(current) + segments
    blocked = [each.list_wal("0*")[0].with_name(get_segment(int(current[:8], 16), number).name) for each in replicas]
    for path in blocked:
        path.unlink(missing_ok=True)
        path.touch(0o444)
    primary.query(f"SELECT pg_logical_emit_message(false, '', repeat('x', {segments * SEGMENT_BYTES}))")
    received = f"SELECT pg_last_wal_receive_lsn() = '{format_lsn(number * SEGMENT_BYTES)}'"
    wait_until(lambda: all(each.query(received) == "t" for each in replicas), "the end of the segment")
    return blocked


def drop_rest_of_record(primary: LocalCluster, blocked: Sequence[Path]) -> None:
    """Delete the files that ``tear_record`` has returned, and the rest of its record on the stopped primary.

    The primary is then as after a crash in which it had not synced that rest.
    """
    unsynced = [path for path in primary.list_wal(24 * "?") if path.name >= blocked[0].name]
    for path in (*blocked, *unsynced):
        path.unlink()


@pytest.mark.parametrize("segments", [1, 2], ids=["in the next segment", "after a whole segment"])
def test_primary_is_lost_in_the_middle_of_a_record(database: LocalPostgreSQL, segments: int) -> None:
    """Check that writes go on if the WAL of both replicas ends with a segment, in the middle of a record.

    The new timeline then begins in an earlier segment than the one that the other replica waits for.
    """
    old, *others = database.await_healthy()
    blocked = tear_record(old, others, segments)
    with stopped(old.member):
        for path in blocked:
            path.unlink()
        database.check_rows(*database.await_winner(others))
    database.check_rows()


def test_replica_with_a_torn_record_starts_slowly_after_the_election(database: LocalPostgreSQL) -> None:
    """Check that such a replica does not skip the first segment of the new timeline while its server still starts."""
    old, late, other = database.await_healthy()
    blocked = tear_record(old, [late, other])
    files = blocked[0].parents[1]
    with stopped(old.member):
        with frozen(late.member, "patroni", "guard"):  # after a clean shutdown, it needs all WAL up to that record
            late.run("pg_ctl", "stop", "--mode=fast", "-D", str(FILES))
            late.member.stop()
        drop_rest_of_record(old, blocked)
    new, _third = database.await_winner([old, other])
    new.query("SELECT pg_switch_wal()")
    count_panics = late.watch_log("PANIC")
    with opening_slowly(files / "pg_logical/replorigin_checkpoint"):
        late.member.start()
    database.check_rows()
    assert count_panics() == 0


def test_former_primary_wins_again_while_the_guard_of_a_replica_hangs(database: LocalPostgreSQL) -> None:
    """Check that a replica does not follow a new timeline with the password that it got for an earlier one.

    The replica has a torn record, so it would skip the first segment of that timeline, and still confirm its commits.
    """
    old, late, other = database.await_healthy()
    blocked = tear_record(old, [late, other])
    count_refusals, count_panics = late.watch_log("no password supplied"), late.watch_log("PANIC")
    with frozen(late.member, "guard", "patroni"):
        with frozen(other.member, "patroni"):  # so that it cannot take the leader key
            with stopped(old.member):
                drop_rest_of_record(old, blocked)
            number = old.await_role("primary").number
        old.query("SELECT pg_switch_wal()")
        database.await_writes(old)
        wait_until(lambda: count_refusals() or count_panics(), "its attempt to stream the new timeline")
        assert count_panics() == 0 and not late.list_wal(f"{number:08X}{16 * '?'}")
    database.await_healthy(RETURN_SECONDS)
    database.check_rows()


def test_replica_that_was_given_up_confirms_no_commit_with_its_old_wal(unstarted: LocalPostgreSQL) -> None:
    """Check that a replica's old password and abandoned WAL confirm nothing when its former primary is elected again.

    The replica is cut off while the third member goes on alone with less WAL, and the former primary is rewound.
    """
    database = unstarted
    database.start()
    old, ahead, last = clusters = database.await_healthy()
    with without_writers(database), ExitStack() as away:
        old.query("SELECT pg_switch_wal()")
        make_checkpoints(clusters)
        with cut([last.member], [old.member]):
            old.query(make_wal_statement(12))
            ahead.await_replay(old.query("SELECT pg_current_wal_flush_lsn()"))
            away.enter_context(cut_off(database, ahead))
            old.member.stop()
        last.run(*make_guard_request("POST", f"alone/{last.await_role('standby').number}/0"))
        last.await_role("primary")
        old.member.start()
        wait_until(lambda: old.is_serving() and not old.is_primary(), "the rewind", timeout=RETURN_SECONDS)
        old.await_replay(last.query("SELECT pg_current_wal_flush_lsn()"))
        with stopped(last.member):  # a crash, because a clean shutdown could begin a new segment
            set_leader_key(old, old)
        old.await_role("primary")
        last.member.stop()
        count_timelines = ahead.watch_log("fetching timeline history file")
        with frozen(ahead.member, "guard", "patroni"):
            start_query(old, "CREATE TABLE unconfirmed ()")
            wait_until(lambda: old.query(COUNT_UNCONFIRMED) == "1")
            away.close()
            wait_until(count_timelines, "its connection with the old password")
            wait_until(lambda: not ahead.run("find", str(TEMPORARY), "-name", STREAM_PASSWORD.name))
            time.sleep(2)
            assert old.query(COUNT_UNCONFIRMED) == "1"
    last.member.start()
    database.check_rows()


@contextmanager
def opening_slowly(path: Path) -> Iterator[None]:
    """Hold up the first process that opens this file for 1.5 seconds, as a slow disk would, at the end of the block."""
    handler = signal.signal(signal.SIGIO, lambda *_arguments: None)  # the kernel announces the other process with this
    with path.open("rb") as file:
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        yield
        wait_until(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK, "a process that opens the file")
        time.sleep(1.5)
    signal.signal(signal.SIGIO, handler)


def test_last_commits_are_only_in_a_replica_that_answers_no_queries(database: LocalPostgreSQL) -> None:
    """Check that the vote of a replica that answers no queries protects the commits that only this replica has.

    A replica that restarts during a long transaction answers no queries, but still confirms commits.
    """
    clusters = database.await_healthy()
    old, warm, behind = clusters
    database.move_etcd_leader(old)
    begin_savepoints(old)
    make_checkpoints(clusters)
    restart(warm.member)
    warm.await_role(WARM)
    count_votes = warm.watch_log(f"voting for {behind.member.name}")
    with ExitStack() as lost:
        with cut([behind.member], [old.member]):
            database.await_writes(old)
            # Without etcd the warm replica cannot take the leader key, so the other one is the first candidate.
            with cut([warm.member], database.etcd.pods):
                lost.enter_context(cut_off(database, old))
                wait_until(lambda: database.etcd.can_read(behind.etcd), "a new leader of etcd")
                set_leader_key(behind, behind)
                wait_until(count_votes, "its vote")
        database.await_writes(warm, behind, timeout=RETURN_SECONDS)
    database.check_rows()


@pytest.mark.quick
def test_patroni_cannot_promote(database: LocalPostgreSQL) -> None:
    """Check that Patroni cannot promote a replica, even if its hook ``pre_promote`` reports success.

    The hook reports success without an election, as a guard with an old observation could.
    """
    _primary, replica, _other = database.await_healthy()
    curl = replica.member.volumes["programs"] / "curl"
    count_attempts = replica.watch_log("pre_promote script")
    with ExitStack() as stack:
        stack.enter_context(frozen(replica.member, "guard"))
        curl.write_text("#!/bin/sh\n")
        stack.callback(curl.unlink)
        curl.chmod(0o755)
        set_leader_key(replica, replica)
        wait_until(lambda: count_attempts() > 1 or replica.query("SELECT pg_is_in_recovery()") == "f")
        assert replica.query("SELECT pg_is_in_recovery()") == "t"
    database.await_writes()
    database.check_rows()


@pytest.mark.quick
def test_all_lose_power_just_after_a_promotion(on_disks: LocalPostgreSQL) -> None:
    database = on_disks
    old, *others = database.await_healthy()
    unsynced = old.member.find_volume("data") / "unsynced"
    promotions = [each.watch_log("selected new timeline") for each in others]
    with cut_off(database, old):
        wait_until(lambda: any(count() for count in promotions), pause=0.01)
        unsynced.write_text("this must get lost")
        with without_power(*(each.member for each in database.clusters)):
            assert not unsynced.exists() or not unsynced.read_text()
        database.await_writes(*others)
    database.check_rows()
