# Private to this collection.
"""End the PostgreSQL sessions whose locks keep everybody from logging in.

All sessions share the lock table, and each user can fill it, for example with advisory locks that it never releases.
Then nobody can log in, not even a superuser, and a standby stops at the next lock that it has to replay.

Some statements also wait for an exclusive lock before PostgreSQL checks their rights. So each user can queue for a
shared catalog or for any SQL database, and all logins then wait behind that request.
"""

from __future__ import annotations

import logging
import os
import signal

from .session import ServerError, Session

# Shared locks wait for nobody, and these end with the statement. A login needs far fewer.
_TAKE_LOCKS = "SELECT count(pg_try_advisory_xact_lock_shared(-1, number)) FROM generate_series(1, 32) number"
# The views and pg_terminate_backend read shared catalogs, for which they would need locks.
_FIND_LARGEST_HOLDER = """
SELECT coalesce(leader_pid, pid), count(*) FROM pg_lock_status() JOIN pg_stat_get_activity(NULL) USING (pid)
WHERE backend_type IN ('client backend', 'parallel worker', 'autovacuum worker') GROUP BY 1
HAVING count(*) > current_setting('max_locks_per_transaction')::int ORDER BY 2 DESC LIMIT 1
"""
# Shared objects have the database 0, and the user postgres has the ID 10.
_LIST_QUEUED = """
SELECT pid FROM pg_lock_status() JOIN pg_stat_get_activity(NULL) USING (pid)
WHERE NOT granted AND mode = 'AccessExclusiveLock' AND waitstart < now() - interval '1 s' AND usesysid <> 10
  AND database = 0 AND (locktype = 'relation' OR locktype = 'object' AND classid = 'pg_database'::regclass)
"""
_logger = logging.getLogger(__name__)


def free_lock_table(session: Session) -> None:
    """End the session with the most locks if PostgreSQL's lock table is full.

    No session is ended unless it has more locks than ``max_locks_per_transaction``. ``session`` must be connected
    already, because it could not connect while the table is full. Raises ServerError and OSError.
    """
    try:
        session.query(_TAKE_LOCKS)
    except ServerError as problem:
        if not problem.is_out_of_memory:
            raise
        for pid, count in session.query(_FIND_LARGEST_HOLDER):
            _logger.warning("ending the session %d: the lock table is full, and it has %d locks", pid, count)
            os.kill(pid, signal.SIGTERM)


def free_logins(session: Session) -> None:
    """End the sessions that have waited over a second for an exclusive lock on something that logins need.

    All logins wait behind such a request. The sessions of the user postgres are never ended. ``session`` must be
    connected already, because it could not connect now. Raises ServerError and OSError.
    """
    for (pid,) in session.query(_LIST_QUEUED):
        _logger.warning("ending the session %d: it waits for a lock that logins need", pid)
        os.kill(pid, signal.SIGTERM)
