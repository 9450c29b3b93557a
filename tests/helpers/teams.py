"""Provide the users shop and bank in a PostgreSQL of plain processes, and the attacks of a hostile user."""

from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from helpers.local_changes import declare
from helpers.local_faults import find_children
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, wait_until
from helpers.written_rows import NAMESPACE

_PASSWORDS = {"shop": "of-shop", "bank": "of-bank"}
IS_SLEEPING = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
LIST_SUPERUSERS = "SELECT rolname FROM pg_catalog.pg_roles WHERE rolsuper"
# The kinds of sessions, as options of libpq.
SESSION_KINDS = {"plain": "", "logical": "replication=database", "physical": "replication=true"}
# A session in a SQL database without an encoding can also drop a SQL database with arbitrary bytes in its name.
_DROP_ALL = r"""
CREATE DATABASE bytes TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C';
\connect bytes
SELECT format('DROP DATABASE %I WITH (FORCE)', datname) FROM pg_database
WHERE oid >= 16384 AND datname <> 'bytes' \gexec
\connect postgres
DROP DATABASE bytes WITH (FORCE);
DROP ROLE shop, bank;
SELECT public.pg_stat_statements_reset();
"""


def make_traps(schema: str) -> str:
    """Return a script for psql with which the owner of a SQL database tries to become a superuser.

    The script creates its traps in a new schema with this name.
    """
    return f"\\set schema {schema}\n{Path(__file__).with_name('traps.sql').read_text()}"


def open_session(cluster: LocalCluster, address: str) -> None:
    """Begin a session in the member of this cluster, which stays idle for five minutes.

    ``address`` is a connection string of libpq. This does not wait for the login.
    """
    cluster.run("sh", "-c", '(sleep 300 | psql "$1") >/dev/null 2>&1 &', "sh", address)


def check_delayed_logins_are_ended(cluster: LocalCluster, name: str) -> None:
    """Check that the guard ends logins that ask to sleep for half an hour after their authentication.

    The user shop, who must have REPLICATION, logs in to the SQL database ``name``, once for each kind of session.
    """
    count_ended = cluster.watch_log("its login has lasted more than")
    for options in SESSION_KINDS.values():
        open_session(cluster, f"user=shop dbname={name} {options} options='-c post_auth_delay=1800'")
    list_sleeping = partial(find_children, cluster.member, "[local] startup")
    wait_until(lambda: len(list_sleeping()) >= len(SESSION_KINDS), "the sleeping logins")
    wait_until(lambda: not list_sleeping(), "the end of these logins")
    assert count_ended() == len(SESSION_KINDS)  # and no process of the server itself
    assert not cluster.query("SELECT pid FROM pg_stat_activity WHERE usename = 'shop' AND query = ''")


class Teams:
    """Act as the users shop and bank on the primary of a ``LocalPostgreSQL``.

    The constructor waits until all members work.
    """

    def __init__(self, database: LocalPostgreSQL) -> None:
        self.database = database
        self.primary = database.await_healthy()[0]

    def declare(self, databases: Sequence[Mapping[str, Any]], *accept: str, check: bool = False) -> list[str]:
        """Apply both users and these SQL databases as site does, and return its steps and then its failures."""
        users = [{"name": name} for name in _PASSWORDS]
        return declare(self.database, _PASSWORDS, *accept, check=check, users=users, databases=databases)

    def run(self, user: str, name: str, script: str) -> str:
        """Run a script with psql as this user in the SQL database ``name``, and return its rows as text.

        Fails at the first error in the script.
        """
        words = ["psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-U", user, name]
        code, output = self.primary.execute(NAMESPACE, self.primary.member.name, "postgresql", words, TIMEOUT, script)
        assert code == 0, output
        return output.strip()

    def start(self, user: str, name: str, script: str) -> None:
        """Run a script with psql as this user in the SQL database ``name``, and leave the session open.

        The session sleeps for 15 minutes after the script. This returns as soon as any session on the primary sleeps.
        """
        words = ["psql", "-U", user, name, "-v", "ON_ERROR_STOP=1", "-c", script, "-c", "SELECT pg_sleep(900)"]
        self.primary.run("sh", "-c", '"$@" >/dev/null 2>&1 &', "sh", *words)
        wait_until(lambda: self.primary.query(IS_SLEEPING))

    def list_superusers(self) -> list[str]:
        """Return the names of all roles that are superusers."""
        return self.primary.query(LIST_SUPERUSERS).split()

    def drop_all(self) -> None:
        """Drop all SQL databases that tests have created and both users, and reset ``pg_stat_statements``."""
        self.run("postgres", "postgres", _DROP_ALL)
