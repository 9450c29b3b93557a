# Private to this collection.
"""Find the place in the WAL at which a restore to a time must stop: right after the last commit up to then.

With ``recovery_target_time``, PostgreSQL would go on until the first later commit. But some statements act before their
commit: ``DROP DATABASE`` has deleted the files by then, and ``setval`` has changed the sequence.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from itertools import takewhile

from .. import wal_files
from ..election.election import Position
from ..wal_files import Commit, WalError
from .archive import SEGMENT_BYTES, Archive, Base, Source, UnreachableError
from .store import StoreError
from .wal import download

_DOWNLOADS = 3  # at the same time
_AFTER_FORK = 3  # segments that are searched after a failover. A new primary ends its first segment at once
_LONGEST_RECORD = 2**30  # bytes
_DISORDER_SECONDS = 5  # a busy session can read the clock well before it writes its commit


def _fetch_segments(source: Source, archive: Archive, first: int, last: int) -> Iterator[int]:
    """Download the segments ``first`` to ``last`` into ``pg_wal`` in their order, and yield each number.

    All files are named as if they were of the archive's latest timeline.
    """
    with ThreadPoolExecutor(_DOWNLOADS) as pool:
        started: deque[Future[bytes]] = deque()
        for number in range(first, last + 1):
            for later in range(number + len(started), min(number + _DOWNLOADS, last + 1)):
                name = archive.segments[later]
                started.append(pool.submit(download, source.archive, name, sorted(archive.copies[name])))
            wal_files.get_segment(archive.timeline, number).write_bytes(started.popleft().result())
            yield number


def _find_first_real(timeline: int, commits: Sequence[Commit]) -> Commit | None:
    """Return the first of these commits that the WAL really has, or None. A user can forge lines of a dump."""
    return next((each for each in commits if wal_files.is_real(timeline, each)), None)


def _find_first_commit(source: Source, archive: Archive, fork: Position) -> Commit | None:
    """Return the first commit after the failover at ``fork``, or None if the next few segments have none.

    The segments are downloaded into ``pg_wal``. The result is also None if they cannot be downloaded or read.
    """
    first = fork.lsn // SEGMENT_BYTES
    numbers = [*takewhile(archive.segments.__contains__, range(first, first + _AFTER_FORK))]
    with suppress(StoreError, WalError):  # the restore itself needs none of this WAL
        for _number in _fetch_segments(source, archive, first, max(numbers, default=-1)):
            commits, _reached = wal_files.list_commits(Position(archive.timeline, fork.lsn))
            if commit := _find_first_real(archive.timeline, commits):
                return commit
    return None


def _require_clocks_in_order(source: Source, archive: Archive, later: Commit, limit: str) -> None:
    """Raise UnreachableError if the first commit after the next failover has a time no later than ``limit``.

    ``limit`` is the time to restore, in the format of ``Commit.time``. ``later`` is the first commit after that time,
    and only failovers after it count. Nobody could tell which of the two primaries' clocks was right. The check
    downloads segments into ``pg_wal``.
    """
    for fork in (each for each in archive.forks if each.lsn > later.lsn):
        first = _find_first_commit(source, archive, fork)
        if first and first.time <= limit:
            raise UnreachableError(
                f"the clocks of the members differed, so that time is ambiguous: a commit of {later.time} UTC comes "
                f"before a failover, and one of {first.time} UTC after it"
            )
        if first:
            return


def _require_steady_clock(timeline: int, commits: Sequence[Commit], later: Commit, limit: str) -> None:
    """Raise UnreachableError if the clock has gone back across the time ``limit`` within these commits.

    ``later`` is the first commit after ``limit``, which is a text in the format of ``Commit.time``. The clock has gone
    back if a commit that follows ``later`` in the WAL has a time up to ``limit``, and at least five seconds before that
    of ``later``.
    """
    moment = datetime.fromisoformat(later.time) - timedelta(seconds=_DISORDER_SECONDS)
    latest = min(limit, moment.strftime(wal_files.TIME_FORMAT))
    if found := _find_first_real(timeline, [each for each in commits if each > later and each.time <= latest]):
        raise UnreachableError(
            f"a clock has gone back, so that time is ambiguous: a commit of {later.time} UTC comes before one of "
            f"{found.time} UTC"
        )


def _find_segment_at(archive: Archive, commit: Commit) -> int:
    """Return the number of the segment that was being written at the time of this commit.

    The clock of a member or of the store decides, so that is a later segment than the one with this commit if the clock
    of the primary was ahead. The result is 0 if no archived segment was complete by then.
    """
    moment = datetime.fromisoformat(f"{commit.time}+00:00").timestamp()
    last = -1
    for number, name in archive.segments.items():
        for copy in archive.copies[name]:
            if min(copy.written + 1, archive.objects[copy.path] + _DISORDER_SECONDS) <= moment:  # in whole seconds
                last = max(last, number)
    return last + 1


def find_stop_point(source: Source, archive: Archive, base: Base, target: float) -> int:
    """Return the LSN before which a restore to the time ``target`` must replay all WAL records.

    That is just past the start of the last commit up to that time, or the end of ``base`` if there is no such commit.
    ``target`` is in seconds since the epoch. The search downloads segments into the folder ``pg_wal``, which must be
    empty. Raises StoreError and WalError. Raises UnreachableError if no later commit shows that the archive has all
    earlier commits, or if the times of the commits go back across the target.
    """
    limit = datetime.fromtimestamp(target, timezone.utc).strftime(wal_files.TIME_FORMAT)
    timeline = archive.timeline
    start = base.end.lsn
    last: Commit | None = None
    later: Commit | None = None
    enough = source.last  # the last segment that is read
    for number in _fetch_segments(source, archive, base.next_segment, source.last):
        commits, reached = wal_files.list_commits(Position(timeline, start))
        if not later and (later := _find_first_real(timeline, [each for each in commits if each.time > limit])):
            enough = _find_segment_at(archive, later)
        earlier = [each for each in reversed(commits) if each.time <= limit and (not later or each < later)]
        last = _find_first_real(timeline, earlier) or last
        if later:
            _require_steady_clock(timeline, commits, later, limit)
            if number >= enough:
                break
        for passed in range(start // SEGMENT_BYTES, reached // SEGMENT_BYTES):
            wal_files.get_segment(timeline, passed).unlink()
        start = reached
        if number * SEGMENT_BYTES - start > _LONGEST_RECORD:
            break
    if later:
        _require_clocks_in_order(source, archive, later, limit)
        return last.lsn + 1 if last else base.end.lsn
    hint = f". The last one is of {last.time} UTC" if last else ""
    if start // SEGMENT_BYTES < source.last:
        raise UnreachableError(f"the WAL is damaged before a commit after that time{hint}")
    raise UnreachableError(f"the archive has no commit after that time, so it may lack some before it{hint}")
