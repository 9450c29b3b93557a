# Private to this collection.
"""Work out what the archive of one database contains, what can be restored from it, and what has expired.

The functions are pure. Times are seconds since the epoch. A segment is a file of the WAL, and its number counts from
the first segment, on whichever timeline. The objects of an archive are:

- ``wal/NAME/TIME_SHA256_MEMBER.gz``: a segment or a history file. Each member may upload its own copy of the file.
- ``base/BEGAN_MEMBER.tar.gz``: a base backup. It only counts when its completion marker exists in ``done/``.
- ``running/MEMBER``: is written each minute while this member takes a base backup.
- ``tested``: is written after a test has restored the archive.
"""

from __future__ import annotations

import calendar
import re
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from ..election.election import PRIMARY, UNKNOWN_NUMBERS, Position, State, is_on_history

SEGMENT_BYTES = 2**24
DAY = 86400
TESTED = "tested"
WAL_NAME = re.compile(r"[0-9A-F]{24}|[0-9A-F]{8}\.history")
_FORMAT = "%Y%m%dT%H%M%SZ"
_TIME = r"(\d{8}T\d{6}Z)"
_MEMBER = "([-a-z0-9]+)"
_HEX = "([0-9A-F]+)"
_COPY = re.compile(rf"wal/({WAL_NAME.pattern})/{_TIME}_([0-9a-f]{{64}})_{_MEMBER}\.gz")
_TAR = re.compile(rf"base/{_TIME}_{_MEMBER}\.tar\.gz")
_MARK = re.compile(rf"done/{_TIME}_{_TIME}_{_MEMBER}_(\d+)_{_HEX}_{_HEX}_{_HEX}")


def format_time(seconds: float) -> str:
    """Format seconds since the epoch for the path of an object, such as ``20260131T120000Z``."""
    return time.strftime(_FORMAT, time.gmtime(seconds))


def _parse_time(text: str) -> int:
    """Convert a time such as ``20260131T120000Z`` to seconds since the epoch."""
    return calendar.timegm((int(text[:4]), *(int(text[start : start + 2]) for start in (4, 6, 9, 11, 13))))


def describe_time(seconds: float) -> str:
    """Format seconds since the epoch as ``restore_target_time`` takes them, such as ``2026-01-31T12:00:00Z``."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def get_number(name: str) -> int:
    """Return the number of the WAL segment with this file name, counted from the start of the WAL.

    The timeline in the name is ignored. For example, ``000000070000000100000002`` has the number 258.
    """
    return int(name[8:16], 16) * 256 + int(name[16:], 16)


def parse_forks(history: str) -> tuple[Position, ...]:
    """Return the position at which each earlier timeline ends, from the content of a ``.history`` file."""
    lines = re.findall(r"(?m)^(\d+)\t([0-9A-F]+)/([0-9A-F]+)", history)
    return tuple(Position(int(number), int(high, 16) << 32 | int(low, 16)) for number, high, low in lines)


def is_replayed(name: str, timeline: int, forks: Sequence[Position]) -> bool:
    """Decide whether PostgreSQL reads this segment file when it replays the WAL up to this timeline.

    ``forks`` is the history of the timeline. If a timeline ends within a segment, there are several files for that
    segment, and PostgreSQL reads the file of the latest timeline.
    """
    for fork in reversed(forks):
        if get_number(name) >= fork.lsn // SEGMENT_BYTES:
            break
        timeline = fork.timeline
    return int(name[:8], 16) == timeline


class Copy(NamedTuple):
    """Describe one copy of a WAL file that a member has uploaded to the store."""

    written: int  # when the member last wrote to the WAL file
    digest: str  # the SHA-256 of the uncompressed content
    path: str


def make_copy_path(name: str, written: int, digest: str, member: str) -> str:
    """Return the path in the archive of a member's copy of a WAL file: ``wal/NAME/TIME_DIGEST_MEMBER.gz``.

    ``written`` is when the file was last written, in seconds since the epoch, and ``digest`` is the SHA-256 of its
    content. Each copy has its own path, because rclone deletes an object to which two members upload at once, and
    because the members have different contents under one file name where a timeline ends.
    """
    return f"wal/{name}/{format_time(written)}_{digest}_{member}.gz"


def make_tar_path(began: int, member: str) -> str:
    """Return the path in the archive of a member's base backup, such as ``base/20260131T120000Z_MEMBER.tar.gz``.

    ``began`` is when the backup began, in seconds since the epoch.
    """
    return f"base/{format_time(began)}_{member}.tar.gz"


class Base(NamedTuple):
    """Describe one base backup. Base backups sort by the time at which they ended."""

    ended: int
    began: int
    member: str
    version: int  # the major version of PostgreSQL
    first: int  # the number of the first WAL segment that the backup contains
    end: Position  # up to where the backup contains the WAL

    @property
    def mark(self) -> str:
        """Return the path of this backup's completion marker. The path contains all fields of the backup."""
        times = f"{format_time(self.ended)}_{format_time(self.began)}"
        return f"done/{times}_{self.member}_{self.version}_{self.first:X}_{self.end.timeline:X}_{self.end.lsn:X}"

    @property
    def tar(self) -> str:
        """Return the path of the tar file with the data of this backup."""
        return make_tar_path(self.began, self.member)

    @property
    def next_segment(self) -> int:
        """Return the number of the first WAL segment that a restore of this backup needs from the archive."""
        return self.end.lsn // SEGMENT_BYTES


