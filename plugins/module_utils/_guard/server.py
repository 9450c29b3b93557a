# Private to this collection.
"""Observe and control the PostgreSQL server in the guard's container.

Patroni starts and configures the server. Nothing that an election needs depends on SQL, because a standby with whole
data does not always answer queries.
"""

from __future__ import annotations

import logging
import os
import re
import signal
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from typing import Any, NamedTuple

from . import wal_files
from .backup.archive import SEGMENT_BYTES, get_number
from .election.election import EMPTY, PRIMARY, STANDBY, STANDBYS, STARTING, STOPPED, WARM, Position, Progress
from .election.health import ProgressMeter, WalSample
from .files import lock_starts, write_file
from .places import (
    DATA,
    END_LOCK_WAITERS,
    USED_RESERVE,
    VOLUME,
    find_processes,
    find_startup_segment,
    get_host,
    get_name,
    list_siblings,
    read_pid_file,
    read_process,
    read_run,
)
from .session import ServerError, Session
from .wal_files import parse_lsn

_PROBE = VOLUME / "probe"
_ANSWER_SECONDS = 1.0  # for which a query holds the guard up. Its answer may still come later
_RECEIVER_SECONDS = 1.0  # in which a WAL receiver should end, and for which one must last to count as streaming
_CONTROL_SECONDS = 0.5  # between two readings of the control file of a server that starts
# Planning these takes longer than running them. They read no table, which somebody could have locked.
_SETUP = """
SET lock_timeout = '200ms';
PREPARE observe_standby AS
SELECT pg_is_in_recovery(), pg_last_wal_replay_lsn(), CASE WHEN status = 'streaming' THEN pid END, written_lsn,
  last_msg_receipt_time::text, extract(epoch FROM clock_timestamp() - last_msg_receipt_time)::float8,
  extract(epoch FROM current_setting('wal_receiver_timeout')::interval)::float8
FROM pg_stat_get_wal_receiver();
PREPARE observe_primary (text[]) AS
SELECT left(pg_walfile_name(pg_current_wal_insert_lsn()), 8), pg_current_wal_flush_lsn(),
  coalesce(max(flush_lsn) FILTER (WHERE application_name = ANY ($1) AND phase IN ('streaming', 'stopping')), '0/0'),
  coalesce(bool_or(lower(wait_event) IN
    ('walwrite', 'walsync', 'walinitwrite', 'walinitsync', 'walinsert', 'walbufmapping')), false)
FROM pg_stat_get_activity(NULL) LEFT JOIN (SELECT pid, state AS phase, flush_lsn FROM pg_stat_get_wal_senders())
  AS senders USING (pid);
SET plan_cache_mode = force_generic_plan
"""
_END_READERS = """
SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)
WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid() AND EXISTS (
  SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup'
    AND wait_event IN ('RecoveryConflictSnapshot', 'RecoveryConflictTablespace', 'BufferPin', 'relation'))
"""
_FIND_DAMAGE = """
SELECT (SELECT NOT rolcanlogin FROM pg_authid WHERE rolname = session_user), ARRAY(
  SELECT slot_name::text FROM pg_get_replication_slots()
  WHERE wal_status = 'lost' AND NOT active AND replace(slot_name, '_', '-') = ANY (%s))
"""
_logger = logging.getLogger(__name__)


class Observation(NamedTuple):
    """Describe the role, the WAL position and the progress of the PostgreSQL server at one moment."""

    role: str
    run: str = ""  # differs for each start of the server. Empty if it does not run
    position: Position = Position()  # that of a standby has the timeline 0, and that of a warm standby is only rough
    forks: tuple[Position, ...] = ()  # where each earlier timeline ends in the history of a primary
    is_read_only: bool = False  # a primary is read-only because its volume was full
    quiet: float | None = None  # seconds since a standby has heard of its primary. None unless it streams
    idle: float = 0  # seconds since a standby has received WAL
    patience: float = 0  # the seconds of ``quiet`` after which a receiver ends unless it hangs, or 0
    replay: object = None  # changes while the server replays WAL

    @property
    def is_serving(self) -> bool:
        """Check whether the server is a primary that is not read-only, or a standby with a working WAL stream."""
        if self.role == PRIMARY:
            return not self.is_read_only
        return self.quiet is not None and not 0 < self.patience < self.quiet


