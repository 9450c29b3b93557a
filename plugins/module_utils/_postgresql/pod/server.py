# Private to this collection.
"""What the guard asks of the PostgreSQL in its container, and does to it. Patroni starts it and configures it."""

from __future__ import annotations

import logging
import os
import re
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, NamedTuple

from .archive import SEGMENT_BYTES, parse_forks
from .election import EMPTY, PRIMARY, STANDBY, STARTING, STOPPED, Position
from .files import write_file
from .passwords import get_password
from .places import (
    DATA,
    GUARDED,
    PORT,
    REWINDER,
    TEMPORARY,
    USED_RESERVE,
    get_host,
    get_name,
    make_standby_names,
    read_pid_file,
    read_server_status,
)

_WAL = DATA / "pg_wal"
_HEADER_BYTES = 40
_END_OF_WAL = "could not find (a valid record|file)|error in WAL record"  # as pg_waldump says it
_UNUSED = "# No member has written this timeline, as far as this one knows.\n"
# Planning it takes longer than running it. A receiver that the primary turns away is also streaming for a moment.
_PREPARE = """
PREPARE observe AS
SELECT pg_is_in_recovery(), status = 'streaming' AND backend_start < now() - interval '1 s',
  extract(epoch FROM clock_timestamp() - last_msg_receipt_time),
  extract(epoch FROM current_setting('wal_receiver_timeout')::interval),
  CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END,
  CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) END,
  (SELECT rolcanlogin FROM pg_roles WHERE rolname = session_user)
FROM (SELECT) AS always LEFT JOIN (pg_stat_wal_receiver JOIN pg_stat_activity USING (pid)) ON true
"""
# pg_stat_wal_receiver lacks one that is still connecting.
_RECEIVERS = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walreceiver'"
_REPLAY = """
SELECT wait_event, coalesce(pg_last_wal_receive_lsn(), '0/0'), pg_last_wal_replay_lsn()
FROM pg_stat_activity WHERE backend_type = 'startup'
"""
_WAITS_FOR_WAL = ("RecoveryRetrieveRetryInterval", "RecoveryWalStream")
_WAITS_FOR_READERS = ("RecoveryConflictSnapshot", "RecoveryConflictTablespace", "BufferPin", "relation")
_END_READERS = """
SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid()
"""
_logger = logging.getLogger(__name__)


class ServerError(Exception):
    """PostgreSQL does not answer, or with an error."""


class Observation(NamedTuple):
    """``position``: of a standby without its timeline. ``quiet``: seconds since it has heard of its primary, None
    unless it streams. ``is_locked_out``: on this primary, postgres may not log in any more.
    ``is_read_only``: a primary, because its volume was full. ``patience``: the seconds of ``quiet`` after which a
    receiver ends unless it hangs, or 0."""

    role: str
    position: Position = Position()
    forks: tuple[Position, ...] = ()
    quiet: float | None = None
    is_locked_out: bool = False
    is_read_only: bool = False
    patience: float = 0

    @property
    def is_serving(self) -> bool:
        if self.role == PRIMARY:
            return not self.is_read_only
        return self.quiet is not None and not 0 < self.patience < self.quiet


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def _connect(**options: str) -> Any:
    import psycopg2  # the image has it, and the Ansible host does not

    own = "-c search_path=pg_catalog -c synchronous_commit=local -c statement_timeout=0 -c log_statement=none"
    own += " -c default_transaction_read_only=off -c pg_stat_statements.track=none"  # it sets passwords
    connection = psycopg2.connect(
        host=str(TEMPORARY), port=PORT, user="postgres", application_name="guard", options=own, **options
    )
    connection.autocommit = True
    return connection


