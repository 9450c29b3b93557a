"""Check faults after which another member must become the primary.

The programs run as plain processes.
"""

import base64
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import ETCD_PORT
from helpers.last_member import go_on_alone, read_offer
from helpers.local_faults import (
    MEMBER_PROGRAMS,
    cut_off,
    dropped,
    frozen,
    frozen_child,
    kill,
    lagging,
    list_other_pods,
    replace_etcd,
    restart,
    set_leader_key,
    slow_link,
    stopped,
    wipe_disk,
)
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import LIST_KEYS, find_missing_rows


@pytest.mark.parametrize("has_etcd_leader", [False, True])
def test_cluster_of_the_primary_is_cut_off(database: LocalPostgreSQL, has_etcd_leader: bool) -> None:
    old, *others = database.await_healthy()
    database.move_etcd_leader(old if has_etcd_leader else others[0])
    with cut_off(database, old):
        database.await_writes(*others)
    database.check_rows()


@pytest.mark.parametrize("fault", ["nothing leaves it", "nothing reaches it", "all is frozen", "PostgreSQL is frozen"])
def test_primary_is_lost_in_another_way(database: LocalPostgreSQL, fault: str) -> None:
    old, *others = database.await_healthy()
    faults = {
        "nothing leaves it": dropped(old.pods, list_other_pods(database, old)),
        "nothing reaches it": dropped(list_other_pods(database, old), old.pods),
        "all is frozen": frozen(old.member, *MEMBER_PROGRAMS),
        "PostgreSQL is frozen": frozen(old.member, "postgres"),
    }
    with faults[fault]:
        database.await_writes(*others)
    database.check_rows()


@pytest.mark.parametrize("is_lost_later", [False, True])
def test_replicas_cannot_stream_from_a_living_primary(database: LocalPostgreSQL, is_lost_later: bool) -> None:
    old, *others = database.await_healthy()
    with dropped([each.member for each in others], [old.member], PORT), ExitStack() as later:
        wait_until(lambda: old.query("SELECT count(*) FROM pg_stat_replication") == "0", "the streams end")
        if is_lost_later:
            later.enter_context(cut_off(database, old))
        database.await_writes(*others)
    database.check_rows()


def test_pod_of_the_primary_restarts(database: LocalPostgreSQL) -> None:
    restart(database.await_healthy()[0].member)
    database.await_writes()
    database.check_rows()


def test_replica_that_lags_gets_the_leader_key(database: LocalPostgreSQL) -> None:
    old, behind, _latest = database.await_healthy()
    count_passes = behind.watch_log("passed the leader key")
    with lagging(database, old, behind):
        set_leader_key(behind, behind)
        wait_until(count_passes, "it gives way")
    database.await_writes()
    database.check_rows()


def test_primary_returns_and_meets_only_the_replica_that_lags(database: LocalPostgreSQL) -> None:
    old, behind, latest = database.await_healthy()
    with ExitStack() as lost:
        with lagging(database, old, behind):
            lost.enter_context(cut_off(database, latest))
            restart(old.member)
        database.await_writes(old, behind)
    database.check_rows()


def test_replica_restarts_with_wal_that_it_has_not_replayed(database: LocalPostgreSQL) -> None:
    """Check that no row is lost if the last commits are only in WAL that one replica has not replayed.

    The position of that replica does not show these commits. Its replay hangs, and seems to wait for WAL.
    """
    old, behind, latest = database.await_healthy()
    with ExitStack() as lost:
        with dropped([behind.member], [old.member], PORT):
            lost.enter_context(frozen_child(latest.member, "startup"))
            old.query("CREATE TABLE bulk AS SELECT generate_series(1, 1000000); DROP TABLE bulk")
            database.await_writes(old)
            assert find_missing_rows(database.read_rows(last=30), latest.query(LIST_KEYS))
            lost.enter_context(cut_off(database, old))
        database.check_no_writes(8)
        restart(latest.member)
        database.await_writes(behind, latest)
    database.check_rows()