def list_bases(paths: Sequence[str]) -> list[Base]:
    """Return the base backups whose completion markers are among these paths, the oldest first."""
    bases = []
    for match in filter(None, map(_MARK.fullmatch, paths)):
        first, timeline, lsn = (int(each, 16) for each in match.groups()[4:])
        with suppress(ValueError):  # a marker with an invalid time was not written by a member
            ended = _parse_time(match[1])
            began = _parse_time(match[2])
            bases.append(Base(ended, began, match[3], int(match[4]), first, Position(timeline, lsn)))
    return sorted(bases)


def list_copies(paths: Sequence[str]) -> dict[str, list[Copy]]:
    """Return the copies of WAL files that are among these paths, by the name of the WAL file."""
    copies: dict[str, list[Copy]] = {}
    for match in filter(None, map(_COPY.fullmatch, paths)):
        with suppress(ValueError):
            copy = Copy(_parse_time(match[2]), match[3], match[0])
            copies.setdefault(match[1], []).append(copy)
    return copies


def find_latest_history(paths: Sequence[str]) -> tuple[int, Copy | None]:
    """Return the highest timeline that has a history file among these paths, and a copy of that file.

    Returns ``(1, None)`` if there is no history file. PostgreSQL itself would stop its search at the first timeline
    number that was skipped.
    """
    copies = list_copies([path for path in paths if ".history/" in path])
    return (int(max(copies)[:8], 16), min(copies[max(copies)])) if copies else (1, None)