class Server:
    """Not for several threads at once. All methods raise ServerError."""

    def __init__(self) -> None:
        self._connection: Any = None

    def query(self, statement: str, *values: object) -> Sequence[Any]:
        import psycopg2

        try:
            if self._connection is None:
                self._connection = _connect(dbname="postgres")
                self._connection.cursor().execute(_PREPARE)
            cursor = self._connection.cursor()
            cursor.execute(statement, values or None)
            return cursor.fetchall() if cursor.description else []
        except psycopg2.Error as problem:
            self._connection = None
            raise ServerError(str(problem).strip()) from problem

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()

    def observe(self) -> Observation:
        if not (DATA / "global/pg_control").exists():
            return Observation(EMPTY)
        # Each attempt to connect too early would be an error in its log.
        status = read_server_status()
        if status != "ready":
            return Observation(STARTING if status == "starting" else STOPPED)
        try:
            ((is_standby, streams, quiet, patience, lsn, timeline, may_log_in),) = self.query("EXECUTE observe")
        except ServerError:
            return Observation(STOPPED)
        if is_standby:
            seconds = float(quiet) if streams else None
            return Observation(STANDBY, Position(0, parse_lsn(lsn)), (), seconds, patience=float(patience))
        position = Position(int(timeline, 16), parse_lsn(lsn))
        forks = _read_forks(position.timeline)
        return Observation(PRIMARY, position, forks, is_locked_out=not may_log_in, is_read_only=USED_RESERVE.exists())

    def read_final_position(self, seconds: float) -> Position | None:
        """Of a standby without the password for streaming: after its receiver has ended, and all is replayed.

        None if it does not get there in this time. Time never makes a position final.
        """
        end = time.monotonic() + seconds
        # A receiver that starts later finds no password.
        receivers = {pid for (pid,) in self.query(_RECEIVERS)}
        for pid in receivers:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
        while time.monotonic() < end:
            has_ended = receivers.isdisjoint(pid for (pid,) in self.query(_RECEIVERS))
            if has_ended and (position := self._read_end_of_wal()):
                return position
            time.sleep(0.02)
        if any(wait in _WAITS_FOR_READERS for wait, _received, _replayed in self.query(_REPLAY)):
            _logger.info("ending the transactions that hold up the replay")
            self.query(_END_READERS)
        return None

    def _read_end_of_wal(self) -> Position | None:
        rows = self.query(_REPLAY)
        if not rows or rows[0][0] not in _WAITS_FOR_WAL:
            return None
        _wait, received, replayed = rows[0]
        position = Position(read_replayed_timeline(), parse_lsn(replayed))
        # More than was replayed can be half a record. After a restart, it does not know what it has received.
        if not 0 < parse_lsn(received) <= position.lsn and has_record_after(position):
            return None
        return position if [row[2] for row in self.query(_REPLAY)] == [replayed] else None

    def promote(self, number: int) -> None:
        """To this timeline. PostgreSQL takes the first number for which there is no history."""
        for unused in range(2, number):
            if not _get_history(unused).exists():
                write_file(_get_history(unused), _UNUSED)
        self.query("SELECT pg_promote(true, 10)")

    def allow_login(self) -> None:
        """Without it, no member would work after its next start, and nobody could get in to correct that."""
        _logger.warning("letting postgres log in again: Patroni and the guard need this role")
        self.query("ALTER ROLE postgres LOGIN")

    def prepare_database(self) -> bool:
        """Set what Patroni must not know or change. False if it has to create its roles first."""
        from psycopg2.extensions import encrypt_password

        if not self.query("SELECT 1 FROM pg_roles WHERE rolname = %s", REWINDER):
            return False
        for account in GUARDED:
            password = get_password(account)
            self.query(
                f"ALTER ROLE {account} PASSWORD %s",
                encrypt_password(password, account, self._connection, "scram-sha-256"),
            )
        # This wins over Patroni's file, in which Patroni empties it if etcd has certain keys. Copies take it along.
        self.query("ALTER SYSTEM SET synchronous_standby_names = %s", make_standby_names(get_name()))
        self.query("SELECT pg_reload_conf()")
        return True


def accepts(member: str, account: str, password: str) -> bool:
    """Whether the server of another member lets this account in."""
    import psycopg2

    kind = {"dbname": "postgres"} if account == REWINDER else {"replication": "true"}
    with suppress(psycopg2.Error):
        psycopg2.connect(host=get_host(member), user=account, password=password, connect_timeout=2, **kind).close()
        return True
    return False


def stop_as_standby() -> None:
    """Patroni starts it again. Without the file, or after an immediate shutdown, that would be as a primary."""
    write_file(DATA / "standby.signal", "")
    os.kill(int(read_pid_file()[0]), signal.SIGINT)


def read_minimum_position() -> Position:
    """Up to where a standby must replay before it answers. Its timeline is 0 if it has none."""
    lines = _run("pg_controldata", str(DATA)).stdout.splitlines()
    values = {name: value.strip() for name, _colon, value in (line.partition(":") for line in lines)}
    timeline = int(values.get("Min recovery ending loc's timeline", 0))
    return Position(timeline, parse_lsn(values.get("Minimum recovery ending location", "0/0")))


def find_highest_timeline() -> int:
    """Of which this member knows."""
    return max((int(path.stem, 16) for path in _WAL.glob("????????.history")), default=1)


def remove_unused_histories() -> None:
    """Those that an interrupted promotion has left. PostgreSQL does not start if the last one is among them."""
    for path in sorted(_WAL.glob("????????.history"), reverse=True):
        if path.read_text() != _UNUSED:
            return
        path.unlink()


def has_record_after(position: Position) -> bool:
    """In the files of this timeline, or of a later one that it was about to enter. Raises ServerError if in doubt."""
    high, low = divmod(position.lsn, 2**32)
    for first in _WAL.glob(f"????????{high:08X}{low // SEGMENT_BYTES:08X}"):
        if int(first.name[:8], 16) < position.timeline or _is_unwritten(first):
            continue
        # Without these names, it takes the size of a segment from any file, and gives up if that is still unwritten.
        last = max(_WAL.glob(first.name[:8] + 16 * "?"))
        dump = _run("pg_waldump", f"--start={high:X}/{low:X}", "--limit=1", str(first), str(last))
        if dump.stdout.startswith("rmgr:"):
            return True
        if dump.returncode and not re.search(_END_OF_WAL, dump.stderr):
            raise ServerError(f"pg_waldump: {dump.stderr.strip()}")
    return False


def _is_unwritten(segment: Path) -> bool:
    with segment.open("rb") as file:
        return not any(file.read(_HEADER_BYTES))


def _get_history(timeline: int) -> Path:
    return _WAL / f"{timeline:08X}.history"


def _read_forks(timeline: int) -> tuple[Position, ...]:
    return parse_forks(_get_history(timeline).read_text() if timeline > 1 else "")


def read_replayed_timeline() -> int:
    """No function of SQL has it."""
    import psycopg2

    try:
        with closing(_connect(replication="true")) as connection:
            cursor = connection.cursor()
            cursor.execute("IDENTIFY_SYSTEM")
            return int(cursor.fetchone()[1])
    except psycopg2.Error as problem:
        raise ServerError(str(problem).strip()) from problem


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    environment = {"PATH": os.environ["PATH"], "LC_ALL": "C"}
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