class _StandbyRow(NamedTuple):
    """Hold the answer to the prepared statement ``observe_standby``."""

    is_in_recovery: bool
    replayed: str
    receiver: int | None  # the process ID of the WAL receiver, if it streams
    written: str | None
    message: str | None  # when its last message came, by the wall clock
    age: float | None  # the seconds since then
    patience: float


class _PrimaryRow(NamedTuple):
    """Hold the answer to the prepared statement ``observe_primary``."""

    timeline: str
    flushed: str
    confirmed: str
    is_writing: bool


class _ProcessStatus(NamedTuple):
    """Hold the ID of a process's parent, as postmaster.pid has it, and its processor time in clock ticks."""

    parent: str
    ticks: int


class _Change:
    """Measure for how long a value has stayed the same, without the wall clock, which can jump."""

    def __init__(self) -> None:
        self._value: object = None
        self._changed = self._seen = time.monotonic()

    def measure(self, value: object, age: float = 0) -> float:
        """Take the present value, and return for how many seconds it has been the same.

        ``age`` is for how many seconds the server says a new value has been so. That age only counts back to the
        previous call.
        """
        now = time.monotonic()
        if value != self._value:
            self._changed = min(now, max(self._seen, now - age))
        self._value = value
        self._seen = now
        return now - self._changed


