"""What repair does for members whose volumes are still there."""

from __future__ import annotations

import time
from contextlib import suppress

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.passwords import (
    find_changed_passwords,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import hold
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.places import (
    FILES,
    RESERVE,
    VOLUME,
    VOTE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import find_dangers
from helpers.local_changes import repair
from helpers.local_faults import cut_off, restart, stopped
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import NAMESPACE, POOL, count_failures


def write_wal(primary: LocalCluster, segments: int) -> None:
    for _segment in range(segments):
        primary.run("psql", "-c", "SELECT pg_logical_emit_message(false, 'a', 'b')", "-c", "SELECT pg_switch_wal()")
    primary.query("CHECKPOINT")


def test_nothing_to_do(database: LocalPostgreSQL) -> None:
    assert repair(database) == []


def test_replica_was_away_too_long(database: LocalPostgreSQL) -> None:
    primary, away, _other = database.await_healthy()
    with stopped(away.member):
        write_wal(primary, 20)
        assert "lost" in primary.query("SELECT wal_status FROM pg_replication_slots")
    wait_until(lambda: "can no longer access replication slot" in away.read_log(), "the refusal of its slot")
    assert any("new copy of the data: it cannot follow" in step for step in repair(database))
    database.check_rows()
    assert repair(database) == []


def test_former_primary_lacks_the_wal_after_its_rewind(database: LocalPostgreSQL) -> None:
    old = database.await_healthy()[0]
    with cut_off(database, old):
        old.run("psql", "-c", "SET synchronous_commit = local", "-c", "CREATE TABLE rewound ()")
        others = [each for each in database.clusters if each is not old]
        database.await_writes(*others)
        write_wal(next(each for each in others if each.await_role("primary", "standby").role == "primary"), 20)
    wait_until(lambda: "pg_rewind exit code=0" in old.read_log(), "its rewind")
    assert any("new copy of the data: it waits in vain" in step for step in repair(database))
    database.check_rows()


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (f"head -c 8192 /dev/urandom >{FILES}/global/pg_control", "PostgreSQL does not start"),
        (f"rm {VOTE}", "its data has an unknown age"),
    ],
)
def test_replica_has_broken_data(database: LocalPostgreSQL, damage: str, reason: str) -> None:
    _primary, broken, _other = database.await_healthy()
    hold(database.clients[broken.context], NAMESPACE, broken.member.name)
    broken.await_role("stopped")
    wait_until(lambda: not broken.member.network.list_processes("postgres"), "the end of PostgreSQL")
    broken.run("sh", "-c", damage)
    restart(broken.member)
    broken.await_role("stopped")
    assert [step.rpartition(": ")[2] for step in repair(database)] == [reason]
    database.check_rows()


def test_only_copy_is_not_deleted(database: LocalPostgreSQL) -> None:
    """The member without a vote and the primary have the latest commits."""
    _primary, latest, away = database.await_healthy()
    with stopped(away.member):
        database.await_writes(latest)
        with stopped(latest.member):
            (latest.member.find_volume("data") / VOTE.name).unlink()
        latest.await_role("standby")
        with pytest.raises(ModuleError, match="will not delete its data, because the third member does not stream"):
            repair(database)
    repair(database)
    database.check_rows()


def test_data_is_open_to_its_group(database: LocalPostgreSQL) -> None:
    _primary, replica, _other = database.await_healthy()
    replica.run("chmod", "-R", "g+rwX", str(FILES))
    restart(replica.member)
    database.check_rows()


@pytest.mark.parametrize(
    "change",
    [
        "ALTER ROLE postgres PASSWORD 'new'",
        "ALTER ROLE replicator NOLOGIN",
        "ALTER ROLE rewinder VALID UNTIL '2020-01-01'",
        "DROP ROLE pooler",
    ],
)
def test_role_was_changed(database: LocalPostgreSQL, change: str) -> None:
    primary, role = database.await_healthy()[0], change.split()[2]
    client = database.clients[primary.context]
    assert find_changed_passwords(client, database.database, primary.member.name) == []
    primary.query(change)
    (line,) = find_changed_passwords(client, database.database, primary.member.name)
    assert line.startswith(f"{role} cannot log in") and line.endswith("run repair")
    assert repair(database) == [f"give {role} the password that is in the Secret"]
    assert find_changed_passwords(client, database.database, primary.member.name) == []


def test_pooler_and_rewind_do_not_need_the_superuser(database: LocalPostgreSQL) -> None:
    old, *others = database.await_healthy()
    rewinds = old.read_log().count("pg_rewind exit code=0")
    old.run("psql", "-c", "CREATE ROLE shop LOGIN PASSWORD 'of-shop'", "-c", "ALTER ROLE postgres PASSWORD 'new'")
    with cut_off(database, old):
        old.run("psql", "-c", "SET synchronous_commit = local", "-c", "CREATE TABLE only_here ()")
        wait_until(lambda: any(each.await_role("primary", "standby").role == "primary" for each in others), "failover")
    database.await_healthy()
    assert old.read_log().count("pg_rewind exit code=0") == rewinds + 1
    restart(old.proxy)
    login = ["psql", "postgresql://shop:of-shop@db:6432/postgres", "-XAtc", "SELECT pg_is_in_recovery()"]
    wait_until(lambda: old.execute(NAMESPACE, old.member.name, "postgresql", login, 60) == (0, "f\n"), "PgBouncer")
    repair(database)


def test_user_cannot_pause_the_poolers(database: LocalPostgreSQL) -> None:
    primary, since = database.await_healthy()[0], time.time()
    primary.run("psql", "-U", "rewinder", "postgres", "-c", "NOTIFY kubeblocks_hold", "-c", "SELECT pg_sleep(2)")
    assert not any("PAUSE" in line for each in database.clusters for line in read_pooler_log(each, since))
    assert count_failures(database.read_rows(), since, POOL) == 0


def read_pooler_log(cluster: LocalCluster, since: float) -> list[str]:
    first = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(since))
    return [line for line in cluster.proxy.containers["pgbouncer"].log.read_text().splitlines() if "3" > line >= first]


def test_three_full_volumes_and_back(unstarted: LocalPostgreSQL) -> None:
    database = unstarted
    database.start()
    primary = database.await_healthy()[0]
    primary.query("CREATE TABLE big (filling text) WITH (toast_tuple_target = 8000)")
    with suppress(AssertionError):
        for _step in range(200):
            primary.query("INSERT INTO big SELECT repeat('x', 1000) FROM generate_series(1, 10000)")
    for each in database.clusters:  # what the next commits would do
        each.run("sh", "-c", f"cat /dev/zero >>{VOLUME}/pgroot/filling 2>/dev/null; true")
        restart(each.member)
        each.await_role("primary", "standby", "starting", "stopped")
    assert "use the reserves of" in repair(database)[0]
    assert "it is read-only" in find_dangers(database.read_samples())[0]
    database.check_no_writes(2)
    database.check_rows()
    database.await_healthy()[0].run(
        "psql", "-c", "SET default_transaction_read_only = off", "-c", "DROP TABLE big", "-c", "CHECKPOINT"
    )
    wait_until(lambda: all(each["free"] > 2**29 for each in database.read_samples()), "room")
    assert len(repair(database)) == 3
    database.await_writes()
    database.check_rows()
    assert all(each.run("stat", "-c%s", str(RESERVE)) == str(2**26) for each in database.clusters)