class Archive:
    """Describe the base backups and WAL files of one database, and the times to which they can be restored.

    ``objects`` maps each path to the time at which it was stored, by the clock of the store. ``history`` is the content
    of the history file that ``find_latest_history`` names.

    The attribute ``segments`` maps the number of each WAL segment to its file name, and ``bases`` lists the base
    backups, the oldest first. Both only have what lies in the history of the latest timeline.
    """

    def __init__(self, objects: Mapping[str, int], history: str) -> None:
        self.objects = objects
        self.copies = list_copies([*objects])
        self.timeline = find_latest_history([*objects])[0]
        self.forks = parse_forks(history)
        names = [name for name in self.copies if "." not in name]
        self.segments = {get_number(name): name for name in names if is_replayed(name, self.timeline, self.forks)}
        self._marked = list_bases([*objects])
        latest = State("", None, PRIMARY, Position(self.timeline, 2**64), self.forks)
        self.bases = [each for each in self._marked if each.tar in objects and is_on_history(each.end, latest)]
        timelines = [*(int(name[:8], 16) for name in names), *(each.end.timeline for each in self._marked)]
        self._lacks_history = max(timelines, default=1) > self.timeline

    def select_before_loss(self, target: float) -> dict[str, int]:
        """Return the objects from before a member went on alone, if a restore to ``target`` needs them, or else none.

        They are needed if the two other members were given up after the time ``target``, and had archived WAL that the
        last member lacked. The result maps paths to times as ``objects`` does, but lacks the WAL files and completion
        markers of that member's timeline and of all later timelines.
        """
        successors = [*(each.timeline for each in self.forks[1:]), self.timeline]
        for fork, timeline in zip(self.forks, successors, strict=False):
            is_later = all(target < each.written for each in self.copies.get(f"{timeline:08X}.history", ()))
            if timeline - fork.timeline < UNKNOWN_NUMBERS or not is_later:
                continue
            numbers = [get_number(name) for name in self.copies if "." not in name and int(name[:8], 16) < timeline]
            if max(numbers, default=-1) >= fork.lsn // SEGMENT_BYTES:
                return {path: stored for path, stored in self.objects.items() if _get_writer(path) < timeline}
        return {}

    def find_last(self, base: Base) -> int:
        """Return the number of the last WAL segment that can be replayed after this base backup.

        That is the segment before the first hole, or the last segment of the archive. If the archive has no WAL that
        continues the backup, the result is one less than ``base.next_segment``.
        """
        number = base.next_segment
        while number in self.segments:
            number += 1
        return number - 1

    def find_end(self, base: Base) -> int:
        """Return the latest time that a restore of this base backup can reach with the archived WAL.

        The time is in seconds since the epoch. It is when the last segment before a hole was written, and never earlier
        than the end of the backup.
        """
        last = self.find_last(base)
        return max(base.ended, min(self.copies[self.segments[last]]).written if last >= base.next_segment else 0)

    def has_hole_after(self, base: Base) -> bool:
        """Check whether a WAL segment or a history file is missing between this base backup and the archive's end."""
        return self._lacks_history or self.find_last(base) < max(self.segments, default=-1)

    @property
    def is_whole(self) -> bool:
        """Check whether the archive has a base backup from which it can be restored to its end."""
        return bool(self.bases) and not self.has_hole_after(self.bases[-1])

    @property
    def latest(self) -> int:
        """Return when the store last received a WAL file or a complete base backup, or 0 if it has neither.

        The time is in seconds since the epoch, by the clock of the store.
        """
        stored = [seconds for path, seconds in self.objects.items() if path.startswith(("wal/", "done/"))]
        return max(stored, default=0)

    def list_spans(self) -> list[tuple[int, int]]:
        """Return the periods to which the archive can be restored, each as its first and its last time.

        The times are in seconds since the epoch. The oldest period comes first, and periods that overlap are merged.
        The list is empty without a base backup.
        """
        spans: list[tuple[int, int]] = []
        for base in self.bases:
            if spans and base.ended <= spans[-1][1]:
                spans[-1] = (spans[-1][0], max(spans[-1][1], self.find_end(base)))
            else:
                spans.append((base.ended, self.find_end(base)))
        return spans

    def choose_base(self, target: float | None) -> Base | None:
        """Return the latest base backup from which a restore reaches the time ``target``, or None if none does.

        A ``target`` of None means the end of the archive.
        """
        if target is None:
            return self.bases[-1] if self.is_whole else None
        return next((each for each in reversed(self.bases) if each.ended <= target <= self.find_end(each)), None)

    def list_files(self, base: Base, last: int) -> dict[str, list[Copy]]:
        """Return the WAL files that a restore from this base backup up to the segment ``last`` may read.

        The result maps each file name to the copies of that file, and includes the history file of the latest timeline.
        All copies of a segment have the same WAL records, because a timeline has one writer. After the last WAL record,
        the copy from a replica can have other bytes.
        """
        names = [self.segments[number] for number in range(base.next_segment, last + 1)]
        histories = [f"{self.timeline:08X}.history"] if self.timeline > 1 else []
        return {name: sorted(self.copies[name]) for name in [*histories, *names]}

    def is_due(self, now: float, hour: int) -> bool:
        """Decide whether a new base backup must be taken.

        A backup is due if the archive cannot be restored to its end, or if no backup has ended since the clock last
        reached ``hour``, which is an hour of the day in UTC.
        """
        return not self.is_whole or self.bases[-1].ended < now - (now - 3600 * hour) % DAY

    def limit_time(self, now: float, new: Base) -> float:
        """Return the earlier of ``now`` and the time at which the store received the base backup ``new``.

        Both times are in seconds since the epoch. The result is 0 if the store does not list that backup. One clock
        that is ahead must not make all backups look old.
        """
        return min(now, self.objects.get(new.mark, 0))

    def select_expired(self, now: float, days: float) -> tuple[list[str], list[str]]:
        """Return two lists of paths to delete: the markers of expired base backups, and the tar and WAL files.

        The latest base backup that is at least ``days`` old at the time ``now`` is kept, and the backups and WAL
        segments before it expire. With 0 days, none of them expires. A tar file without a marker always expires after
        one day. The caller must delete the completion markers first.
        """
        earlier = [each for each in self.bases if days and each.ended <= now - days * DAY]
        expired = [each for each in self._marked if earlier and _is_replaced(each, earlier[-1])]
        kept = [each for each in self._marked if each not in expired]
        needed = min(each.first for each in kept) if earlier else 0
        names = [name for name in self.copies if "." not in name and get_number(name) < needed]
        # A tar file that is younger than a day may be about to get its completion marker.
        tars = {path for path, stored in self.objects.items() if _TAR.fullmatch(path) and stored < now - DAY}
        tars = (tars | {each.tar for each in expired}) - {each.tar for each in kept}
        segments = [copy.path for name in names for copy in self.copies[name]]
        return [each.mark for each in expired], [*sorted(tars), *segments]