class Server:
    """Observe the local PostgreSQL server for the guard, and repair or stop it.

    The methods raise OSError, ServerError and WalError. While one thread uses an instance, other threads may only read
    ``seen``, and call ``measure_progress``, ``was_confirmed_lately`` and ``probe_volume``.
    """

    def __init__(self) -> None:
        self.seen = Observation(STOPPED)  # the last observation
        self._session = Session(_SETUP)
        self._worker = ThreadPoolExecutor(1)  # a query can hang for ever, and the guard must not
        # The run that was asked, when that was, and its answer.
        self._question: tuple[str, float, Future[_StandbyRow | _PrimaryRow]] | None = None
        self._meter = ProgressMeter(time.monotonic())
        self._probe_began: float | None = None
        self._next_control = 0.0
        self._read = ("", 0)  # a run, and up to where its WAL has been read
        self._receiver = _Change()
        self._message = _Change()
        self._received = _Change()

    def observe(self) -> Observation:
        """Find out the present role and position of the server, keep them in ``seen``, and return them.

        This waits at most a second for the answer to a query.
        """
        self.seen = self._look()
        return self.seen

    def _look(self) -> Observation:
        """Return a new observation of the server, by SQL if it answers, and otherwise by its files and processes.

        A primary that does not answer keeps its last observation.
        """
        if not (DATA / "global/pg_control").exists():
            return Observation(EMPTY)
        run, status = read_run()
        if status not in ("starting", "ready"):
            return Observation(STOPPED, run)
        earlier = self.seen if self.seen.run == run else Observation(STARTING)
        # Each attempt to connect too early would be an error in its log.
        row = self._ask(run, is_primary=earlier.role == PRIMARY) if status == "ready" else None
        if row is None:
            return earlier if earlier.role == PRIMARY else self._look_without_sql(run, status, earlier)
        if isinstance(row, _PrimaryRow):
            return self._describe_primary(run, row, earlier)
        return self._describe_standby(run, row)

    def _ask(self, run: str, *, is_primary: bool) -> _StandbyRow | _PrimaryRow | None:
        """Query the server's role in the background, and return the row, or None if it failed or is not there yet.

        This waits until at most a second after the query began. No second query is sent while one is open, so a later
        call can return its row. A row from another run of the server than ``run`` is discarded.
        """
        if self._question is None:
            self._question = (run, time.monotonic(), self._worker.submit(self._query_role, is_primary=is_primary))
        asked_run, asked, answer = self._question
        if not wait([answer], max(0, asked + _ANSWER_SECONDS - time.monotonic())).done:
            return None
        self._question = None
        with suppress(ServerError):
            return answer.result() if asked_run == run else None
        return None

    def _query_role(self, *, is_primary: bool) -> _StandbyRow | _PrimaryRow:
        """Run the statement that observes a standby or a primary, whichever the server is, and return its row.

        ``is_primary`` says that the server is known to be a primary, so the statement for a standby is not tried first.
        """
        if not is_primary:
            row = _StandbyRow(*self._session.query("EXECUTE observe_standby")[0])
            if row.is_in_recovery:
                return row
        return _PrimaryRow(*self._session.query("EXECUTE observe_primary (%s)", list_siblings(get_name()))[0])

    def _describe_standby(self, run: str, row: _StandbyRow) -> Observation:
        """Turn the answer of a standby into an observation, and measure how long its stream has been quiet."""
        # A receiver that the primary turns away is also streaming for a moment.
        is_streaming = self._receiver.measure(row.receiver) >= _RECEIVER_SECONDS and row.receiver is not None
        quiet = self._message.measure(row.message, row.age or 0)
        return Observation(
            STANDBY,
            run,
            Position(0, parse_lsn(row.replayed)),
            quiet=quiet if is_streaming else None,
            idle=self._received.measure(row.written),
            patience=row.patience,
            replay=row.replayed,
        )

    def _describe_primary(self, run: str, row: _PrimaryRow, earlier: Observation) -> Observation:
        """Turn the answer of a primary into an observation, and pass its WAL positions to the progress meter.

        If ``earlier``, the last observation of this run, is not that of a primary, the meter begins again.
        """
        position = Position(int(row.timeline, 16), parse_lsn(row.flushed))
        forks = earlier.forks
        if earlier.role != PRIMARY:
            self._meter = ProgressMeter(time.monotonic())
            forks = wal_files.read_forks(position.timeline)
        self._meter.add(time.monotonic(), WalSample(position.lsn, parse_lsn(row.confirmed), row.is_writing))
        return Observation(PRIMARY, run, position, forks, is_read_only=USED_RESERVE.exists())

    def _look_without_sql(self, run: str, status: str, earlier: Observation) -> Observation:
        """Return an observation of a server that is no known primary, from its control file and its processes.

        The role is ``warm standby`` if the server recovers with whole data, and the position is then only rough.
        Otherwise the role is ``starting`` if ``status`` says so, and else ``stopped``. ``earlier`` is the last
        observation of this run.
        """
        segment = find_startup_segment()
        # One segment can take long. The processor time shows progress within it, but also grows while waiting for WAL.
        replay = (segment, _count_startup_ticks() if segment and wal_files.has_segment_and_next(segment) else 0)
        if earlier.role not in STANDBYS and not self._is_whole_standby():
            return Observation(STARTING if status == "starting" else STOPPED, run, replay=replay)
        receivers = [*find_processes("walreceiver").values()]
        streamed = re.findall(r"streaming (\S+)", " ".join(receivers))
        replayed = SEGMENT_BYTES * get_number(segment or 24 * "0")
        lsn = max(earlier.position.lsn, *map(parse_lsn, streamed), replayed, self._get_read_lsn(run))
        idle = self._received.measure(streamed)
        return Observation(WARM, run, Position(0, lsn), quiet=idle if streamed else None, idle=idle, replay=replay)

    def _is_whole_standby(self) -> bool:
        """Check by the control file whether the server recovers as a standby with whole data.

        The file is read at most twice a second, and the answer is False in between.
        """
        if time.monotonic() < self._next_control or not find_processes("startup"):
            return False
        self._next_control = time.monotonic() + _CONTROL_SECONDS
        return wal_files.read_control().is_whole_standby

    def read_end_of_wal(self) -> Position | None:
        """Read the WAL files of the standby that was last observed, and return where its WAL ends.

        Returns None if the server is no standby with whole data, or if that run of the server is over. Reading a long
        backlog can take longer than a candidate waits, so the next reading goes on where this one has ended.
        """
        standby = self.seen
        control = wal_files.read_control()
        if not control.is_whole_standby:
            return None
        known = max(self._get_read_lsn(standby.run), standby.position.lsn if standby.role == STANDBY else 0)
        position = wal_files.find_end(control, known)
        if not find_processes("startup") or read_run()[0] != standby.run:
            return None
        self._read = (standby.run, position.lsn)
        return position

    def _get_read_lsn(self, run: str) -> int:
        """Return the LSN up to which ``read_end_of_wal`` has read the WAL in this run of the server, or else 0."""
        last_run, lsn = self._read
        return lsn if last_run == run else 0

    def measure_progress(self) -> Progress:
        """Return for how long a primary has waited for its disk and its replicas, and if commits are confirmed.

        This uses the earlier observations and never waits, so it also works while the disk hangs. The result has no
        meaning for a standby.
        """
        return self._meter.measure(time.monotonic(), self._probe_began)

    def was_confirmed_lately(self) -> bool:
        """Check whether a replica has just confirmed new WAL of this primary. This never waits."""
        return self._meter.was_confirmed_lately(time.monotonic())

    def probe_volume(self) -> None:
        """Sync a byte to the volume of a primary, so that a disk that hangs is also noticed while nobody commits.

        This waits for as long as the disk hangs, and ``measure_progress`` counts that time as stalled. Errors are
        ignored. Nothing happens unless the server was last seen as a primary.
        """
        if self.seen.role != PRIMARY:
            return
        self._probe_began = time.monotonic()
        try:
            with suppress(OSError), open(_PROBE, "wb", buffering=0, opener=_open_in_place) as file:  # it may be full
                file.write(b"\n")
                os.fdatasync(file.fileno())
        finally:
            self._probe_began = None

    def _query(self, statement: str, *values: object) -> Sequence[Any]:
        """Run a statement and return its rows, or raise ServerError if the session is busy or takes over a second."""
        if self._question is None:
            answer = self._worker.submit(self._session.query, statement, *values)
            if wait([answer], _ANSWER_SECONDS).done:
                return answer.result()
        raise ServerError("PostgreSQL does not answer")

    def prepare_database(self) -> bool:
        """Set the passwords of the replicator and the rewinder, and ``synchronous_standby_names``, in a new database.

        Returns False, and changes nothing, if Patroni has to create its roles first. This has no time limit.
        """
        return self._worker.submit(self._session.prepare_database).result()

    def repair_primary(self) -> None:
        """Let the role postgres log in again, and drop the replication slots of members whose WAL is gone.

        Both faults would keep the members from working, and their repair cannot wait for a playbook.
        """
        ((is_locked_out, lost_slots),) = self._query(_FIND_DAMAGE, list_siblings(get_name()))
        if is_locked_out:
            _logger.warning("letting postgres log in again: Patroni and the guard need this role")
            self._query("ALTER ROLE postgres LOGIN")
        for slot in lost_slots:
            # PostgreSQL 18 lets nobody stream through it. Patroni creates it again.
            _logger.warning("dropping the slot %s, whose WAL is gone", slot)
            self._query("SELECT pg_drop_replication_slot(%s)", slot)

    def switch_segment(self) -> None:
        """Make a primary go on with its WAL in a new segment."""
        self._query("SELECT pg_switch_wal()")

    def end_readers(self) -> None:
        """End all other sessions that are in a transaction on a standby, if its replay waits for any session.

        Nothing happens unless the server was last seen as a standby that answers queries.
        """
        if self.seen.role == STANDBY and self._query(_END_READERS):
            _logger.info("ending the transactions that hold up the replay")

    def stop_as_standby(self) -> None:
        """Begin a fast shutdown of the server that was last observed, so that Patroni starts it again as a standby.

        This does not wait for the shutdown. On a primary, it first ends the sessions that wait for a lock. Nothing is
        stopped if the server has restarted since the observation.

        The file ``standby.signal`` is created. Without that file, or after an immediate shutdown, the server would
        start as a primary.
        """
        if self.seen.role == PRIMARY:
            with suppress(ServerError):
                self._query(END_LOCK_WAITERS)
        with lock_starts():
            if self._is_same_run():
                if not (DATA / "standby.signal").exists():
                    write_file(DATA / "standby.signal", "")
                _signal_postmaster(signal.SIGINT)

    def stop_without_torn_record(self, end: Position) -> None:
        """Begin a fast shutdown of the standby that was last observed, and erase the incomplete WAL record at ``end``.

        The shutdown is needed because the server keeps the beginning of that record in memory. Nothing happens if the
        server has restarted since the observation.
        """
        with lock_starts():  # so that the next run does not read the record again
            if self._is_same_run():
                _signal_postmaster(signal.SIGINT)  # first: if the guard is killed now, it finds the record again
                wal_files.erase_torn_record(end)

    def _is_same_run(self) -> bool:
        """Check whether the server that was last observed is still running."""
        return bool(self.seen.run) and read_run()[0] == self.seen.run


