"""Check faults during which the primary must stay the primary.

The programs run as plain processes.
"""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    DEFAULT_FAILOVER_SECONDS,
    FAILOVER_SECONDS,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import send
from helpers.local_faults import create_load_tables, cut, cut_off, far_away, frozen, no_new_connections, under_load
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import NAMESPACE

SECONDS = 30  # longer than Patroni's leader key lasts


@contextmanager
def staying(database: LocalPostgreSQL) -> Iterator[list[LocalCluster]]:
    """Yield all clusters, the primary's first, and check that the same server is the primary after the block.

    The server must not have restarted. All clusters must write again, and no row may be lost.
    """
    clusters, started = database.await_healthy(), "SELECT pg_postmaster_start_time(), pg_is_in_recovery()"
    before = clusters[0].query(started)
    yield clusters
    database.await_writes()
    database.check_rows()
    assert clusters[0].query(started) == before


def test_connection_that_fails_ends_no_session(database: LocalPostgreSQL) -> None:
    def ask(statement: str) -> Any:
        return replica.writer.containers["writer"].execute(
            ["psql", "-Xh", "db", "-U", "postgres", "-c", statement], 60, ""
        )

    sleep, sleepers = "SELECT pg_sleep(10)", "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    with staying(database) as (primary, replica, _other), ThreadPoolExecutor() as pool:
        session = pool.submit(ask, sleep)
        wait_until(lambda: primary.query(sleepers) == "1")
        with no_new_connections([replica.proxy], [primary.member], 5432):
            assert ask("SELECT")[0] != 0
        assert session.result()[0] == 0


def test_cuts_of_two_seconds(database: LocalPostgreSQL) -> None:
    with staying(database) as (primary, *_replicas):
        for _cut in range(3):
            with cut_off(database, primary):
                time.sleep(2)
            database.await_writes()
            time.sleep(2)


@pytest.mark.parametrize("fault", ["30 % loss", "800 ms", "one link", "a replica's cluster", "no etcd", "busy"])
def test_fault_that_lasts(database: LocalPostgreSQL, fault: str) -> None:
    with staying(database) as (primary, replica, other), ExitStack() as stack:
        create_load_tables(primary)
        transactions = "SELECT count(*) FROM pgbench_history"
        faults = {
            "30 % loss": [cut_off(database, primary, 0.3)],
            "800 ms": [far_away(database, 0.8, primary)],
            "one link": [cut(primary.pods, replica.pods)],
            "a replica's cluster": [cut_off(database, replica)],
            "no etcd": [frozen(each.etcd, "etcd") for each in (replica, other)],
            "busy": [under_load(primary, clients=16)],
        }
        for each in faults[fault]:
            stack.enter_context(each)
        time.sleep(SECONDS)
        if fault != "30 % loss":
            database.await_writes(primary)
        assert (primary.query(transactions) != "0") == (fault == "busy")


def test_time_until_a_failover_is_a_setting(database: LocalPostgreSQL) -> None:
    def set_failover_seconds(seconds: int) -> None:
        changes = [each.watch_log(f"replacing a primary after {seconds} s") for each in database.clusters]
        cluster = database.clusters[0]
        send(
            database.clients[cluster.context],
            NAMESPACE,
            cluster.member.name,
            "PATCH config",
            {FAILOVER_SECONDS: seconds},
        )
        wait_until(lambda: all(count() for count in changes), "the setting")

    set_failover_seconds(12)
    with staying(database) as (primary, *_replicas), cut_off(database, primary):
        time.sleep(6)
    set_failover_seconds(DEFAULT_FAILOVER_SECONDS)


def test_locks_of_a_lost_cluster_end(database: LocalPostgreSQL) -> None:
    """Check that the primary ends the sessions from a cluster that is cut off, and so frees their locks.

    One of the sessions is idle, and the other has an answer on its way.
    """
    with staying(database) as (primary, lost, _other):
        locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ExclusiveLock'"
        for number, last in enumerate(["SELECT 1", "SELECT pg_sleep(8)"]):
            statements = f"BEGIN; SELECT pg_advisory_xact_lock({number}); {last};"
            session = f"(echo '{statements}'; sleep 100) | PGPASSWORD={database.passwords['postgres']} psql -h db"
            lost.run("sh", "-c", f"({session}) >/dev/null 2>&1 &")
        wait_until(lambda: primary.query(locks) == "2", "the locks")
        with cut_off(database, lost):
            wait_until(lambda: primary.query(locks) == "0", "the end of the sessions", timeout=90)


def test_client_that_reads_nothing_is_ended(database: LocalPostgreSQL) -> None:
    """Check that the primary ends a client that reads nothing of a large result, unless it changes a setting.

    That is the price of ending the sessions of a lost cluster, as docs/explanation/applications.md says. The other
    client has set ``tcp_user_timeout`` to 0, and stays.
    """
    with staying(database) as (primary, client, _other):
        names = "SELECT application_name FROM pg_stat_activity WHERE application_name IN ('usual', 'patient')"
        copy = "COPY (SELECT repeat(chr(120), 1000) FROM generate_series(1, 200000)) TO STDOUT"
        for name, first in (("patient", "SET tcp_user_timeout = 0"), ("usual", "SELECT 1")):
            psql = f"PGAPPNAME={name} PGPASSWORD={database.passwords['postgres']} psql -h db -c '{first}' -c '{copy}'"
            client.run("sh", "-c", f"({psql} | sleep 120) >/dev/null 2>&1 &")
        wait_until(lambda: len(primary.query(names).split()) == 2, "the sessions")
        wait_until(lambda: primary.query(names) == "patient", "the end of one session", timeout=90)
