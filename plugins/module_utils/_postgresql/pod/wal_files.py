# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Reads and repairs the files in ``pg_wal``. None of this needs a server that answers queries.

A member's position in an election comes from these files, so they must never hold less than the member has confirmed.
Two habits of PostgreSQL work against that:

- A standby fetches the segment in which a new timeline begins again from its first byte, into a file of zeros. It then
  prefers that file to the whole one of the older timeline.
- A standby adopts a timeline as soon as it has its history file. If it is promoted before it has reached that
  timeline, the history that it writes is wrong.

``prepare_start`` undoes both. All functions raise OSError and WalError.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from .archive import SEGMENT_BYTES, get_number, is_replayed, parse_forks
from .election import Position
from .files import sync, write_file
from .places import FILES

_WAL = FILES / "pg_wal"
_SEGMENTS, _HISTORIES = 24 * "[0-9A-F]", "????????.history"  # patterns for the names of files
_PAGE_BYTES, _PAGE_HEADER_BYTES, _SEGMENT_HEADER_BYTES, _ALIGNMENT = 8192, 24, 40, 8
_PLACEHOLDER = "# No member has written this timeline, as far as this one knows.\n"
# What pg_waldump prints.
_NO_RECORD = "could not find a valid record"
_LAST_RECORD = re.compile(r"error in WAL record at ([0-9A-F]+/[0-9A-F]+)")
_RECORD = re.compile(r"rmgr: (\S+) +len \(rec/tot\): +\d+/ *(\d+),.*? desc: (\S*)")
# This has no wildcard, which could skip to the name that a user has given a prepared transaction.
_COMMIT = re.compile(
    r"(?m)^rmgr: Transaction +len \(rec/tot\): +\d+/ *\d+, tx: +\d+, lsn: ([0-9A-F]{1,8}/[0-9A-F]{1,8}), prev \S+ "
    r"desc: (?:COMMIT|ABORT)(?:_PREPARED \d+:)? ([-\d]+ [:.\d]+) UTC"
)
TIME_FORMAT = "%Y-%m-%d %H:%M:%S.%f"


class WalError(Exception):
    """The control file or the WAL cannot be read."""


class Control(NamedTuple):
    """The facts that the guard needs from the control file."""

    checkpoint: Position
    minimum: Position  # up to where a standby must replay before its data is consistent. Zero if there is no limit
    is_whole_standby: bool  # it recovers as a standby, and is not waiting for the end of a copy or a rewind

    @property
    def timeline(self) -> int:
        return max(self.checkpoint.timeline, self.minimum.timeline)


class Commit(NamedTuple):
    """The record with which a transaction ends. It can also be that of a rollback."""

    lsn: int  # where the record begins
    time: str  # in UTC and in TIME_FORMAT, so texts sort as their times do


def parse_lsn(text: str) -> int:
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def read_control() -> Control:
    """Run pg_controldata, and return what it says."""
    # PostgreSQL notes a backup in the control file before it renames the label, so the label is looked at first.
    has_label = (FILES / "backup_label").exists()
    done = _run("pg_controldata", str(FILES))
    if done.returncode or "WARNING" in done.stdout.upper() + done.stderr.upper():
        raise WalError("the control file is missing or damaged")
    values = dict(re.findall(r"(?m)^(.+?): *(.*)$", done.stdout))
    checkpoint = int(values["Latest checkpoint's TimeLineID"]), parse_lsn(values["Latest checkpoint location"])
    minimum = int(values["Min recovery ending loc's timeline"]), parse_lsn(values["Minimum recovery ending location"])
    is_standby = values["Database cluster state"] == "in archive recovery" and (FILES / "standby.signal").exists()
    is_whole = not has_label and not parse_lsn(values["Backup start location"])
    return Control(Position(*checkpoint), Position(*minimum), is_standby and is_whole)


def find_highest_timeline() -> int:
    """Return the highest timeline of which this member has heard."""
    return max(_list_histories(), default=1)


def read_forks(timeline: int) -> tuple[Position, ...]:
    """Return where each earlier timeline ends in the history of this one."""
    return parse_forks(_get_history(timeline).read_text()) if timeline > 1 else ()


def get_segment(timeline: int, number: int) -> Path:
    """Return the path of the segment file with this number."""
    high, low = divmod(number, 256)
    return _WAL / f"{timeline:08X}{high:08X}{low:08X}"


def list_segments() -> list[str]:
    """Return the names of all segment files, also of those that PostgreSQL has only prepared for later."""
    return [path.name for path in _list_files(_SEGMENTS)]


def find_oldest_lsn(segments: Iterable[str], end: Position, forks: Sequence[Position]) -> int:
    """Return the LSN from which on these segment files have all WAL up to ``end``. ``forks``: those of its timeline.

    A replica cannot stream from an earlier position, even if a file for that position has stayed behind.
    """
    numbers = {get_number(name) for name in segments if is_replayed(name, end.timeline, forks)}
    oldest = end.lsn // SEGMENT_BYTES
    while oldest - 1 in numbers:
        oldest -= 1
    return oldest * SEGMENT_BYTES


