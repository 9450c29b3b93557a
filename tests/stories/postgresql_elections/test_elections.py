"""Check that two members with whole data always get a primary, and a replica that can stream from it."""

from collections.abc import Mapping
from contextlib import ExitStack
from functools import partial

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import parse_forks
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import WARM
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    DEFAULT_FAILOVER_SECONDS,
    FAILOVER_SECONDS,
    FILES,
    GUARD_PORT,
    PORT,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import send
from helpers.local_clients import begin_savepoints, end_savepoints, make_checkpoints, make_wal_statement, start_query
from helpers.local_faults import (
    cut,
    cut_off,
    cut_off_primary,
    dropped,
    find_children,
    frozen,
    frozen_child,
    full_disk,
    hanging_disk,
    kill,
    kill_child,
    lagging,
    request_switchover,
    restart,
    restart_with_key,
    set_leader_key,
    slow_link,
    stopped,
    without_power,
)
from helpers.local_postgresql import RETURN_SECONDS, LocalCluster, LocalPostgreSQL
from helpers.waiting import poll, wait_until
from helpers.written_rows import NAMESPACE


def read_role(database: LocalPostgreSQL, cluster: LocalCluster) -> str:
    """Return the role that status shows for this member, or "" if the member does not respond."""
    return "".join(each["role"] for each in database.read_samples(cluster))


def is_locked(cluster: LocalCluster) -> bool:
    """Return whether a login to this member fails, or takes more than three seconds."""
    return "locked" in cluster.run("sh", "-c", "timeout 3 psql -c '' || echo locked")


def configure(database: LocalPostgreSQL, cluster: LocalCluster, settings: Mapping[str, object]) -> None:
    """Change Patroni's dynamic configuration through this member."""
    send(database.clients[cluster.context], NAMESPACE, cluster.member.name, "PATCH config", settings)


def recycle_wal(primary: LocalCluster, replica: LocalCluster) -> None:
    """Write so much WAL that neither the primary nor this replica has the present segment any more."""
    for _segment in range(20):
        primary.query(f"{make_wal_statement(1)}; SELECT pg_switch_wal()")
    make_checkpoints([primary, replica])


def test_voter_restarts_while_it_fetches_the_first_segment(database: LocalPostgreSQL) -> None:
    clusters = database.await_healthy()
    old, voter, winner = clusters
    segment = f"{old.await_role('primary').number + 1:08X}{16 * '?'}"
    make_checkpoints(clusters)
    old.query("SELECT pg_switch_wal()")
    old.query(make_wal_statement(8))
    voter.await_replay(old.query("SELECT pg_current_wal_flush_lsn()"))
    with ExitStack() as lost:
        with slow_link(database, voter):
            with frozen(voter.member, "patroni"):
                lost.enter_context(cut_off(database, old))
                winner.await_role("primary")
            wait_until(lambda: voter.list_wal(segment), "the first bytes", pause=0.01)
            restart(voter.member)
        database.await_writes(voter, winner, timeout=RETURN_SECONDS)
    database.check_rows()


def test_winner_restarts_before_its_voter_has_followed(database: LocalPostgreSQL) -> None:
    """Check that a voter needs no new copy of the data if the winner is elected twice before the voter follows.

    Two timelines begin in one segment, and the voter needs the end of the timeline before them.
    """
    old, behind, winner = database.await_healthy()
    count_copies = behind.watch_log("asking for a new copy")
    old.query("SELECT pg_switch_wal()")
    with ExitStack() as lost:
        with dropped([behind.member], [old.member, winner.member], PORT):
            database.await_writes(old)
            lost.enter_context(cut_off(database, old))
            first = winner.await_role("primary").number
            restart_with_key(winner, [behind], "primary")
            assert winner.await_role("primary").number > first
        database.await_writes(behind, winner, timeout=RETURN_SECONDS)
    assert count_copies() == 0
    database.check_rows()