def test_long_query_on_a_replica_does_not_hold_up_its_vote(database: LocalPostgreSQL) -> None:
    old, *others = database.await_healthy()
    old.query("CREATE TABLE IF NOT EXISTS locked ()")
    database.check_rows()
    endings = [each.watch_log("ending the transactions that hold up the replay") for each in others]
    for each in others:
        each.run("sh", "-c", "psql -c 'BEGIN; TABLE locked; SELECT pg_sleep(100)' >/dev/null 2>&1 &")
    wait_until(lambda: all("PgSleep" in each.query("SELECT wait_event FROM pg_stat_activity") for each in others))
    old.query("DROP TABLE locked")
    with cut_off(database, old):
        database.await_writes(*others)
    assert any(count() for count in endings)
    database.check_rows()


def test_new_volume_and_a_replica_that_lags_elect_nobody(database: LocalPostgreSQL) -> None:
    old, behind, wiped = database.await_healthy()
    with ExitStack() as down:
        with lagging(database, old, behind):
            down.enter_context(stopped(old.member))
            wipe_disk(wiped.member)
        wait_until(lambda: behind.read_leader_key() == behind.member.name, "it stands")
        database.check_no_writes(5)
        assert behind.await_role("standby", "primary").role == "standby"
    database.await_writes()
    database.check_rows()


def test_guards_are_killed_during_an_election(database: LocalPostgreSQL) -> None:
    old, *others = database.await_healthy()
    votes = [each.watch_log("guard: voting for") for each in others]
    with cut_off(database, old):
        wait_until(lambda: any(count() for count in votes), pause=0.01)
        for each in others:
            kill(each.member, "guard")
        database.await_writes(*others)
    database.check_rows()


def test_member_restarts_during_its_copy(database: LocalPostgreSQL) -> None:
    copied = database.await_healthy()[1]
    with slow_link(database, copied):
        wipe_disk(copied.member)
        wait_until(lambda: [*copied.member.find_volume("data").glob("pgroot/*/base/*/*")], "the first files")
        restart(copied.member)
    database.check_rows()


@contextmanager
def rewind_slowly(database: LocalPostgreSQL, primary: LocalCluster) -> Iterator[ExitStack]:
    """Let another member replace the primary, and begin the block while the former primary is being rewound.

    The former primary returns with a slow connection. Yields a stack whose closing makes that connection fast again.
    """

    def is_rewinding() -> bool:
        """Return whether one process of ``pg_rewind`` runs for a whole second.

        Patroni also runs the program for a moment, to see whether it exists.
        """
        earlier = primary.member.network.list_processes("pg_rewind")
        time.sleep(1)
        return bool(earlier & primary.member.network.list_processes("pg_rewind"))

    with ExitStack() as slow:
        with cut_off(database, primary):
            database.await_writes(*(each for each in database.clusters if each is not primary))
            slow.enter_context(slow_link(database, primary))
        wait_until(is_rewinding, "the rewind")
        yield slow


def test_member_restarts_during_its_rewind(database: LocalPostgreSQL) -> None:
    """Check that a member counts as empty after a restart during its rewind, also if no other member can vote.

    Its data has pages of two timelines, so it must not vote with that data.
    """
    old, *others = database.await_healthy()
    with rewind_slowly(database, old) as slow:
        old.member.stop()
        with stopped(*(each.member for each in others)):
            old.member.start()
            assert old.await_role("empty", "standby").role == "empty"
            slow.close()
    database.await_writes()
    database.check_rows()


def test_replica_lags_through_two_failovers(database: LocalPostgreSQL) -> None:
    """Check that a replica that lags follows the third timeline, although it has heard of the second timeline.

    The second timeline is not in the history of the third.
    """
    first, behind, second = database.await_healthy()
    with ExitStack() as second_is_away:
        with lagging(database, first, behind):
            with cut_off(database, first):
                history = f"pgroot/data/pg_wal/{second.await_role('primary').number:08X}.history"
                wait_until((behind.member.find_volume("data") / history).exists, "it has heard of it")
                second_is_away.enter_context(cut_off(database, second))
            restart(first.member)
            first.await_role("standby", "primary")  # it can win its election before it is asked
        database.await_writes(first, behind)
    database.check_rows()