def has_segment_after(name: str) -> bool:
    """Check whether the segment that follows this one has WAL too."""
    return _is_written(get_segment(int(name[:8], 16), get_number(name) + 1))


def find_end(control: Control, known: int = 0) -> Position:
    """Return the end of the last whole record, which is as far as the server can replay without a primary.

    ``known``: the end of a record that the running server has replayed or can replay, or 0.
    It saves reading the WAL before it.
    """
    beginning = _find_reached_timeline(control)
    start = max(beginning.lsn, control.checkpoint.lsn, control.minimum.lsn, known)
    timeline = beginning.timeline
    scan = _dump(Position(timeline, start), "--quiet")
    if scan is None:
        return Position(timeline, start)
    last = _LAST_RECORD.search(scan.stderr)
    # Only the first line of a dump can be trusted: a user can put lines into a logical message.
    dump = last and _dump(Position(timeline, parse_lsn(last[1])), "--limit=1")
    record = dump and _RECORD.match(dump.stdout)
    if not (last and record):
        raise WalError(f"pg_waldump: {scan.stderr.strip()}")
    is_switch = (record[1], record[3]) == ("XLOG", "SWITCH")
    return Position(timeline, find_record_end(parse_lsn(last[1]), int(record[2]), is_switch=is_switch))


def find_record_end(start: int, length: int, *, is_switch: bool) -> int:
    """Return the LSN after a record, as PostgreSQL counts it. ``length`` is in bytes, without headers of pages."""
    end = start
    left = length + -length % _ALIGNMENT
    while left > (room := -end % _PAGE_BYTES):
        left -= room
        end += room
        end += _PAGE_HEADER_BYTES if end % SEGMENT_BYTES else _SEGMENT_HEADER_BYTES
    end += left
    return end + -end % SEGMENT_BYTES if is_switch else end


def has_record_after(position: Position, *options: str) -> bool:
    """Check whether the files of this timeline have a whole record there or later. ``options`` are of pg_waldump."""
    dump = _dump(position, "--limit=1", *options)
    if dump and not dump.stdout and not _LAST_RECORD.search(dump.stderr):
        raise WalError(f"pg_waldump: {dump.stderr.strip()}")
    return bool(dump and dump.stdout)


def list_commits(start: Position) -> tuple[list[Commit], int]:
    """Return the commits from this position on, in their order, and where the last whole record of any kind begins.

    The name of a prepared transaction can look like another line of the dump, so check a commit with ``is_real``.
    """
    dump = _dump(start, "--rmgr=Transaction")
    if dump is None:
        return [], start.lsn
    if not (last := _LAST_RECORD.search(dump.stderr)):
        raise WalError(f"pg_waldump: {dump.stderr.strip()}")
    commits = sorted(Commit(parse_lsn(lsn), time) for lsn, time in _COMMIT.findall(dump.stdout))
    return commits, max(start.lsn, parse_lsn(last[1]))


def is_real(timeline: int, commit: Commit) -> bool:
    """Check that the files of this timeline have this commit."""
    dump = _dump(Position(timeline, commit.lsn), "--limit=1")
    found = dump and _COMMIT.match(dump.stdout)
    return bool(found and Commit(parse_lsn(found[1]), found[2]) == commit)


def find_own_transactions(timeline: int, forks: Sequence[Position]) -> Position | None:
    """Return a position after which this member has transactions that a primary lacks, or None if it has none.

    ``timeline`` and ``forks`` are the history of that primary.
    """
    segments = [name for name in list_segments() if _is_written(_WAL / name)]
    for own in sorted({int(name[:8], 16) for name in segments}, reverse=True):
        first = SEGMENT_BYTES * min(get_number(name) for name in segments if int(name[:8], 16) == own)
        earlier = read_forks(own) if _get_history(own).exists() else ()
        beginning = max(first, earlier[-1].lsn if earlier else 0)
        if not has_record_after(Position(own, beginning)):
            continue  # it has only begun to fetch this timeline
        # Only the timeline that it is on counts. What a rewind has left of older ones was given up then.
        if own == timeline:
            return None
        shared = 0
        if any(fork.timeline == own for fork in forks):
            shared = min(fork.lsn for fork in forks if fork.timeline >= own)
        position = Position(own, max(beginning, shared))
        return position if has_record_after(position, "--rmgr=Transaction") else None
    return None


