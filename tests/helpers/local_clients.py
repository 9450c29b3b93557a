"""Provide clients of a ``LocalPostgreSQL`` besides its writers, and check what happens to them."""

import os
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    GUARD_PORT,
    POOL_PORT,
    PORT,
    TEMPORARY,
)
from helpers.local_faults import cut_off
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, wait_until
from helpers.written_rows import LIST_KEYS
from lab.system import JDBC_DRIVER

PYTHON_DRIVERS = [sys.executable, str(Path(__file__).with_name("impatient_clients.py"))]
JAVA_DRIVER = ["java", "-cp", JDBC_DRIVER, str(Path(__file__).with_name("ImpatientClients.java"))]
# This transaction has more than the 64 subtransactions that a snapshot can list. Each block with EXCEPTION is one.
SAVEPOINTS = Path(__file__).with_name("savepoints.sql").read_text()


@contextmanager
def connect_impatient(
    database: LocalPostgreSQL, cluster: LocalCluster, driver: Sequence[str]
) -> Iterator[Callable[[], list[str]]]:
    """Connect clients that cancel slow commits to the ports 5432 and 6432 of the proxy in this cluster.

    ``driver`` is the command of the clients: ``PYTHON_DRIVERS`` or ``JAVA_DRIVER``. Yields a function, to be called
    once, that lets each client write a row and returns the keys of the rows that were reported as written.
    """
    command = [*cluster.writer.network.enter, *driver, cluster.proxy.network.address, str(PORT), str(POOL_PORT)]
    variables = os.environ | {"PGPASSWORD": database.passwords["postgres"]}

    def write() -> list[str]:
        return clients.communicate("\n", TIMEOUT)[0].split()

    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=variables, text=True) as clients:
        try:
            assert clients.stdout and clients.stdout.readline() == "connected\n"
            yield write
        finally:
            clients.kill()


def check_cancelled_commits(database: LocalPostgreSQL, driver: Sequence[str]) -> None:
    """Cut off the primary's cluster, and fail if impatient clients there report a row that is lost then.

    ``driver`` is the command of the clients: ``PYTHON_DRIVERS`` or ``JAVA_DRIVER``.
    """
    old, *others = database.await_healthy()
    with connect_impatient(database, old, driver) as write:
        assert len(write()) >= 4, "the clients do not work"
    with connect_impatient(database, old, driver) as write, cut_off(database, old):
        reported = write()
        database.await_writes(*others)
    check_reported(database, reported)


def check_reported(database: LocalPostgreSQL, reported: Sequence[str]) -> None:
    """Wait until all members work, and fail unless the primary has the rows with these keys."""
    lost = {*reported} - {*database.await_healthy()[0].query(LIST_KEYS).split()}
    assert not lost, f"reported as written, and lost: {sorted(lost)}"


def start_query(cluster: LocalCluster, statement: str, name: str = "background") -> None:
    """Run a SQL statement in the server of this cluster, without waiting for it.

    ``name`` becomes the ``application_name`` of the session.
    """
    cluster.run("sh", "-c", 'PGAPPNAME=$1 psql -Xc "$0" >/dev/null 2>&1 &', statement, name)


def begin_savepoints(primary: LocalCluster) -> None:
    """Open a transaction with so many subtransactions that a standby which starts now answers no queries.

    ``end_savepoints`` ends the transaction.
    """
    primary.query("SET synchronous_commit = local; CREATE TABLE IF NOT EXISTS batch (step int)")
    start_query(primary, SAVEPOINTS, "savepoints")
    waits = "SELECT wait_event FROM pg_stat_activity WHERE application_name = 'savepoints'"
    wait_until(lambda: "PgSleep" in primary.query(waits), "the transaction")


def end_savepoints(primary: LocalCluster) -> None:
    """Terminate the session with the transaction that ``begin_savepoints`` has opened."""
    primary.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'savepoints'")


def make_wal_statement(megabytes: int) -> str:
    """Return a SQL statement that writes so many megabytes of WAL, and changes no table."""
    return f"SELECT count(pg_logical_emit_message(true, '', repeat('x', 1000000))) FROM generate_series(1, {megabytes})"  # noqa: S608 - a number


def make_checkpoints(clusters: Sequence[LocalCluster]) -> None:
    """Make a checkpoint on the primary, and then on each replica when it has replayed that checkpoint.

    PostgreSQL does the same by itself every five minutes. The first of the clusters must have the primary.
    """
    primary, *replicas = clusters
    primary.query("CHECKPOINT")
    lsn = primary.query("SELECT pg_current_wal_flush_lsn()")
    for each in replicas:
        each.await_replay(lsn)
        each.query("CHECKPOINT")


@contextmanager
def keeping_sessions(database: LocalPostgreSQL) -> Iterator[None]:
    """Open a session through port 5432 in each cluster, and fail if one of them ends during the block."""
    name = uuid.uuid4().hex
    primary = database.await_healthy()[0]
    sessions = f"FROM pg_stat_activity WHERE application_name = '{name}'"
    for each in database.clusters:
        script = f"psql -Xh db -U postgres -d application_name={name} -c 'SELECT pg_sleep(600)' >/tmp/{name} 2>&1 &"
        assert each.writer.containers["writer"].execute(["sh", "-c", script], TIMEOUT, "") == (0, "")
    wait_until(lambda: primary.query(f"SELECT count(*) {sessions}") == "3", "the sessions")
    yield
    database.await_writes()
    command = ["cat", str(TEMPORARY / name)]
    outputs = [each.writer.containers["writer"].execute(command, TIMEOUT, "") for each in database.clusters]
    assert outputs == 3 * [(0, "")]
    assert primary.query(f"SELECT count(pg_terminate_backend(pid)) {sessions}") == "3"


def read_metrics(cluster: LocalCluster) -> dict[str, float]:
    """Return the metrics of the guard in this cluster, by their names without ``kubeblocks_postgresql_``."""
    lines = cluster.run("curl", "-skm10", f"https://127.0.0.1:{GUARD_PORT}/metrics").splitlines()
    return {name.removeprefix("kubeblocks_postgresql_"): float(value) for name, value in map(str.split, lines)}