def test_winner_has_heard_of_a_timeline_that_it_has_not_reached(database: LocalPostgreSQL) -> None:
    """Check that the history of a winner is in order, although it has the history file of an unreached timeline.

    PostgreSQL itself would write a history in which that timeline ends before it begins.
    """
    old, *others = database.await_healthy()
    history = f"{old.await_role('primary').number + 1:08X}.history"
    with ExitStack() as lost:
        with slow_link(database, others[0]), slow_link(database, others[1], "1mbit"):
            old.query(f"SET synchronous_commit = local; {make_wal_statement(40)}")
            restart_with_key(old, others, "primary")
            wait_until(lambda: all(each.list_wal(history) for each in others), "both have heard of it")
            lost.enter_context(cut_off(database, old))
        database.await_writes(*others, timeout=RETURN_SECONDS)
    ends = [fork.lsn for fork in parse_forks(others[0].list_wal("*.history")[-1].read_text())]
    assert ends == sorted(ends)
    database.check_rows()


def test_replica_restarts_during_a_long_transaction(database: LocalPostgreSQL) -> None:
    clusters = database.await_healthy()
    old, warm, other = clusters
    begin_savepoints(old)
    make_checkpoints(clusters)
    restart(warm.member)
    wait_until(lambda: old.query("SELECT count(*) FROM pg_stat_replication") == "2" and warm.read_guard(), "it streams")
    said = poll(lambda: read_role(database, warm), lambda role: "long transaction" in role, timeout=20)
    with cut_off(database, old):
        database.await_writes(warm, other, timeout=RETURN_SECONDS)
    assert "answers no queries until a long transaction" in said
    database.check_rows()


@pytest.mark.parametrize("does_primary_return", [True, False])
def test_all_lose_power_during_a_long_transaction(on_disks: LocalPostgreSQL, does_primary_return: bool) -> None:
    """Check that writes return after all members have lost power, although no member then answers queries.

    A primary that returns late has WAL of its own, and must be rewound.
    """
    database = on_disks
    clusters = database.await_healthy()
    old, *others = clusters
    begin_savepoints(old)
    make_checkpoints(clusters)
    with ExitStack() as away:
        if not does_primary_return:
            allow_demotion = away.enter_context(cut_off_primary(database, old))
            old.query("SET synchronous_commit = local; CREATE TABLE only_here ()")
            allow_demotion()
        with without_power(*(each.member for each in clusters)):
            pass
        database.await_writes(*others, timeout=RETURN_SECONDS)
    database.check_rows()


def test_replicas_have_replayed_a_lock_on_the_roles(database: LocalPostgreSQL) -> None:
    """Check that the replicas elect a primary although they have replayed an exclusive lock on ``pg_authid``.

    ``VACUUM FULL`` takes such a lock. Nobody can log in to the replicas while its transaction has not ended.
    """
    old, *others = database.await_healthy()
    start_query(old, "BEGIN; LOCK pg_authid; SELECT pg_sleep(600)")
    for each in others:
        wait_until(partial(is_locked, each), "the lock")
        kill(each.member, "guard")  # so that the guard has no open session either
    with stopped(old.member):
        database.await_writes(*others, timeout=RETURN_SECONDS)
    database.check_rows()


def test_holder_of_the_key_hears_nobody(database: LocalPostgreSQL) -> None:
    """Check that the other members elect a primary if the member with the leader key cannot reach their guards.

    The other guards still hear that member, as with a wrong NetworkPolicy for its egress. That does no harm until its
    container restarts.
    """
    old, *others = database.await_healthy()
    with dropped([old.member], [each.member for each in others], GUARD_PORT):
        restart_with_key(old, others, "standby")
        database.await_writes(*others, timeout=RETURN_SECONDS)
    database.check_rows()


def test_key_is_vacant_while_a_former_primary_cannot_stop(on_disks: LocalPostgreSQL) -> None:
    """Check that writes return if nobody has the leader key, and a former primary cannot stop as its disk hangs.

    No Patroni takes the key while the former primary answers.
    """
    database = on_disks
    old, *others = database.await_healthy()
    with hanging_disk(old.member):
        new, third = database.await_winner(others)
        with stopped(new.member):
            set_leader_key(third, None)
        database.await_writes(*others, timeout=RETURN_SECONDS)
    database.check_rows()


