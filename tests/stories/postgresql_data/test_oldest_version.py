"""Check what differs for teams and their clients in PostgreSQL 14."""

from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import FILES
from helpers.local_faults import frozen_child
from helpers.local_postgresql import make_postgresql
from helpers.teams import IS_SLEEPING, Teams, check_delayed_logins_are_ended
from helpers.waiting import wait_until

pytestmark = pytest.mark.usefixtures("quiet_machine")


def test_new_databases_get_extensions_that_are_not_trusted(tmp_path: Path) -> None:
    """Check that new SQL databases get extensions that are not trusted, without an accepted risk.

    In this version every user may create objects in the schema ``public``, but no team has been able to connect yet.
    """
    entries = [{"name": "maps"}, {"name": "shop", "owner": "shop"}]
    with make_postgresql(tmp_path, version=14) as database:
        database.start()
        teams = Teams(database)
        lines = teams.declare([each | {"extensions": ["earthdistance"]} for each in entries])
        assert {"create extension earthdistance in maps", "create extension earthdistance in shop"} <= {*lines}
        assert not [line for line in lines if line.startswith("postgresql/db: ")]


def test_user_keeps_no_session_and_no_login(tmp_path: Path) -> None:
    """Check that logins that sleep are ended, and so is the session of a user who gets ``NOLOGIN``.

    This version does not show a login in ``pg_stat_activity`` before the login is complete.
    """
    with make_postgresql(tmp_path, version=14) as database:
        database.start()
        teams = Teams(database)
        teams.declare([{"name": "shop", "owner": "shop"}])
        teams.primary.query("ALTER ROLE shop REPLICATION")
        check_delayed_logins_are_ended(teams.primary, "shop")
        teams.start("shop", "shop", "")
        teams.primary.query("ALTER ROLE shop NOLOGIN")
        wait_until(lambda: not teams.primary.query(IS_SLEEPING))


def test_connection_without_a_first_message_does_not_hold_up_a_shutdown(tmp_path: Path) -> None:
    """Check a connection that is opened during a shutdown, and for which this version would wait a minute."""
    with make_postgresql(tmp_path, version=14) as database:
        database.start()
        primary, replica, _other = database.await_healthy()
        count_signals = primary.watch_log("it keeps PostgreSQL from stopping")
        count_requests = primary.watch_log("received fast shutdown request")
        with frozen_child(primary.member, ": checkpointer"):  # so that the shutdown lasts until the client is gone
            primary.run("sh", "-c", f"kill -INT $(head -1 {FILES}/postmaster.pid)")
            wait_until(count_requests, "the shutdown")
            replica.run("bash", "-c", f"cat </dev/tcp/{primary.member.name}/5432")
        assert count_signals() > 0
        database.await_healthy()
        database.check_rows()
