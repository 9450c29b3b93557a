# Private to this collection.
"""What the backups of one database have in the store, what can be restored from them, and what has expired.

Pure functions. Times are seconds since the epoch. A segment is a file of the WAL, and its number counts from the
first, on whichever timeline. The objects of an archive are:

- ``wal/NAME/TIME_SHA256_MEMBER.gz``: a segment or a history. Each member may upload its own copy.
- ``base/BEGAN_MEMBER.tar.gz``: a base backup. It only counts with its mark in ``done/``.
- ``running/MEMBER``: it is written each minute while this member takes one.
- ``tested``: it is written after a test has restored the archive.
"""

from __future__ import annotations

import calendar
import re
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from .election import PRIMARY, UNKNOWN_NUMBERS, Position, State, is_on_history

SEGMENT_BYTES, DAY = 2**24, 86400
TESTED = "tested"
WAL_NAME = re.compile(r"[0-9A-F]{24}|[0-9A-F]{8}\.history")
_FORMAT = "%Y%m%dT%H%M%SZ"
_TIME, _MEMBER, _HEX = r"(\d{8}T\d{6}Z)", "([-a-z0-9]+)", "([0-9A-F]+)"
_COPY = re.compile(rf"wal/({WAL_NAME.pattern})/{_TIME}_([0-9a-f]{{64}})_{_MEMBER}\.gz")
_TAR = re.compile(rf"base/{_TIME}_{_MEMBER}\.tar\.gz")
_MARK = re.compile(rf"done/{_TIME}_{_TIME}_{_MEMBER}_(\d+)_{_HEX}_{_HEX}_{_HEX}")


def format_time(seconds: float) -> str:
    return time.strftime(_FORMAT, time.gmtime(seconds))


def _parse_time(text: str) -> int:
    return calendar.timegm((int(text[:4]), *(int(text[start : start + 2]) for start in (4, 6, 9, 11, 13))))