def test_crash_recovery_of_the_primary_takes_long(database: LocalPostgreSQL) -> None:
    old, *others = database.await_healthy()
    takeovers = [each.watch_log("took the leader key") for each in others]
    pipe = str(FILES / "pg_logical/replorigin_checkpoint")  # a recovery reads this file first
    old.run("sh", "-c", 'psql -c CHECKPOINT && rm "$0" && mkfifo "$0"', pipe)
    kill_child(old.member, "10.99.0.")
    wait_until(lambda: find_children(old.member, "startup"), "its recovery")
    database.await_writes(*others, timeout=RETURN_SECONDS)
    old.run("rm", "-f", pipe)
    restart(old.member)
    # Patroni itself would never give the key up.
    assert any(count() for count in takeovers)
    database.check_rows()


def test_won_election_ends_with_the_run_of_the_server(unstarted: LocalPostgreSQL) -> None:
    """Check that a winner whose disk has no room for its first segment does not begin that timeline later.

    The winner must not use its old election when it has room again.
    """
    database = unstarted
    database.start()
    old, *others = database.await_healthy()
    with full_disk(old.member, room=2**21):
        with frozen(others[0].member, "patroni"), frozen(others[1].member, "patroni"):
            restart(old.member)
            wait_until(lambda: "guard: elected for" in old.read_log(), "its election")
        database.await_writes(*others, timeout=RETURN_SECONDS)
    database.check_rows()
    assert not old.list_wal(f"{2:08X}{16 * '?'}") and "archive recovery complete" not in old.read_log()


def test_voter_lacks_wal_that_nobody_has(database: LocalPostgreSQL) -> None:
    """Check that writes return although the voter was away for so long that nobody has the WAL that it needs.

    Nothing is committed until the voter has a new copy of the data.
    """
    old, away, winner = database.await_healthy()
    with ExitStack() as lost:
        with stopped(away.member):
            recycle_wal(old, winner)
            lost.enter_context(cut_off(database, old))
        database.await_writes(away, winner, timeout=RETURN_SECONDS)
    database.check_rows()


def test_key_stays_with_the_member_that_has_more_wal(database: LocalPostgreSQL) -> None:
    """Check that a member that has passed the leader key on does not take it back at once.

    The Patroni of the member that gets the key is late.
    """
    old, behind, latest = database.await_healthy()
    count_passes = behind.watch_log("passed the leader key")
    with ExitStack() as lost:
        with frozen(latest.member, "patroni"):
            with dropped([old.member], [behind.member]):
                database.await_writes(old)
                lost.enter_context(cut_off(database, old))
            wait_until(count_passes, timeout=RETURN_SECONDS)
            assert not poll(lambda: count_passes() > 1, timeout=5)
        database.await_writes(behind, latest, timeout=RETURN_SECONDS)
    database.check_rows()


def test_member_with_more_wal_has_lost_its_lease(database: LocalPostgreSQL) -> None:
    """Check that the member that lags waits for the member with more WAL, although that cannot get the leader key.

    The Patroni of the member with more WAL does not reach etcd.
    """
    old, behind, latest = database.await_healthy()
    entry = f"{latest.prefix}members/{latest.member.name}"
    count_candidacies = behind.watch_log(f"voting for {behind.member.name}")
    with ExitStack() as lost:
        with cut([latest.member], database.etcd.pods):
            wait_until(lambda: not behind.etcd.etcdctl("get", entry).strip(), "the end of its lease")
            with dropped([old.member], [behind.member]):
                database.await_writes(old)
                lost.enter_context(cut_off(database, old))
            wait_until(count_candidacies, "the member that lags stands", timeout=RETURN_SECONDS)
            database.check_no_writes(5)
        assert database.await_winner([behind, latest])[0] is latest
    database.check_rows()


@pytest.mark.parametrize("has_etcd", [True, False], ids=["with etcd", "without etcd"])
def test_data_is_not_replaced_while_patroni_is_paused(database: LocalPostgreSQL, has_etcd: bool) -> None:
    primary, away, other = database.await_healthy()
    count_copies, count_refusals = away.watch_log("asking for a new copy"), away.watch_log("has already been removed")
    with ExitStack() as stack:
        with cut([away.member], [primary.member]):
            wait_until(lambda: primary.query("SELECT count(*) FROM pg_stat_replication") == "1", "its stream has ended")
            recycle_wal(primary, other)
            if not has_etcd:
                stack.enter_context(cut([away.member], database.etcd.pods))
            configure(database, primary, {"pause": True})
            stack.callback(configure, database, primary, {"pause": False})
        wait_until(count_refusals, "it asks in vain")
        assert not poll(count_copies, timeout=20)
    database.check_rows()


