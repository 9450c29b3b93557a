"""Check what happens when people change roles or take locks in the database, without Patroni knowing of it."""

import os
import re
import signal
import time
from collections.abc import Callable

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.commands import make_hold_command
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import HOLD_LOCK
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.passwords import (
    find_changed_passwords,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import (
    describe_member,
    send,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.accounts import parse_roles
from helpers.local_changes import apply_parameters, repair
from helpers.local_faults import cut_off_primary, find_children, restart
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import NAMESPACE, POOL, count_failures

COUNT_LOCKS = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"


def read_advice(database: LocalPostgreSQL, primary: LocalCluster) -> list[str]:
    """Return what status says about accounts that cannot log in with the passwords in the Secret, if anything."""
    client = database.clients[primary.context]
    verifiers = parse_roles(describe_member(client, NAMESPACE, primary.member.name, 10))
    return [each.advice for each in find_changed_passwords(client, database.database, verifiers)]


@pytest.mark.parametrize(
    "change",
    [
        "ALTER ROLE postgres PASSWORD 'new'",
        "ALTER ROLE replicator NOLOGIN",
        "ALTER ROLE rewinder VALID UNTIL '2020-01-01'",
        "ALTER ROLE replicator NOREPLICATION",
        "ALTER ROLE pooler CONNECTION LIMIT 0",
        "ALTER ROLE exporter CONNECTION LIMIT 0",
        "DROP OWNED BY pooler; DROP ROLE pooler",
    ],
)
def test_role_was_changed(database: LocalPostgreSQL, change: str) -> None:
    primary, role = database.await_healthy()[0], re.findall(r"ROLE (\w+)", change)[0]
    assert read_advice(database, primary) == []
    primary.query(change)
    (line,) = read_advice(database, primary)
    assert line.startswith(f"{role} cannot log in") and line.endswith("run repair -e kubeblocks_database=postgresql/db")
    assert repair(database) == [f"give {role} the password that is in the Secret"]
    assert read_advice(database, primary) == []


def test_pooler_and_rewind_do_not_need_the_superuser(database: LocalPostgreSQL) -> None:
    old, *others = database.await_healthy()
    count_rewinds = old.watch_log("pg_rewind exit code=0")
    old.run("psql", "-c", "CREATE ROLE shop LOGIN PASSWORD 'of-shop'", "-c", "ALTER ROLE postgres PASSWORD 'new'")
    old.query("CHECKPOINT")  # pg_rewind needs the WAL from there on
    with cut_off_primary(database, old) as allow_demotion:
        old.run("psql", "-c", "SET synchronous_commit = local", "-c", "CREATE TABLE only_here ()")
        allow_demotion()
        wait_until(lambda: any(each.await_role("primary", "standby").role == "primary" for each in others), "failover")
    database.await_healthy()
    assert count_rewinds() == 1
    restart(old.proxy)
    login = ["psql", "postgresql://shop:of-shop@db:6432/postgres", "-XAtc", "SELECT pg_is_in_recovery()"]
    wait_until(lambda: old.execute(NAMESPACE, old.member.name, "postgresql", login, 60) == (0, "f\n"), "PgBouncer")
    repair(database)


def test_user_cannot_pause_the_poolers(database: LocalPostgreSQL) -> None:
    primary, since = database.await_healthy()[0], time.time()
    primary.run("psql", "-U", "rewinder", "postgres", "-c", "NOTIFY kubeblocks_hold", "-c", "SELECT pg_sleep(2)")
    assert not any("PAUSE" in line for each in database.clusters for line in read_pooler_log(each, since))
    assert count_failures(database.read_rows(), since, POOL) == 0


@pytest.mark.parametrize("function", ["pg_advisory_lock_shared", "pg_advisory_lock"])
def test_user_cannot_keep_the_lock_of_the_poolers(database: LocalPostgreSQL, function: str) -> None:
    primary = database.await_healthy()[0]
    primary.run(
        "sh", "-c", f"psql -U rewinder postgres -c 'SELECT {function}({HOLD_LOCK}), pg_sleep(300)' >/dev/null 2>&1 &"
    )
    locks = "SELECT 1 FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE objid > 0 AND usename = 'rewinder'"
    wait_until(lambda: primary.query(locks), "its lock")
    primary.execute(NAMESPACE, primary.member.name, "postgresql", make_hold_command(), 60)
    wait_until(lambda: not primary.query(locks), "the end of its session")


def watch_pauses(database: LocalPostgreSQL) -> Callable[[], bool]:
    """Return a function that tells whether each pooler has paused since this call."""
    counts = [(cluster, cluster.count_pauses()) for cluster in database.clusters]
    return lambda: all(cluster.count_pauses() > before for cluster, before in counts)


def test_poolers_pause_although_they_wait_for_the_lock_of_a_user(database: LocalPostgreSQL) -> None:
    primary = database.await_healthy()[0]
    database.await_writes()
    wait_until(lambda: primary.query(f"{COUNT_LOCKS} AND granted") == "3", "the locks of the poolers")
    statement = f"SELECT pg_advisory_lock({HOLD_LOCK}), pg_sleep(300)"
    primary.run("sh", "-c", f"psql -U rewinder postgres -c '{statement}' >/dev/null 2>&1 &")
    wait_until(lambda: primary.query(f"{COUNT_LOCKS} AND NOT granted") == "1", "the user's request for the lock")
    primary.query("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory' AND granted")
    wait_until(lambda: primary.query(f"{COUNT_LOCKS} AND NOT granted") == "3", "the new sessions of the poolers")
    have_poolers_paused = watch_pauses(database)
    primary.execute(NAMESPACE, primary.member.name, "postgresql", make_hold_command(), 60)
    wait_until(have_poolers_paused, "the pause")
    database.await_writes()


def test_poolers_pause_although_the_catalog_of_roles_is_blocked(database: LocalPostgreSQL) -> None:
    """Block pg_authid just after the request for the pause has logged in, as each user can for some seconds.

    A superuser's session stands in for those of that user, because the guard does not end it in the middle of the test.
    """
    primary = database.await_healthy()[0]
    database.await_writes()
    wait_until(lambda: primary.query(f"{COUNT_LOCKS} AND granted") == "3", "the locks of the poolers")
    block = r"\! psql -c 'DO $$BEGIN LOCK pg_authid; PERFORM pg_sleep(300); END$$' >/dev/null 2>&1 & sleep 2"
    _timeout, _seconds, psql, *arguments = make_hold_command()
    have_poolers_paused = watch_pauses(database)
    primary.execute(NAMESPACE, primary.member.name, "postgresql", [psql, f"--command={block}", *arguments], 60)
    (blocker,) = find_children(primary.member, "[local] DO")
    has_paused = have_poolers_paused()
    os.kill(blocker, signal.SIGTERM)
    assert has_paused
    database.await_writes()


def read_pooler_log(cluster: LocalCluster, since: float) -> list[str]:
    """Return the lines that the PgBouncer of this cluster has logged since this time, in seconds since the epoch."""
    first = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(since))
    return [line for line in cluster.proxy.containers["pgbouncer"].log.read_text().splitlines() if "3" > line >= first]


def test_superuser_stays_able_to_log_in(database: LocalPostgreSQL) -> None:
    primary = database.await_healthy()[0]
    count_repairs = primary.watch_log("letting postgres log in again")
    primary.query("ALTER ROLE postgres NOLOGIN")
    wait_until(count_repairs, "the guard")
    restart(primary.member)
    database.check_rows()


def test_nothing_restarts_while_patroni_is_paused(database: LocalPostgreSQL) -> None:
    primary, replica, _other = database.await_healthy()
    target = (database.clients[primary.context], NAMESPACE, primary.member.name, "PATCH config")
    send(*target, {"pause": True})
    with pytest.raises(ModuleError, match="Patroni is paused"):
        apply_parameters(database, {"max_connections": 150})
    restart(replica.member)
    replica.await_role("stopped")
    with pytest.raises(ModuleError, match="Patroni is paused"):
        repair(database)
    send(*target, {"pause": None})
    apply_parameters(database, {})