def describe_time(seconds: float) -> str:
    """As restore_target_time takes it."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def get_number(name: str) -> int:
    """Of the segment with this name."""
    return int(name[8:16], 16) * 256 + int(name[16:], 16)


def parse_forks(history: str) -> tuple[Position, ...]:
    """Where each earlier timeline ends, from the content of a file ``.history``."""
    lines = re.findall(r"(?m)^(\d+)\t([0-9A-F]+)/([0-9A-F]+)", history)
    return tuple(Position(int(number), int(high, 16) << 32 | int(low, 16)) for number, high, low in lines)


def is_replayed(name: str, timeline: int, forks: Sequence[Position]) -> bool:
    """Decide whether PostgreSQL reads this segment file on its way to this timeline, whose history is ``forks``.

    If a timeline ends in a segment, there are several files for that segment. PostgreSQL reads that of the last one.
    """
    for fork in reversed(forks):
        if get_number(name) >= fork.lsn // SEGMENT_BYTES:
            break
        timeline = fork.timeline
    return int(name[:8], 16) == timeline


class Copy(NamedTuple):
    """Of a file of the WAL. ``written``: when the member last wrote to that file."""

    written: int
    digest: str
    path: str


def make_copy_path(name: str, written: int, digest: str, member: str) -> str:
    """rclone deletes an object to which two members upload at once. And where a timeline ends, they have different
    contents under one name."""
    return f"wal/{name}/{format_time(written)}_{digest}_{member}.gz"


def make_tar_path(began: int, member: str) -> str:
    return f"base/{format_time(began)}_{member}.tar.gz"


class Base(NamedTuple):
    """A base backup. ``version``: the major one. It has the WAL from the segment ``first`` up to ``end``."""

    ended: int
    began: int
    member: str
    version: int
    first: int
    end: Position

    @property
    def mark(self) -> str:
        times = f"{format_time(self.ended)}_{format_time(self.began)}"
        return f"done/{times}_{self.member}_{self.version}_{self.first:X}_{self.end.timeline:X}_{self.end.lsn:X}"

    @property
    def tar(self) -> str:
        return make_tar_path(self.began, self.member)

    @property
    def next_segment(self) -> int:
        """The first that it needs from the archive."""
        return self.end.lsn // SEGMENT_BYTES


def list_bases(paths: Sequence[str]) -> list[Base]:
    """Those that have a mark, the oldest first."""
    bases = []
    for match in filter(None, map(_MARK.fullmatch, paths)):
        first, timeline, lsn = (int(each, 16) for each in match.groups()[4:])
        with suppress(ValueError):  # somebody else has put it there
            ended, began = _parse_time(match[1]), _parse_time(match[2])
            bases.append(Base(ended, began, match[3], int(match[4]), first, Position(timeline, lsn)))
    return sorted(bases)


def list_copies(paths: Sequence[str]) -> dict[str, list[Copy]]:
    """By the name of their file."""
    copies: dict[str, list[Copy]] = {}
    for match in filter(None, map(_COPY.fullmatch, paths)):
        with suppress(ValueError):
            copy = Copy(_parse_time(match[2]), match[3], match[0])
            copies.setdefault(match[1], []).append(copy)
    return copies


def find_latest_history(paths: Sequence[str]) -> tuple[int, Copy | None]:
    """The highest timeline that has one. PostgreSQL itself would stop at the first number that was skipped."""
    copies = list_copies([path for path in paths if ".history/" in path])
    return (int(max(copies)[:8], 16), min(copies[max(copies)])) if copies else (1, None)


class Archive:
    """``objects``: path → when it was stored, by the clock of the store. ``history``: the content of the one that
    ``find_latest_history`` names.

    ``segments``: number → name, of those on the way to the latest timeline. ``bases``: those on that way.
    """

    def __init__(self, objects: Mapping[str, int], history: str) -> None:
        self.objects, self.copies = objects, list_copies([*objects])
        self.timeline, self.forks = find_latest_history([*objects])[0], parse_forks(history)
        names = [name for name in self.copies if "." not in name]
        self.segments = {get_number(name): name for name in names if is_replayed(name, self.timeline, self.forks)}
        self._marked = list_bases([*objects])
        latest = State("", None, PRIMARY, Position(self.timeline, 2**64), self.forks)
        self.bases = [each for each in self._marked if each.tar in objects and is_on_history(each.end, latest)]
        timelines = [*(int(name[:8], 16) for name in names), *(each.end.timeline for each in self._marked)]
        self._lacks_history = max(timelines, default=1) > self.timeline

    def select_before_loss(self, target: float) -> dict[str, int]:
        """The objects of the members that were given up after this time, if they have archived WAL that the last
        member lacked when it went on alone. Otherwise none."""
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
        """The last segment before a hole or the end."""
        number = base.next_segment
        while number in self.segments:
            number += 1
        return number - 1

    def find_end(self, base: Base) -> int:
        """The latest time that it can reach."""
        last = self.find_last(base)
        return max(base.ended, min(self.copies[self.segments[last]]).written if last >= base.next_segment else 0)

    def has_hole_after(self, base: Base) -> bool:
        return self._lacks_history or self.find_last(base) < max(self.segments, default=-1)

    @property
    def is_whole(self) -> bool:
        """Whether it can be restored to its end."""
        return bool(self.bases) and not self.has_hole_after(self.bases[-1])

    @property
    def latest(self) -> int:
        """When its database last wrote to it. 0 if it is empty."""
        stored = [seconds for path, seconds in self.objects.items() if path.startswith(("wal/", "done/"))]
        return max(stored, default=0)

    def list_spans(self) -> list[tuple[int, int]]:
        """From when to when it can be restored."""
        spans: list[tuple[int, int]] = []
        for base in self.bases:
            if spans and base.ended <= spans[-1][1]:
                spans[-1] = (spans[-1][0], max(spans[-1][1], self.find_end(base)))
            else:
                spans.append((base.ended, self.find_end(base)))
        return spans

    def choose_base(self, target: float | None) -> Base | None:
        """The latest one that reaches this time, or the end for None."""
        if target is None:
            return self.bases[-1] if self.is_whole else None
        return next((each for each in reversed(self.bases) if each.ended <= target <= self.find_end(each)), None)

    def list_files(self, base: Base, last: int) -> dict[str, list[Copy]]:
        """By name, all that a restore up to the segment ``last`` may read. The copies of a segment have the same
        records, because a timeline has one writer. After the last record, that of a replica can have other bytes."""
        names = [self.segments[number] for number in range(base.next_segment, last + 1)]
        histories = [f"{self.timeline:08X}.history"] if self.timeline > 1 else []
        return {name: sorted(self.copies[name]) for name in [*histories, *names]}

    def is_due(self, now: float, hour: int) -> bool:
        """Whether a base backup must be taken. ``hour``: of each day, in UTC."""
        return not self.is_whole or self.bases[-1].ended < now - (now - 3600 * hour) % DAY

    def limit_time(self, now: float, new: Base) -> float:
        """Return the earlier of a member's time and the time at which the store has received a new backup.

        One clock that is ahead must not make all backups look old. If the store does not list the backup, return 0.
        """
        return min(now, self.objects.get(new.mark, 0))

    def select_expired(self, now: float, days: float) -> tuple[list[str], list[str]]:
        """Marks, and what may be deleted after them. Each second of the last ``days`` stays reachable, and 0 keeps all
        that can be restored."""
        earlier = [each for each in self.bases if days and each.ended <= now - days * DAY]
        expired = [each for each in self._marked if earlier and _is_replaced(each, earlier[-1])]
        kept = [each for each in self._marked if each not in expired]
        needed = min(each.first for each in kept) if earlier else 0
        names = [name for name in self.copies if "." not in name and get_number(name) < needed]
        # A younger one may be about to get its mark.
        tars = {path for path, stored in self.objects.items() if _TAR.fullmatch(path) and stored < now - DAY}
        tars = (tars | {each.tar for each in expired}) - {each.tar for each in kept}
        segments = [copy.path for name in names for copy in self.copies[name]]
        return [each.mark for each in expired], [*sorted(tars), *segments]


def _get_writer(path: str) -> int:
    """The timeline of a file of the WAL, or of a mark. 0 for other objects."""
    if match := _COPY.fullmatch(path):
        return int(match[1][:8], 16)
    return next((each.end.timeline for each in list_bases([path])), 0)


def _is_replaced(base: Base, later: Base) -> bool:
    """By the WAL too, because the clock of a member may be wrong."""
    return base.ended < later.ended and base.end.lsn <= later.end.lsn


class Source(NamedTuple):
    """What a restore reads. ``archive``: its folder. ``mark``: of the base backup. ``last``: a segment. ``target``: a
    time, or None for the end. ``is_to_last``: all records up to the end of ``last`` are replayed."""

    archive: str
    mark: str
    last: int
    target: float | None
    is_to_last: bool


class UnreachableError(Exception):
    """No backup reaches what was asked for."""


def choose_archive(folders: Sequence[str]) -> str:
    """Return the only one of these archives. Raises UnreachableError.

    Nothing in several archives of one name tells production from a rehearsal, from staging, or from a first restore to
    a wrong time. The one that was written last is often not the one that is meant.
    """
    if len(folders) > 1:
        raise UnreachableError(f"{len(folders)} databases have had this name, and each has an archive")
    if not folders:
        raise UnreachableError("the store has no backup of it")
    return folders[0]


def choose_source(folder: str, archive: Archive, target: float | None, version: int) -> Source:
    """Return what a restore of this archive reads. ``target``: None for its end. Raises UnreachableError."""
    if base := archive.choose_base(target):
        if base.version != version:
            raise UnreachableError(f"it is of PostgreSQL {base.version}, and postgresql_version is {version}")
        # Only a later commit shows that the archive has all up to a time. None follows the end of a span.
        is_to_last = target in (None, archive.find_end(base))
        return Source(folder, base.mark, archive.find_last(base), target, is_to_last)
    if target is not None:
        raise UnreachableError(f"no backup reaches {describe_time(target)}")
    lacking = "a hole after its last base backup" if archive.bases else "no base backup"
    raise UnreachableError(f"its archive has {lacking}")