def test_replicas_that_answer_no_queries_take_turns_with_their_copies(database: LocalPostgreSQL) -> None:
    """Check that the replica that lags gets a new copy of the data first, if both replicas need one.

    The other replica has the second copy of the last commits. It must keep its data, although the replica that lags is
    late in asking.
    """
    primary, *replicas = database.await_healthy()
    latest, behind = sorted(replicas, key=lambda each: each.member.name)  # with equal positions, latest would go first
    begin_savepoints(primary)
    make_checkpoints([primary, *replicas])
    count_copies, count_refusals = latest.watch_log("asking for a new copy"), latest.watch_log("already been removed")
    with ExitStack() as settings, ExitStack() as away, ExitStack() as late:
        configure(database, primary, {FAILOVER_SECONDS: 300})  # or the replicas would replace this useless primary
        settings.callback(configure, database, primary, {FAILOVER_SECONDS: DEFAULT_FAILOVER_SECONDS})
        with stopped(behind.member):
            database.await_writes(primary)
            away.enter_context(stopped(latest.member))
            for _segment in range(24):
                primary.query(f"SET synchronous_commit = local; {make_wal_statement(1)}; SELECT pg_switch_wal()")
            primary.query("CHECKPOINT; CHECKPOINT")
        behind.await_role(WARM)
        late.enter_context(cut([behind.member], database.etcd.pods))  # without etcd, its guard asks for no copy
        away.close()
        latest.await_role(WARM)
        wait_until(count_refusals, "it asks for WAL in vain")
        assert not poll(count_copies, timeout=35)
        is_copied = behind.watch_log("asking for a new copy")
        late.close()
        wait_until(lambda: is_copied() or count_copies(), "one of them asks for a copy")
        assert is_copied()
        database.await_writes()
    end_savepoints(primary)
    database.check_rows()


def test_old_segment_files_do_not_prevent_a_new_copy(database: LocalPostgreSQL) -> None:
    """Check that a replica asks for a new copy of the data, although the primary has stray files of its segment.

    Such a file can stay behind if the guard restores a partial segment while a checkpoint removes the old WAL.
    """
    other, primary, away = database.await_healthy()
    request_switchover(other, primary)
    timeline = primary.await_role("primary").number
    segment = primary.query("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")[8:]
    database.await_healthy()
    count_copies = away.watch_log("asking for a new copy")
    with cut([away.member], [primary.member]):
        wait_until(lambda: primary.query("SELECT count(*) FROM pg_stat_replication") == "1", "its stream has ended")
        recycle_wal(primary, other)
        primary.run("touch", *(str(FILES / "pg_wal" / f"{each:08X}{segment}") for each in (timeline - 1, timeline)))
    wait_until(count_copies, "it asks for a new copy", timeout=RETURN_SECONDS)
    database.check_rows()


def test_logical_message_cannot_forge_a_position(database: LocalPostgreSQL) -> None:
    """Check that a replica that lags does not win through a logical message that looks like a later WAL record.

    Each user can put such lines into the output of ``pg_waldump``. The replica that lags has such a message last.
    """
    old, behind, latest = database.await_healthy()
    line = "rmgr: XLOG len (rec/tot): 24/ 24, tx: 0, lsn: FF/28, desc: SWITCH error in WAL record at FF/28"
    with ExitStack() as lost:
        with frozen_child(behind.member, "startup"):
            old.query(f"SELECT pg_logical_emit_message(true, E'\\n{line}\\n', '')")
            with lagging(database, old, behind), frozen(latest.member, "patroni"):
                count_passes = behind.watch_log("passed the leader key")
                lost.enter_context(cut_off(database, old))
                wait_until(count_passes, "it gives way")
        database.await_writes(behind, latest)
    database.check_rows()