def prepare_start() -> None:
    """Let a standby start with all WAL that it has, and without timelines that it has not reached.

    The server must not run. It fetches such a timeline again from a primary that has it in its history.
    """
    control = read_control()
    for timeline in _list_histories():
        if timeline >= control.timeline:
            _complete_first_segment(timeline)
    reached = _find_reached_timeline(control).timeline
    # The segments go first, because they would not be noticed without their history.
    for pattern in (_SEGMENTS, _HISTORIES):
        for path in sorted(_list_files(pattern), reverse=True):
            if int(path.name[:8], 16) > reached:
                path.unlink()
    sync(_WAL)


def skip_timelines(number: int) -> None:
    """Make the next promotion take this number. PostgreSQL takes the first one for which there is no history."""
    for unused in range(2, number):
        if not _get_history(unused).exists():
            write_file(_get_history(unused), _PLACEHOLDER)


def restore_partial_segments(forks: Sequence[Position]) -> None:
    """Give a primary back the segments in which a timeline both begins and ends.

    A promotion renames the last segment of the old timeline to ``.partial``. But the WAL sender reads the end of the
    timeline before from just that file, so a replica that is a little behind could never stream.
    """
    for earlier, later in pairwise(forks):
        segment = get_segment(later.timeline, earlier.lsn // SEGMENT_BYTES)
        partial = segment.with_suffix(".partial")
        if partial.exists() and not segment.exists():
            # The mark keeps it from the archive. A link would not do: PostgreSQL would recycle both names.
            (_WAL / "archive_status" / f"{segment.name}.done").touch()
            copy = _WAL / "restored-segment"
            shutil.copy(partial, copy)
            sync(copy)
            copy.replace(segment)


def _complete_first_segment(timeline: int) -> None:
    """Copy the WAL before the fork from the older timeline, if the first segment of this one has holes there."""
    forks = read_forks(timeline)
    if not forks:
        return
    number, size = divmod(forks[-1].lsn, SEGMENT_BYTES)
    older = get_segment(forks[-1].timeline, number)
    newer = get_segment(timeline, number)
    if not (older.exists() and newer.exists()):
        return
    with older.open("rb") as source, newer.open("r+b") as target:
        whole = source.read(size)
        fetched = target.read(size)
        # Nothing but zeros is ever overwritten.
        if fetched != whole and not int.from_bytes(fetched, "big") & ~int.from_bytes(whole, "big"):
            target.seek(0)
            target.write(whole)
    sync(newer)


def _find_reached_timeline(control: Control) -> Position:
    """Return the highest timeline of which this member has a record, and an LSN at which or after which it has one."""
    for timeline in sorted(_list_histories(), reverse=True):
        if timeline <= control.timeline:
            break
        forks = read_forks(timeline)
        if forks and has_record_after(beginning := Position(timeline, forks[-1].lsn)):
            return beginning
    return Position(control.timeline, 0)


def _dump(start: Position, *options: str) -> subprocess.CompletedProcess[str] | None:
    """Run pg_waldump from this position on. Return None if there is no whole record."""
    first = start.lsn // SEGMENT_BYTES
    end = first
    while _is_written(get_segment(start.timeline, end)):
        end += 1
    if end == first:
        return None
    # pg_waldump stumbles over unwritten files in its folder, and waits five seconds for one that is missing. So it
    # gets a folder of its own, in which a file of zeros follows the WAL.
    with tempfile.TemporaryDirectory() as folder:
        links = [Path(folder, get_segment(start.timeline, number).name) for number in range(first, end + 1)]
        for link in links[:-1]:
            link.symlink_to(_WAL / link.name)
        with links[-1].open("wb") as zeros:
            zeros.truncate(SEGMENT_BYTES)
        done = _run("pg_waldump", f"--start={format_lsn(start.lsn)}", *options, str(links[0]), str(links[-1]))
    return None if _NO_RECORD in done.stderr else done


def _is_written(segment: Path) -> bool:
    """Check that its first page belongs there. A file that is new has zeros, and a recycled one has older WAL."""
    try:
        with segment.open("rb") as file:
            address = file.read(_SEGMENT_HEADER_BYTES)[8:16]
    except FileNotFoundError:
        return False
    return int.from_bytes(address, sys.byteorder) == get_number(segment.name) * SEGMENT_BYTES


def _list_histories() -> list[int]:
    return sorted(int(path.stem, 16) for path in _list_files(_HISTORIES))


def _list_files(pattern: str) -> list[Path]:
    """Return the files with such a name. From Python 3.12 on, ``Path.glob`` would hide errors, and so hide WAL."""
    try:
        return [path for path in _WAL.iterdir() if fnmatchcase(path.name, pattern)]
    except FileNotFoundError:
        return []


def _get_history(timeline: int) -> Path:
    return _WAL / f"{timeline:08X}.history"


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    environment = {"PATH": os.environ["PATH"], "LC_ALL": "C", "TZ": "UTC"}
    return subprocess.run(command, env=environment, capture_output=True, text=True, errors="replace", check=False)
