"""Check that a user who has lost access keeps no session of any kind, in any member."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from helpers.local_changes import declare
from helpers.local_faults import frozen_child
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.teams import SESSION_KINDS, Teams, check_delayed_logins_are_ended, open_session
from helpers.waiting import wait_until

GUEST = {"name": "shop", "databases": ["bank"], "role_attr_flags": "REPLICATION"}
SESSIONS = "FROM pg_stat_activity WHERE application_name LIKE 'test-%'"
LIST_SENDERS = "SELECT pid FROM pg_stat_replication WHERE usename = 'replicator' ORDER BY 1"


@pytest.fixture
def teams(database: LocalPostgreSQL) -> Iterator[Teams]:
    """Yield teams in which the user shop may read the table of bank, once both replicas have replayed that."""
    teams = Teams(database)
    declare_guest(teams)
    teams.run("bank", "bank", "CREATE TABLE accounts AS SELECT 1 AS id; GRANT ALL ON accounts TO PUBLIC")
    for each in database.clusters:
        each.await_replay(teams.primary.query("SELECT pg_current_wal_flush_lsn()"))
    yield teams
    declare_guest(teams)
    teams.drop_all()


def declare_guest(teams: Teams, **changed: Any) -> list[str]:
    """Apply the users and the SQL database bank as site does, and return the lines of the steps and failures.

    ``changed`` replaces keys in the entry of the user shop, who is a guest in that SQL database. Fails if a line says
    that something cannot be done.
    """
    users = [GUEST | changed, {"name": "bank"}]
    lines = declare(teams.database, {}, users=users, databases=[{"name": "bank", "owner": "bank"}])
    assert "cannot" not in str(lines)
    return lines


def list_sessions(cluster: LocalCluster) -> set[str]:
    """Return the application names of the tests' sessions in this member, without their prefix ``test-``."""
    return {name.removeprefix("test-") for name in cluster.query(f"SELECT application_name {SESSIONS}").split()}


@pytest.mark.parametrize(
    ("changed", "kept"),
    [
        ({"databases": []}, {"physical"}),
        ({"role_attr_flags": "NOREPLICATION"}, {"plain"}),
        ({"role_attr_flags": "NOLOGIN"}, set()),
        ({"state": "absent"}, set()),
    ],
    ids=["connect", "replication", "login", "dropped"],
)
def test_sessions_end_with_their_right(teams: Teams, changed: dict[str, Any], kept: set[str]) -> None:
    members = teams.database.await_healthy()[:2]
    senders = teams.primary.query(LIST_SENDERS)
    for member in members:
        open_session(member, "user=bank dbname=bank application_name=test-owner")
        for name, options in SESSION_KINDS.items():
            open_session(member, f"user=shop dbname=bank application_name=test-{name} {options}")
    wait_until(lambda: all(list_sessions(each) == {"owner", *SESSION_KINDS} for each in members))
    declare_guest(teams, **changed)
    wait_until(lambda: all(list_sessions(each) <= {"owner", *kept} for each in members))
    assert [list_sessions(each) for each in members] == 2 * [{"owner", *kept}]
    assert teams.primary.query(LIST_SENDERS) == senders
    for member in members:
        member.query(f"SELECT pg_terminate_backend(pid) {SESSIONS}")


def test_login_only_returns_when_no_member_can_have_an_old_session(teams: Teams) -> None:
    replica = teams.database.await_healthy()[1]
    open_session(replica, "user=shop dbname=bank application_name=test-thief")
    wait_until(lambda: list_sessions(replica))
    with frozen_child(replica.member, ": startup"):
        declare_guest(teams, role_attr_flags="NOLOGIN")
        (refusal,) = declare_guest(teams, role_attr_flags="LOGIN")
        assert "[postgresql.unlock=postgresql/db:" in refusal and replica.member.name in refusal
        assert list_sessions(replica) == {"thief"}
    wait_until(lambda: not list_sessions(replica))
    teams.database.await_healthy()
    assert declare_guest(teams, role_attr_flags="LOGIN") == ["give user shop LOGIN"]


def test_logins_that_sleep_are_ended(teams: Teams) -> None:
    """Check that the guard ends logins that sleep, in the primary and in a replica.

    The replay in a replica also has a transaction and no user, like such a login, and must not be ended.
    """
    with ThreadPoolExecutor() as pool:
        checks = [
            pool.submit(check_delayed_logins_are_ended, each, "bank") for each in teams.database.await_healthy()[:2]
        ]
    for check in checks:
        check.result()
