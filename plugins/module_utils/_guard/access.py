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

from .places import GUARDED, OUTSIDERS, read_pid_file, read_processes, read_run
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
_TERMINATE_SECONDS = 2  # of a shutdown, in which the replication clients of users can confirm the last WAL
_KILL_SECONDS = 6
# The title of a session has the user, perhaps the SQL database, the client's address, and then the activity.
_USER_PROCESS = re.compile(r"postgres: .*(\(\d+\)|\[local\]|(autovacuum|logical replication .*) worker)", re.DOTALL)
_MEMBER_SENDER = re.compile(
    r"postgres: \S+ walsender replicator \S+\(\d+\) (START_REPLICATION|streaming [0-9A-F]+/[0-9A-F]+)"
)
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


def serves_a_user(title: str) -> bool:
    """Return whether the title of a process is that of a session, or of a worker that can run a user's functions.

    The result is False for the WAL sender of another member, and for PostgreSQL's own background processes. No name of
    a role or a SQL database can make the title of a session look like one of these.
    """
    return bool(_USER_PROCESS.match(title)) and not _MEMBER_SENDER.fullmatch(title.rstrip("\0 "))


class ShutdownWatch:
    """Watch the shutdown of PostgreSQL, and end the processes of users that hold it up.

    A fast shutdown waits until each session has ended, and until each replication client has confirmed all WAL. A
    client that stays connected but reads or confirms nothing makes that last for ever. The member can neither write nor
    vote meanwhile. A client that has a replication slot can go on later from the position of that slot.
    """

    def __init__(self) -> None:
        self._first_seen: dict[tuple[str, int], float] = {}  # (run of the server, process ID) -> monotonic time

    def end_stalled_processes(self) -> None:
        """Signal the processes of users that have been seen in a shutdown for two seconds. Raises OSError.

        Call this repeatedly: a process whose connection is full needs a second SIGTERM, because it blocks on the error
        message for the first. A process that is still there after six seconds is killed, which turns the shutdown into
        a crash. This uses signals, because a server that is stopping runs no SQL.
        """
        run, status = read_run()
        pids = _list_user_processes() if status == "stopping" else []
        now = time.monotonic()
        self._first_seen = {(run, pid): self._first_seen.get((run, pid), now) for pid in pids}
        for (_run, pid), began in self._first_seen.items():
            if now - began > _TERMINATE_SECONDS:
                number = signal.SIGKILL if now - began > _KILL_SECONDS else signal.SIGTERM
                _logger.warning("sending %s to the process %d: it keeps PostgreSQL from stopping", number.name, pid)
                with suppress(ProcessLookupError):
                    os.kill(pid, number)


def _list_user_processes() -> list[int]:
    """Return the IDs of the processes of PostgreSQL that serve users, also before their login. Raises OSError."""
    titles = read_processes("cmdline")
    lines = read_pid_file()
    # Until its client has sent a first message, a process has the command line of the postmaster.
    untitled = titles.pop(int(lines[0]), None) if lines else None
    return [pid for pid, title in titles.items() if title == untitled or serves_a_user(title)]
