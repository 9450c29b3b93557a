"""Check that nobody throws away the work of a member that has much WAL to replay.

Such a member is slow, and not broken.
"""

import time
from contextlib import ExitStack
from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import PORT
from helpers.local_clients import begin_savepoints, make_checkpoints, make_wal_statement
from helpers.local_faults import cut_off, dropped, restart, slow_link, slow_replay, stopped, wipe_disk
from helpers.local_postgresql import RETURN_SECONDS, LocalPostgreSQL
from helpers.waiting import wait_until

# These statements write about 100 MB of small WAL records, which take longest to replay and to read.
ROWS = "SET synchronous_commit = local; CREATE TABLE bulk AS SELECT generate_series(1, 1500000); DROP TABLE bulk"


def test_winner_replays_for_longer_than_patroni_waits(database: LocalPostgreSQL) -> None:
    clusters = database.await_healthy()
    old, behind, winner = clusters
    begin_savepoints(old)  # so that the winner answers no queries during its replay
    make_checkpoints(clusters)
    with ExitStack() as lost:
        with dropped([behind.member], [old.member], PORT):
            old.query(ROWS)
            database.await_writes(old)
            lost.enter_context(stopped(old.member))
        with slow_replay(winner.member):
            restart(winner.member)
            winner.await_role("promoting", "primary")
            count_starts = winner.watch_log("entering standby mode")
            time.sleep(75)
        database.await_writes(behind, winner)
        assert count_starts() == 0
    database.check_rows()


def test_two_members_that_replay_do_not_depose_each_other(database: LocalPostgreSQL) -> None:
    clusters = database.await_healthy()
    old, behind, latest = clusters
    begin_savepoints(old)
    make_checkpoints(clusters)
    with ExitStack() as away:
        with dropped([behind.member], [old.member], PORT):
            old.query(ROWS)
            database.await_writes(old)
            away.enter_context(stopped(behind.member, latest.member))
        restart(old.member)
        old.await_role("standby", "warm standby")  # it has recovered from its crash, and could vote
        away.enter_context(stopped(old.member))
        slow = ExitStack()
        slow.enter_context(slow_replay(old.member, latest.member))
    with slow:
        time.sleep(45)
        assert sum(each.read_log().count("another election has begun") for each in clusters) <= 1
    database.await_writes()
    database.check_rows()


def test_second_vote_does_not_read_the_backlog_again(unstarted: LocalPostgreSQL) -> None:
    """Check that an election succeeds although the first reading of the WAL takes longer than a candidate waits.

    Both replicas answer no queries, so their guards read their positions from the WAL files.
    """
    database = unstarted
    database.start()
    clusters = database.await_healthy()
    old, *others = clusters
    begin_savepoints(old)
    make_checkpoints(clusters)
    for each in others:
        restart(each.member)
        slow = each.member.volumes["programs"] / "pg_waldump"
        slow.write_text(Path(__file__).with_name("slow_dump.sh").read_text())
        slow.chmod(0o755)
    database.await_writes()
    old.query(make_wal_statement(40))
    with cut_off(database, old):
        database.await_writes(*others, timeout=RETURN_SECONDS)
    database.check_rows()


def test_new_copy_that_replays_slowly_is_kept(unstarted: LocalPostgreSQL) -> None:
    """Check that a guard does not ask for another copy of the data while its member slowly replays the first one.

    The member has the WAL that was written while the data was copied. The primary no longer has the beginning of that
    WAL.
    """
    database = unstarted
    database.start()
    primary, copied, _other = database.await_healthy()
    with slow_replay(copied.member):
        with slow_link(database, copied, "40mbit"):
            wipe_disk(copied.member)
            wait_until(lambda: copied.list_wal("0*"), "the beginning of its copy")
            primary.query(ROWS)
        copied.await_role("starting")
        for _segment in range(20):
            primary.query(f"{make_wal_statement(1)}; SELECT pg_switch_wal()")
        primary.query("CHECKPOINT")
        time.sleep(15)
        assert copied.await_role("starting", "empty").role == "starting"
        assert "asking for a new copy" not in copied.read_log()
    database.check_rows()