def test_source_of_a_rewind_is_lost_for_long(database: LocalPostgreSQL) -> None:
    """Check that a rewind gives up by itself when its source is out of reach, and that the member then recovers.

    The source has forgotten the connection when it is back.
    """
    old = database.await_healthy()[0]
    with rewind_slowly(database, old), cut_off(database, old):
        wait_until(lambda: not old.member.network.list_processes("pg_rewind"), "its end", timeout=90)
    database.check_rows()


@contextmanager
def lose_source_of_a_rewind(database: LocalPostgreSQL) -> Iterator[tuple[LocalCluster, LocalCluster]]:
    """Stop the new primary in the middle of a rewind, until the block ends.

    Checks that nothing is committed for 20 seconds. Then yields the cluster of the former primary, which has no usable
    data, and the cluster of the only running member that has data.
    """
    old, *others = database.await_healthy()
    copied_early = old.member.find_volume("data") / "pgroot/files/base/1/pg_filenode.map"
    written = copied_early.stat().st_mtime
    with rewind_slowly(database, old) as slow:
        new, last = database.await_winner(others)
        wait_until(lambda: copied_early.stat().st_mtime != written, "the rewind changes files")
        with stopped(new.member):
            slow.close()
            wait_until(lambda: not old.member.network.list_processes("pg_rewind"), "its end", timeout=90)
            database.check_no_writes(20)
            assert (old.await_role("empty", "standby").role, last.await_role("standby").role) == ("empty", "standby")
            yield old, last


def test_new_primary_is_lost_during_a_rewind_and_returns(database: LocalPostgreSQL) -> None:
    with lose_source_of_a_rewind(database):
        pass
    database.await_writes()
    database.check_rows()


def test_new_primary_is_lost_during_a_rewind_and_given_up(unstarted: LocalPostgreSQL) -> None:
    """Check that the last member can go on alone without losing a row, if the source of a rewind is lost.

    The member that was being rewound has confirmed nothing, so the last member has all commits.
    """
    unstarted.start()
    with lose_source_of_a_rewind(unstarted) as (old, last):
        go_on_alone(unstarted, read_offer(unstarted))
        unstarted.await_writes(old, last)
        unstarted.check_rows(last, old)
    unstarted.check_rows()


def test_tokens_of_an_earlier_etcd(unstarted: LocalPostgreSQL) -> None:
    """Check that a failover works after the coordinator was replaced, while the members have tokens of the old one.

    A restored etcd does not refuse such a token. It waits until it has as many entries in its log as the earlier etcd
    had.
    """
    database, etcd = unstarted, unstarted.etcd.pods
    password = base64.b64decode(database.secret["data"]["etcd"]).decode()

    def enable_authentication() -> None:
        for name, secret in (("root", "of-root"), (database.setup.scope, password)):
            etcd[0].etcdctl("user", "add", f"{name}:{secret}")
            etcd[0].etcdctl("user", "grant-role", name, "root")
        etcd[0].etcdctl("auth", "enable")

    with ThreadPoolExecutor(4) as pool:
        assert len([*pool.map(lambda _number: etcd[0].etcdctl("put", "x", "y"), range(200))]) == 200
    enable_authentication()
    database.start()
    with dropped([each.member for each in database.clusters], etcd, ETCD_PORT):
        replace_etcd(database.etcd)
        enable_authentication()
    wait_until(lambda: all((report := database.read_report(each)) and report.settings for each in database.clusters))
    old, *others = database.await_healthy()
    with cut_off(database, old):
        database.await_writes(*others)
    database.check_rows()
