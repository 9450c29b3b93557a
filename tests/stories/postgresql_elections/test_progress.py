"""Check that a primary is replaced if its own disk hangs, and keeps its sessions if it only waits or is busy.

A member counts as healthy as long as it makes progress.
"""

import subprocess
import time
from contextlib import ExitStack

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import change
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import SetupRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import find_alarms
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec
from helpers.false_clocks import install_clock, set_clock
from helpers.local_clients import (
    JAVA_DRIVER,
    check_cancelled_commits,
    keeping_sessions,
    make_wal_statement,
    read_metrics,
    start_query,
)
from helpers.local_faults import cut, frozen, frozen_child, hanging_disk, restart, slow_link, without_writers
from helpers.local_postgresql import LocalPostgreSQL
from helpers.waiting import TIMEOUT, poll, wait_for, wait_until
from lab import system

PROMISED_SECONDS = 20  # in which a primary with a disk that hangs is replaced


def read_alarms(database: LocalPostgreSQL) -> str:
    """Return the alarms that status reads in the members, joined by spaces."""
    return " ".join(each.advice for each in find_alarms("", database.read_samples()))


def await_writable(database: LocalPostgreSQL, value: float) -> None:
    """Wait up to a minute until the metric ``writable`` of all three guards has this value, 0 or 1."""
    wait_for(lambda: {read_metrics(each)["writable"] for each in database.clusters}, {value}.__eq__, timeout=60)


@pytest.mark.parametrize("is_idle", [False, True])
def test_disk_of_the_primary_hangs(on_disks: LocalPostgreSQL, is_idle: bool) -> None:
    database = on_disks
    old, *others = database.await_healthy()
    idle = ExitStack()
    if is_idle:
        idle.enter_context(without_writers(database))
    with idle, hanging_disk(old.member):
        wait_until(
            lambda: any(each.query("SELECT pg_is_in_recovery()") == "f" for each in others),
            "a new primary",
            timeout=PROMISED_SECONDS,
        )
        idle.close()
        database.await_writes()
    database.check_rows()


def test_all_disks_hang(on_disks: LocalPostgreSQL) -> None:
    """Check that the guards raise an alarm when all disks hang, and that writes return with the disks.

    No member can vote meanwhile, so it is up to a person.
    """
    database = on_disks
    database.await_healthy()
    with ExitStack() as stack:
        for each in database.clusters:
            stack.enter_context(hanging_disk(each.member))
        await_writable(database, 0)
        assert "has not reached its disk" in read_alarms(database)
    database.await_writes()
    database.check_rows()


def test_disk_of_the_primary_stalls(on_disks: LocalPostgreSQL) -> None:
    with keeping_sessions(on_disks):
        primary = on_disks.await_healthy()[0]
        for _stall in range(3):
            with hanging_disk(primary.member):
                time.sleep(5)
            on_disks.await_writes()


def test_disks_of_both_replicas_hang(on_disks: LocalPostgreSQL) -> None:
    database = on_disks
    with keeping_sessions(database):
        primary, one, other = database.await_healthy()
        with hanging_disk(one.member), hanging_disk(other.member):
            await_writable(database, 0)
            time.sleep(PROMISED_SECONDS)
            assert "for a replica" in read_alarms(database)
            assert read_metrics(primary)["commit_wait_seconds"] > PROMISED_SECONDS
    await_writable(database, 1)


def test_receivers_hang(database: LocalPostgreSQL) -> None:
    with keeping_sessions(database):
        _primary, one, other = database.await_healthy()
        with frozen_child(one.member, "walreceiver"), frozen_child(other.member, "walreceiver"):
            await_writable(database, 0)
    await_writable(database, 1)


def test_bulk_load_over_a_slow_link(database: LocalPostgreSQL) -> None:
    """Check that sessions survive while commits wait for a long time behind a bulk load.

    The replicas advance, so new clients get in too.
    """
    with keeping_sessions(database):
        primary, one, other = database.await_healthy()
        with slow_link(database, one), slow_link(database, other):
            start_query(primary, make_wal_statement(30))
            await_writable(database, 0)
            time.sleep(PROMISED_SECONDS)
            assert "for a replica" in read_alarms(database)
            client = primary.writer.containers["writer"]
            assert client.execute(["psql", "-XAth", "db", "-U", "postgres", "-c", "SELECT 1"], 60, "") == (0, "1\n")
    await_writable(database, 1)