def _get_writer(path: str) -> int:
    """Return the timeline of the WAL file or completion marker with this path, or 0 for other objects."""
    if match := _COPY.fullmatch(path):
        return int(match[1][:8], 16)
    return next((each.end.timeline for each in list_bases([path])), 0)


def _is_replaced(base: Base, later: Base) -> bool:
    """Check whether ``base`` has ended at an earlier time than ``later``, and at no higher LSN.

    The time alone is not enough, because a clock may be wrong.
    """
    return base.ended < later.ended and base.end.lsn <= later.end.lsn


class Source(NamedTuple):
    """Describe what a restore reads from the store, and how far it replays the WAL."""

    archive: str  # the folder of the archive in the bucket
    mark: str  # the path of the base backup's completion marker
    last: int  # the number of the last WAL segment that may be read
    target: float | None  # the time to restore, or None for the end of the archive
    is_to_last: bool  # all WAL records up to the end of the segment ``last`` are replayed


class UnreachableError(Exception):
    """Report that no backup can restore the database to the requested time."""


def choose_archive(folders: Sequence[str]) -> str:
    """Return the only folder in this list of archives, or raise UnreachableError if there are none or several.

    Nothing in several archives of one name tells production from a rehearsal, from staging, or from a first restore to
    a wrong time. The archive that was written last is often not the one that is meant.
    """
    if len(folders) > 1:
        raise UnreachableError(f"{len(folders)} databases have had this name, and each has an archive")
    if not folders:
        raise UnreachableError("the store has no backup of it")
    return folders[0]


def choose_source(folder: str, archive: Archive, target: float | None, version: int) -> Source:
    """Choose the base backup and the WAL with which this archive is restored to the time ``target``.

    ``folder`` is where ``archive`` is in the bucket, and is only copied into the result. A ``target`` of None means the
    end of the archive. ``version`` is the major version of PostgreSQL that will run the data. Raises UnreachableError
    if no backup reaches the target, or if the backup is of another major version.
    """
    if base := archive.choose_base(target):
        if base.version != version:
            raise UnreachableError(f"it is of PostgreSQL {base.version}, and postgresql_version is {version}")
        # Only a later commit shows that the archive has all commits up to a time. No commit follows the end of a
        # restorable period, so a restore to that time replays all WAL instead.
        is_to_last = target in (None, archive.find_end(base))
        return Source(folder, base.mark, archive.find_last(base), target, is_to_last)
    if target is not None:
        raise UnreachableError(f"no backup reaches {describe_time(target)}")
    lacking = "a hole after its last base backup" if archive.bases else "no base backup"
    raise UnreachableError(f"its archive has {lacking}")
