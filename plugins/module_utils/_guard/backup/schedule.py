# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Take the scheduled base backups of a PostgreSQL, and delete the backups that have expired.

This program runs beside the guard in each member. The members only use the store to agree on who takes a backup. If two
take a backup at once, that only costs space.
"""

from __future__ import annotations

import fcntl
import json
import logging
import math
import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import IO

from ..election import election
from ..election.election import PRIMARY, STANDBY, Position, State
from ..election.peers import ask_own_guard
from ..files import write_file
from ..places import BACKUP_ERROR, DROPPED, FILES, KEEP_DAYS, KEEP_PLACE, SURVEY, TEMPORARY, VOLUME, get_name
from ..session import ServerError, Session, read_replayed_timeline
from ..wal_files import parse_lsn
from . import wal
from .archive import SEGMENT_BYTES, TESTED, Archive, Base, get_number, make_tar_path
from .store import CHUNK, Store, StoreError, read_settings

NICE = 10  # the guard and PostgreSQL come first
_LOCK = TEMPORARY / "backup-lock"
_RUNNING = "running/"
_STEP_SECONDS = 2
_SURVEY_SECONDS, _DUE_SECONDS = 900, 15  # between two listings of the archive: normally, and while a backup is due
# How long a member waits for each member that comes before it, and how often it renews its object in running/.
_TURN_SECONDS = 60
_RETRY_SECONDS = 300
_logger = logging.getLogger(__name__)


def survey(store: Store) -> Archive:
    """List the archive in the store and return it, and write a summary of it for ``status`` and the metrics.

    The note that a WAL file was given up is deleted as soon as the listing itself can show the hole. Raises StoreError.
    """
    archive = store.read_archive()
    base = archive.bases[-1].ended if archive.bases else None
    times = {"base": base, "wal": archive.latest or None, "tested": archive.objects.get(TESTED)}
    own = SURVEY.with_suffix(f".{os.getpid()}")
    write_file(own, json.dumps({"times": times, "has_hole": bool(archive.bases) and not archive.is_whole}))
    own.replace(SURVEY)
    with suppress(FileNotFoundError):  # a hole only shows when the store has something after it
        name = DROPPED.read_text()
        if len(name) != 24 or get_number(name) <= max(archive.segments, default=-1):
            DROPPED.unlink()
    return archive


def _read_copy(store: Store, messages: IO[bytes]) -> Iterator[bytes]:
    """Run pg_basebackup and yield its compressed tar output, and raise ServerError at the end if it failed.

    ``messages`` is an open file that gets the error output of pg_basebackup. Meanwhile, this renews the object in the
    store that tells the other members that a backup is running.
    """
    options = ["--verbose", "--checkpoint=fast", "--format=tar", "--pgdata=-", "--wal-method=fetch", "--compress=1"]
    command = ["pg_basebackup", "--username=postgres", *options]
    signed = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=messages, env={**os.environ, "LC_ALL": "C"}) as copy:
        while copy.stdout and (chunk := copy.stdout.read(CHUNK)):
            yield chunk
            if time.monotonic() - signed > _TURN_SECONDS:
                signed = time.monotonic()
                store.write(_RUNNING + get_name(), b"")
    if copy.returncode:
        messages.seek(0)
        errors = re.findall(r"error: (.*)", messages.read().decode(errors="replace"))
        raise ServerError(f"pg_basebackup: {errors[0] if errors else 'it was killed'}")


def _upload_base(store: Store) -> Base:
    """Make a checkpoint, stream a base backup of this member into the store, and return its description.

    The backup does not count until the caller has written its completion marker.
    """
    began = int(time.time())
    with closing(Session()) as own, tempfile.TemporaryFile() as messages:
        # Without this, the backup of a quiet standby could end long before the standby's WAL does, and before a hole.
        own.query("CHECKPOINT")
        own.query("SELECT pg_create_physical_replication_slot('kubeblocks_backup', true, true)")  # for this session
        ((version,),) = own.query("SELECT current_setting('server_version_num')::int / 10000")
        store.upload(make_tar_path(began, get_name()), _read_copy(store, messages), shutil.disk_usage(VOLUME).total)
        messages.seek(0)
        start, end = map(parse_lsn, re.findall(r"log (?:start|end) point: (\S+)", messages.read().decode()))
    position = Position(read_replayed_timeline(), end)
    return Base(math.ceil(time.time()), began, get_name(), version, start // SEGMENT_BYTES, position)


def _read_keep_days(store: Store) -> float:
    """Return for how many days backups are kept. That is 0, which keeps all, unless it was set for this store.

    The number is a parameter of the local PostgreSQL. Raises ServerError.
    """
    with closing(Session()) as own:
        days, place = (own.query("SELECT current_setting(%s, true)", name)[0][0] for name in (KEEP_DAYS, KEEP_PLACE))
    return float(days or 0) if place == store.settings["place"] else 0


def take(store: Store) -> tuple[Base, int]:
    """Take a base backup of this member, and then delete the backups and WAL files that have expired.

    Returns the new backup, and the number of base backups that were deleted. Waits first for another backup that is
    running in this container. Raises StoreError and ServerError.
    """
    with _LOCK.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        store.write(_RUNNING + get_name(), b"")
        try:
            base = _upload_base(store)
            for history in FILES.glob("pg_wal/*.history"):  # they may be older than the archive, or were given up
                wal.upload(store, history)
            store.write(base.mark, base.mark.encode())
        finally:
            with suppress(StoreError):
                store.delete([_RUNNING + get_name()])
    BACKUP_ERROR.unlink(missing_ok=True)
    archive = survey(store)
    marks, files = archive.select_expired(archive.limit_time(time.time(), base), _read_keep_days(store))
    store.delete(marks)
    store.delete(files)
    return base, len(marks)


def find_turn(own: State, others: Sequence[State]) -> int | None:
    """Return this member's place in the order in which the members try to take a due base backup, from 0 to 2.

    The standbys come first, in the order of their names, and the primary always gets 2. Returns None if there is no
    elected primary, or if this member is neither that primary nor a standby that has voted for its timeline.
    """
    primary = next((each for each in [own, *others] if election.is_winner(each)), None)
    if primary is None:
        return None
    standbys = sorted(each.name for each in [own, *others] if each.role == STANDBY and each.number == primary.number)
    if own is primary:
        return election.MEMBERS - 1  # also while the standbys are only starting
    return standbys.index(own.name) if own.name in standbys else None


class Schedule:
    """Take a base backup in this member when one is due and no other member takes it."""

    def __init__(self) -> None:
        self._timeline = 0
        self._next = 0.0  # when to list the archive next, on the monotonic clock
        self._due: float | None = None  # since when a backup has been due while no member takes it
        self._seen: tuple[object, ...] = ()

    def step(self) -> None:
        """List the archive if it is time for that, and take a base backup if one is due for this member.

        Call this every few seconds. On a new primary, it also ends the current WAL segment, so that the failover is
        archived at once. Raises StoreError and ServerError.
        """
        own, others = ask_own_guard()
        if own is None or (turn := find_turn(own, others)) is None:
            return
        if own.role == PRIMARY and own.number != self._timeline:
            # The archive ends before the segment with the failover, and archive_timeout has just begun again.
            with closing(Session()) as primary:
                primary.query("SELECT pg_switch_wal()")
            self._timeline = own.number
        settings = read_settings()
        seen = (settings, (time.time() // 3600 - settings["hour"]) // 24, DROPPED.exists())
        if seen != self._seen or time.monotonic() >= self._next:
            self._seen, self._next = seen, time.monotonic() + _DUE_SECONDS
            self._take_if_due(Store(), own, turn)

    def _take_if_due(self, store: Store, own: State, turn: int) -> None:
        """Take a base backup if one is due, none is running, and the ``turn`` members before this one had time.

        Each of those members gets a minute. A standby that lags behind the archive takes no backup. This lists the
        archive in any case, and sets the time of the next listing.
        """
        archive = survey(store)
        if not archive.is_due(time.time(), store.settings["hour"]):
            BACKUP_ERROR.unlink(missing_ok=True)
            self._due, self._next = None, self._next if DROPPED.exists() else time.monotonic() + _SURVEY_SECONDS
            return
        signs = [stored for path, stored in archive.objects.items() if path.startswith(_RUNNING)]
        if any(abs(time.time() - stored) < 3 * _TURN_SECONDS for stored in signs):
            self._due, self._next = None, time.monotonic() + _TURN_SECONDS
            return
        self._due = self._due or time.monotonic()
        # The backup of a standby that lags would end before a hole.
        is_current = own.role == PRIMARY or own.position.lsn // SEGMENT_BYTES >= max(archive.segments, default=0)
        if is_current and time.monotonic() - self._due >= turn * _TURN_SECONDS:
            self._take(store)

    def _take(self, store: Store) -> None:
        """Take a base backup, and delete the backups that have expired.

        After a StoreError or a ServerError, this notes the error for ``status``, puts the next attempt off for five
        minutes, and raises the error again.
        """
        _logger.info("taking a base backup")
        try:
            base, expired = take(store)
        except (StoreError, ServerError) as problem:
            BACKUP_ERROR.write_text(str(problem))
            self._next = time.monotonic() + _RETRY_SECONDS  # meanwhile the other members can try
            raise
        _logger.info("%s is complete, and %d have expired", base.tar, expired)
        self._due, self._next = None, time.monotonic() + _DUE_SECONDS


def main() -> None:
    """Run the schedule of base backups for ever, at a low priority, and log each new error once."""
    os.nice(NICE)
    Path("/proc/self/comm").write_text("backups")
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s: backups: %(message)s")
    schedule = Schedule()
    said = ""
    while True:
        try:
            schedule.step()
        except (StoreError, ServerError, OSError) as problem:
            if str(problem) != said:
                _logger.warning("%s", said := str(problem))
        time.sleep(_STEP_SECONDS)


if __name__ == "__main__":
    main()
