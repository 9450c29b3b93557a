# Private to this collection.
"""End the PostgreSQL sessions of users who may no longer log in, and those that keep the server from stopping.

PostgreSQL checks a user only at the login. Without this module, a user who has been dropped or locked out would go on
reading through an open session, and a session in a replica could even write after the next failover.
"""

from __future__ import annotations

import logging
import os
import re
import signal
import time
from contextlib import suppress

from .places import GUARDED, OUTSIDERS, read_processes, read_run
from .session import Session

# Our own accounts keep their sessions until repair has corrected them. If the role replicator is missing, the sessions
# of the replicas look like those of a dropped user, and are kept too. A session that is newer than this statement is
# kept, because the statement may not see its user yet.
END_SESSIONS = f"""
SELECT pid, usesysid, pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL) LEFT JOIN pg_authid ON oid = usesysid
WHERE backend_type IN ('client backend', 'walsender') AND usesysid IS NOT NULL AND backend_start < statement_timestamp()
  AND CASE
    WHEN rolname = ANY ('{{{",".join([*OUTSIDERS, *GUARDED])}}}') THEN false
    WHEN rolname IS NULL THEN datid IS NOT NULL OR to_regrole('replicator') IS NOT NULL
    WHEN backend_type = 'walsender' AND NOT (rolreplication OR rolsuper) THEN true
    ELSE NOT (rolcanlogin AND has_database_privilege(usesysid, datid, 'CONNECT')) END
"""  # noqa: S608 - constants
# Until a login is complete, it is in a transaction, and has no user in pg_stat_activity. That also holds for physical
# replication, which has no database. Autovacuum and the replay have no user either.
_LIST_LOGINS = """
SELECT pid, virtualtransaction FROM pg_lock_status()
WHERE locktype = 'virtualxid' AND virtualxid = virtualtransaction AND pid IS NOT NULL AND pid NOT IN (
  SELECT pid FROM pg_stat_get_activity(NULL)
  WHERE usesysid IS NOT NULL OR backend_type NOT IN ('client backend', 'walsender'))
"""
_LOGIN_SECONDS = 30
_SHUTDOWN_SECONDS = 2  # in which the replication clients of users can confirm the last WAL
# The title of a WAL sender has the user, the SQL database if the replication is logical, and the client's address.
_CLIENT_SENDER = re.compile(r"postgres: \S+ walsender (?!replicator \S+\(\d+\))")
_logger = logging.getLogger(__name__)


def end_refused_sessions(session: Session) -> None:
    """End the sessions whose users were dropped, or have lost LOGIN, CONNECT or REPLICATION.

    The sessions of this collection's own accounts are never ended. Raises ServerError.
    """
    # This needs a lock on pg_authid, and must not keep locks.py from ending a session that blocks that.
    for pid, user, _is_ended in session.query(f"SET LOCAL lock_timeout = '2s'; {END_SESSIONS}"):
        _logger.warning("ending the session %d: the user with the ID %d may not log in there any more", pid, user)


class LoginWatch:
    """Watch the logins that are in progress in PostgreSQL, and end those that last too long.

    With ``post_auth_delay``, any client can pause its login after all checks.
    """

    def __init__(self) -> None:
        self._first_seen: dict[tuple[int, str], float] = {}  # (process ID, transaction) -> monotonic time

    def end_delayed_logins(self, session: Session) -> None:
        """End the logins that an earlier call first saw more than 30 seconds ago. Raises ServerError.

        Call this repeatedly: each call remembers the logins that are in progress, so the first call ends none.
        """
        now = time.monotonic()
        self._first_seen = {login: self._first_seen.get(login, now) for login in session.query(_LIST_LOGINS)}
        for (pid, _transaction), began in self._first_seen.items():
            if now - began > _LOGIN_SECONDS:
                _logger.warning("ending the session %d: its login has lasted more than %d s", pid, _LOGIN_SECONDS)
                session.query("SELECT pg_terminate_backend(%s)", pid)


def is_client_sender(title: str) -> bool:
    """Return whether the title of a process is that of a WAL sender that serves anybody but another member."""
    return bool(_CLIENT_SENDER.match(title))


class ShutdownWatch:
    """Watch the shutdown of PostgreSQL, and end the WAL senders of users' clients that hold it up.

    A fast shutdown waits until each replication client has confirmed all WAL. A client that stays alive but confirms
    nothing, such as a connector whose target is down, makes that last for ever. The member can neither write nor vote
    meanwhile. A client that has a replication slot can go on later from the position of that slot.
    """

    def __init__(self) -> None:
        self._first_seen: dict[str, float] = {}  # the run of the server that is stopping -> monotonic time

    def end_stalled_senders(self) -> None:
        """End the WAL senders of users' clients once a shutdown has been seen for two seconds. Raises OSError.

        Call this repeatedly: a sender whose connection is full needs a second signal, because it blocks on the error
        message for the first. This uses signals, because a server that is stopping runs no SQL.
        """
        run, status = read_run()
        if status != "stopping":
            return
        now = time.monotonic()
        self._first_seen = {run: self._first_seen.get(run, now)}
        if now - self._first_seen[run] < _SHUTDOWN_SECONDS:
            return
        for pid, title in read_processes("cmdline").items():
            if is_client_sender(title):
                _logger.warning("ending the WAL sender %d: its client keeps PostgreSQL from stopping", pid)
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGTERM)
