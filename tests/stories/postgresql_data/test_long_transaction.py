"""Check that site still does its work for the other teams while one team's transaction holds up a replica."""

import re

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import WARM
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import change
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.members import read_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import SetupRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec
from helpers.local_changes import complete_entries
from helpers.local_clients import SAVEPOINTS, make_checkpoints
from helpers.local_faults import restart
from helpers.local_postgresql import LocalPostgreSQL
from helpers.playbooks import ROOT
from helpers.teams import IS_SLEEPING, Teams, make_traps
from helpers.waiting import wait_until


def check_site_creates_a_database(teams: Teams, monkeypatch: pytest.MonkeyPatch, reason: str) -> None:
    """Check that site creates the SQL database bank, and then fails with an error that matches ``reason``."""
    database = teams.database
    # These members have no API servers.
    monkeypatch.setattr(change, "save_copies", lambda _module, _name: {"changed": False})
    monkeypatch.setattr(change, "create_missing_objects", lambda *_arguments: [])

    def run(module: Module[PostgresqlSpec]) -> None:
        change.complete_and_serve(SetupRoll(module, database.clients, database.cluster, bool), lambda _etcd: None)

    entries = complete_entries(users=[], databases=[{"name": "bank"}], slots=[], new_passwords=[])
    with pytest.raises(ModuleError, match=f"(?s){reason}.*What teams share"):
        database.call(run, wait_timeout=10, **entries)
    assert teams.primary.query("SELECT datallowconn FROM pg_database WHERE datname = 'bank'") == "t"


def test_users_do_not_wait_for_a_reader(unstarted: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that site creates a SQL database while a query on a replica holds up the replay.

    One query without a time limit stands for a series of queries that each hold up the replay for 30 s.
    """
    unstarted.start()
    teams = Teams(unstarted)
    replica = unstarted.await_healthy()[1]
    replica.query("ALTER SYSTEM SET max_standby_streaming_delay = -1")
    replica.query("SELECT pg_reload_conf()")
    teams.primary.query("CREATE TABLE orders AS SELECT 1 AS id")
    wait_until(lambda: replica.query("SELECT to_regclass('orders')"))
    replica.run("sh", "-c", "psql -c 'SELECT pg_sleep(900) FROM orders' >/dev/null 2>&1 &")
    wait_until(lambda: replica.query(IS_SLEEPING))
    teams.primary.query("TRUNCATE orders; SELECT pg_logical_emit_message(true, '', repeat('x', 40000000))")
    wait_until(lambda: "lags" in str(read_members(unstarted.clients, unstarted.database).find_problems()))
    check_site_creates_a_database(teams, monkeypatch, "lags")


def test_users_do_not_wait_for_the_replica(unstarted: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch) -> None:
    database = unstarted
    database.start()
    teams, clusters = Teams(database), database.await_healthy()
    teams.declare([{"name": "shop", "owner": "shop"}])
    teams.run("shop", "shop", f"CREATE TABLE batch (step int);\n{make_traps('traps')}")
    teams.start("shop", "shop", f"{SAVEPOINTS};")
    make_checkpoints(clusters)
    restart(clusters[1].member)
    clusters[1].await_role(WARM)
    check_site_creates_a_database(teams, monkeypatch, "answers no queries")
    section = (ROOT / "docs/how-to/users.md").read_text().partition("## What teams share")[2]
    (query,) = re.findall(r"```sql\n(.*?)```", section, re.DOTALL)
    (pid,) = re.findall(r"(?m)^(\d+)\|shop\|", teams.primary.query(query))
    teams.primary.query(f"SELECT pg_terminate_backend({pid})")
    database.await_healthy()
    assert teams.list_superusers() == ["postgres"]
