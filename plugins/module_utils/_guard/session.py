# Private to this collection.
"""Connect the guard and the program for backups to PostgreSQL."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing, suppress
from typing import Any

from .passwords import get_password
from .places import GUARDED, PORT, REWINDER, TEMPORARY, get_host, get_name, make_standby_names


class ServerError(Exception):
    """Report that PostgreSQL does not answer, or answers with an error."""

    @property
    def is_out_of_memory(self) -> bool:
        """Check whether PostgreSQL has reported ``out_of_memory``, as it does when its lock table is full."""
        return getattr(self.__cause__, "pgcode", "") == "53200"


def _connect(**options: str) -> Any:
    """Connect to the local PostgreSQL as the superuser, in a session whose commits wait for no replica.

    Returns a connection of psycopg2 that commits each statement at once. ``options`` are further parameters of the
    connection, such as ``dbname``.
    """
    import psycopg2  # the image has it, and the Ansible host does not

    own = "-c search_path=pg_catalog -c synchronous_commit=local -c statement_timeout=0 -c log_statement=none"
    own += " -c default_transaction_read_only=off -c pg_stat_statements.track=none"  # it sets passwords
    connection = psycopg2.connect(
        host=str(TEMPORARY), port=PORT, user="postgres", application_name="guard", options=own, **options
    )
    connection.autocommit = True
    return connection


class Session:
    """Keep a session of the superuser in the PostgreSQL of this container, for one thread at a time.

    The session connects when it is first used, and again after its connection has ended. ``setup`` has SQL statements
    that are run in each new connection. The methods that run statements raise ServerError.
    """

    def __init__(self, setup: str = "") -> None:
        self._setup = setup
        self._connection: Any = None

    @property
    def is_connected(self) -> bool:
        """Check whether the session has a connection that is not known to have ended."""
        return self._connection is not None and not self._connection.closed

    def query(self, statement: str, *values: object) -> Sequence[Any]:
        """Run a statement with ``values`` for its placeholders, and return its rows, which may be none.

        This connects first if that is needed. The statement is committed at once, and has no timeout. Raises
        ServerError.
        """
        import psycopg2

        try:
            if not self.is_connected:
                connection = _connect(dbname="postgres")
                if self._setup:
                    connection.cursor().execute(self._setup)
                self._connection = connection
            cursor = self._connection.cursor()
            cursor.execute(statement, values or None)
            return cursor.fetchall() if cursor.description else []
        except psycopg2.Error as problem:
            raise ServerError(str(problem).strip()) from problem

    def close(self) -> None:
        """Close the connection to PostgreSQL, if there is one."""
        if self._connection is not None:
            self._connection.close()

    def prepare_database(self) -> bool:
        """Set the passwords of the replicator and the rewinder, and ``synchronous_standby_names``.

        Patroni must not know the passwords, nor change that parameter. Returns False, and changes nothing, if Patroni
        has to create its roles first.
        """
        from psycopg2.extensions import encrypt_password

        if not self.query("SELECT 1 FROM pg_roles WHERE rolname = %s", REWINDER):
            return False
        for account in GUARDED:
            password = get_password(account)
            self.query(
                f"ALTER ROLE {account} PASSWORD %s",
                encrypt_password(password, account, self._connection, "scram-sha-256"),
            )
        # ALTER SYSTEM wins over Patroni's file, in which Patroni empties this parameter if etcd has certain keys. The
        # replicas get the setting with their copy of the data.
        self.query("ALTER SYSTEM SET synchronous_standby_names = %s", make_standby_names(get_name()))
        self.query("SELECT pg_reload_conf()")
        return True


def accepts(member: str, account: str, password: str) -> bool:
    """Check whether the PostgreSQL of a member lets the rewinder or the replicator log in with this password.

    A server that cannot be reached counts as a refusal.
    """
    import psycopg2

    kind = {"dbname": "postgres"} if account == REWINDER else {"replication": "true"}
    with suppress(psycopg2.Error):
        psycopg2.connect(host=get_host(member), user=account, password=password, connect_timeout=2, **kind).close()
        return True
    return False


def read_replayed_timeline() -> int:
    """Return the timeline that the local PostgreSQL replays or writes. Raises ServerError.

    This uses a replication connection, because no function of SQL has that timeline.
    """
    import psycopg2

    try:
        with closing(_connect(replication="true")) as connection:
            cursor = connection.cursor()
            cursor.execute("IDENTIFY_SYSTEM")
            return int(cursor.fetchone()[1])
    except psycopg2.Error as problem:
        raise ServerError(str(problem).strip()) from problem