def test_site_does_not_fail_for_commits_that_have_only_waited_until_now(database: LocalPostgreSQL) -> None:
    """Check that site does not fail for an alarm about waiting commits when the replicas confirm commits again.

    That happens in a new database, whose first commits wait until a replica has its copy of the data.
    """

    def check(module: Module[PostgresqlSpec]) -> None:
        roll = SetupRoll(module, database.clients, database.cluster, bool)
        _primary, one, other = database.await_healthy()
        with frozen_child(one.member, "walreceiver"), frozen_child(other.member, "walreceiver"):
            wait_until(lambda: find_alarms("", roll.read().samples))
        change._require_writes(roll)

    database.call(check, wait_timeout=TIMEOUT)


def test_replicas_do_not_replay(database: LocalPostgreSQL) -> None:
    with keeping_sessions(database):
        primary, one, other = database.await_healthy()
        with frozen_child(one.member, "startup"), frozen_child(other.member, "startup"):
            primary.query(make_wal_statement(30))
            time.sleep(PROMISED_SECONDS)
            database.await_writes()


@pytest.mark.parametrize("program", ["patroni", "guard"])
def test_program_of_the_primary_is_late(database: LocalPostgreSQL, program: str) -> None:
    with keeping_sessions(database), frozen(database.await_healthy()[0].member, program):
        time.sleep(8)


def test_guard_of_the_primary_hangs(database: LocalPostgreSQL) -> None:
    """Check that a primary whose guard hangs is replaced, because the proxies let no new client through to it."""
    old, *others = database.await_healthy()
    with frozen(old.member, "guard"):
        wait_until(lambda: any(each.query("SELECT pg_is_in_recovery()") == "f" for each in others), timeout=60)
        database.await_writes()
    database.check_rows()


def test_sessions_of_a_member_that_has_vanished_end(database: LocalPostgreSQL) -> None:
    """Check that a proxy ends its connections to a primary that it no longer reaches.

    No other member takes the place of the primary. The writers send their next rows, which nobody acknowledges.
    """
    primary, client, _other = database.await_healthy()

    def count_sessions() -> int:
        command = [*client.proxy.network.enter, "ss", "-Htn", "dst", f"{primary.member.network.address}:{PORT}"]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.count("ESTAB")

    assert count_sessions()
    with cut([client.proxy], [primary.member]):
        wait_until(lambda: not count_sessions(), "the end of the sessions", timeout=60)


def test_idle_database_writes_no_wal(database: LocalPostgreSQL) -> None:
    """Check that a database without clients writes no WAL for 20 seconds, so that it archives nothing.

    PostgreSQL itself writes one more WAL record, up to 15 seconds after the last commit.
    """
    primary = database.await_healthy()[0]

    def stays_idle() -> bool:
        before = primary.query("SELECT pg_current_wal_insert_lsn()")
        return not poll(lambda: primary.query("SELECT pg_current_wal_insert_lsn()") != before, timeout=20)

    with without_writers(database):
        wait_until(stays_idle, "20 seconds without WAL")
        await_writable(database, 1)


def test_cancelled_commits_of_jdbc(database: LocalPostgreSQL) -> None:
    system.install_packages(system.JDBC)
    check_cancelled_commits(database, JAVA_DRIVER)


def test_clock_of_a_replica_goes_back(unstarted: LocalPostgreSQL) -> None:
    database = unstarted
    database.start()
    replica = database.await_healthy()[1]
    install_clock(replica.member)
    restart(replica.member)
    database.await_healthy()
    started = replica.query("SELECT pg_postmaster_start_time()")
    set_clock(replica.member, -300)
    wait_until(lambda: replica.query("SELECT now() < pg_postmaster_start_time()") == "t", "the jump")
    time.sleep(PROMISED_SECONDS)
    assert replica.query("SELECT pg_postmaster_start_time()") == started
    assert read_metrics(replica)[f'member_working{{member="{replica.member.name}"}}']