def _count_startup_ticks() -> int:
    """Return the processor time of the process that replays the WAL, in clock ticks, or 0 if there is none."""
    for pid in find_processes("startup"):
        if status := _read_status(pid):
            return status.ticks
    return 0


def _read_status(pid: int) -> _ProcessStatus | None:
    """Return what ``/proc/PID/stat`` says about a process, or None if the process has ended."""
    fields = read_process(pid, "stat").rpartition(")")[2].split()
    return _ProcessStatus(parent=fields[1], ticks=int(fields[11]) + int(fields[12])) if fields else None


def _open_in_place(path: str, _flags: int) -> int:
    """Open or create a file for writing without truncating it, as an ``opener`` for ``open``."""
    return os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)


def end_receivers() -> bool:
    """Send SIGTERM to the WAL receivers that exist now, and return whether all have ended within a second."""
    receivers = {*find_processes("walreceiver")}
    for pid in receivers:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    end = time.monotonic() + _RECEIVER_SECONDS
    while not receivers.isdisjoint(find_processes("walreceiver")):
        if time.monotonic() > end:
            return False
        time.sleep(0.01)
    return True


def connect_at_once() -> None:
    """Make a standby that has just got its password connect now, because no commit is confirmed until it has.

    This ends the present WAL receiver, and waits up to a second for that, but not for the new connection. A receiver
    that has started without the password would only fail after several round trips.
    """
    end_receivers()
    postmaster = read_pid_file()[:1]
    for pid in find_processes("startup"):
        # The shell of restore_command begins with the same title. If a signal ends that shell, the server stops.
        if (status := _read_status(pid)) and status.parent in postmaster:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGHUP)  # this ends its pause between two attempts


def promote(run: str, number: int) -> None:
    """Ask this run of the server to replay all its WAL, and to become the primary of the timeline ``number``.

    This does not wait for the promotion. Nothing happens if the server has restarted or stopped since ``run`` was read,
    or does not recover any more.
    """
    with lock_starts():
        if read_run()[0] == run and find_processes("startup"):
            wal_files.skip_timelines(number)
            (DATA / "promote").touch()  # as pg_ctl does. A server that starts deletes this file
            _signal_postmaster(signal.SIGUSR1)


def is_set_to_follow(primary: str) -> bool:
    """Check whether Patroni has configured the local standby to stream from this primary."""
    return f"host={get_host(primary)} " in (DATA / "postgresql.conf").read_text()


def _signal_postmaster(number: signal.Signals) -> None:
    """Send a signal to the process that postmaster.pid names, if that file exists."""
    for pid in read_pid_file()[:1]:
        os.kill(int(pid), number)
