# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Read and repair the files in ``pg_wal``, without a server that answers queries.

A member's position in an election comes from these files, so they must never hold less than the member has confirmed.
Two habits of PostgreSQL work against that:

- A standby fetches the segment in which a new timeline begins again from its first byte, into a file of zeros. It then
  prefers that file to the whole file of the older timeline.
- A standby adopts a timeline as soon as it has its history file. If it is promoted before it has reached that timeline,
  the history that it writes is wrong.

``prepare_start`` undoes both. A third habit would make a standby confirm commits that it does not have. If its WAL ends
with an incomplete record that reaches into the next segment, it asks a new primary for that next segment, although the
new timeline begins in the one before. ``erase_torn_record`` prevents that.

The functions that read or write files raise OSError and WalError.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from .backup.archive import SEGMENT_BYTES, get_number, is_replayed, parse_forks
from .election.election import Position
from .files import sync, write_file
from .places import FILES, NEXT_TIMELINE

_WAL = FILES / "pg_wal"
_SEGMENTS, _HISTORIES = 24 * "[0-9A-F]", "????????.history"  # patterns for the names of files
_PAGE_BYTES = 8192
_PAGE_HEADER_BYTES = 24
_SEGMENT_HEADER_BYTES = 40
_ALIGNMENT = 8
_LENGTH_BYTES = 4  # the first field of a WAL record is its length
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
    """Report that PostgreSQL's control file or its WAL cannot be read."""


class Control(NamedTuple):
    """Hold the facts that the guard needs from PostgreSQL's control file."""

    checkpoint: Position
    minimum: Position  # up to where a standby must replay before its data is consistent. Zero if there is no limit
    is_whole_standby: bool  # it recovers as a standby, and is not waiting for the end of a copy or a rewind

    @property
    def timeline(self) -> int:
        """Return the highest timeline that the control file names, for its checkpoint or its minimum recovery point."""
        return max(self.checkpoint.timeline, self.minimum.timeline)


class Commit(NamedTuple):
    """Describe the WAL record with which a transaction ends, which can also be the WAL record of a rollback."""

    lsn: int  # where the record begins
    time: str  # in UTC and in TIME_FORMAT, so texts sort as their times do


def parse_lsn(text: str) -> int:
    """Convert an LSN as PostgreSQL writes it, such as ``0/3000060``, to a number of bytes."""
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def format_lsn(lsn: int) -> str:
    """Format an LSN as PostgreSQL writes it, such as ``0/3000060``."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def read_control() -> Control:
    """Run pg_controldata, and return the checkpoint, the minimum recovery point and whether the data is whole.

    Raises WalError if the control file is missing or damaged.
    """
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
    """Return the highest timeline of which this member has a history file, or 1 if it has none."""
    return max(_list_histories(), default=1)


def read_forks(timeline: int) -> tuple[Position, ...]:
    """Read the history file of this timeline, and return the position at which each earlier timeline ends.

    The result is empty for the timeline 1, and for a timeline that was skipped. Raises OSError if the file is missing.
    """
    return parse_forks(_get_history(timeline).read_text()) if timeline > 1 else ()


def get_segment(timeline: int, number: int) -> Path:
    """Return the path in ``pg_wal`` of the segment file with this timeline and number, whether or not it exists."""
    high, low = divmod(number, 256)
    return _WAL / f"{timeline:08X}{high:08X}{low:08X}"


def list_segments() -> list[str]:
    """Return the names of all segment files, also of those that PostgreSQL has only prepared for later."""
    return [path.name for path in _list_files(_SEGMENTS)]


def find_oldest_lsn(segments: Iterable[str], end: Position, forks: Sequence[Position]) -> int:
    """Return the LSN from which on these segment files have all WAL up to ``end``, without a hole.

    ``forks`` is the history of the timeline of ``end``. A replica cannot stream from an earlier position, even if a
    file for that position has stayed behind. ``segments`` are file names. The segment that contains ``end`` is taken to
    exist.
    """
    numbers = {get_number(name) for name in segments if is_replayed(name, end.timeline, forks)}
    oldest = end.lsn // SEGMENT_BYTES
    while oldest - 1 in numbers:
        oldest -= 1
    return oldest * SEGMENT_BYTES


def has_segment_and_next(name: str) -> bool:
    """Check whether the named segment file, and the one that follows it on the same timeline, exist and have WAL.

    A server then needs no primary to replay the named segment. The next one alone does not show that, because a rewind
    can copy it from a primary that never had the named one.
    """
    return _is_written(_WAL / name) and _is_written(get_segment(int(name[:8], 16), get_number(name) + 1))


def find_end(control: Control, known: int = 0) -> Position:
    """Return the end of the last whole WAL record, which is as far as the server can replay without a primary.

    ``known`` is the end of a WAL record that the running server has replayed or can replay, or 0. It saves reading the
    WAL before that LSN.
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
    """Return the LSN after the WAL record that begins at ``start``, as PostgreSQL counts it.

    ``length`` is in bytes, without the headers of pages. ``is_switch`` says that the WAL record ends its segment.
    """
    end = start
    left = length + -length % _ALIGNMENT
    while left > (room := -end % _PAGE_BYTES):
        left -= room
        end = _skip_header(end + room)
    end += left
    return end + -end % SEGMENT_BYTES if is_switch else end


def has_torn_record(end: Position) -> bool:
    """Check whether an incomplete WAL record begins at ``end``, fills its segment, and continues in the next one.

    ``end`` is the end of the last whole record. A primary flushes each segment as soon as it is full, so a standby
    can have such a record if its primary was lost just then, or had no room for the next segment.
    """
    start = _skip_header(end.lsn)
    number, offset = divmod(start, SEGMENT_BYTES)
    boundary = (number + 1) * SEGMENT_BYTES
    try:
        with get_segment(end.timeline, number).open("rb") as file:
            length = int.from_bytes(os.pread(file.fileno(), _LENGTH_BYTES, offset), sys.byteorder)
            last_page = os.pread(file.fileno(), _PAGE_HEADER_BYTES, SEGMENT_BYTES - _PAGE_BYTES)
    except FileNotFoundError:
        return False
    is_full = _parse_address(last_page) == boundary - _PAGE_BYTES
    return is_full and find_record_end(start, length, is_switch=False) > boundary


def erase_torn_record(end: Position) -> None:
    """Set the length of the incomplete WAL record at ``end`` to zero, so that PostgreSQL finds no record there."""
    number, offset = divmod(_skip_header(end.lsn), SEGMENT_BYTES)
    segment = get_segment(end.timeline, number)
    with segment.open("r+b") as file:
        os.pwrite(file.fileno(), bytes(_LENGTH_BYTES), offset)
    sync(segment)


def _skip_header(lsn: int) -> int:
    """Return the LSN after the header of the page if a WAL page begins at ``lsn``, and otherwise ``lsn`` itself."""
    if lsn % _PAGE_BYTES:
        return lsn
    return lsn + (_PAGE_HEADER_BYTES if lsn % SEGMENT_BYTES else _SEGMENT_HEADER_BYTES)


def has_record_after(position: Position, *options: str) -> bool:
    """Check whether the files of the position's timeline have a whole WAL record at that position or later.

    ``options`` are passed to pg_waldump, for example to count only some kinds of WAL records.
    """
    dump = _dump(position, "--limit=1", *options)
    if dump and not dump.stdout and not _LAST_RECORD.search(dump.stderr):
        raise WalError(f"pg_waldump: {dump.stderr.strip()}")
    return bool(dump and dump.stdout)


def list_commits(start: Position) -> tuple[list[Commit], int]:
    """Return the commits and rollbacks from this position on in their order, and the LSN of the last whole record.

    Only the files of the position's timeline are read. The LSN is where the last WAL record of any kind begins, or that
    of ``start`` if there is none. The name of a prepared transaction can look like another line of the dump, so check a
    commit with ``is_real``. Raises WalError.
    """
    dump = _dump(start, "--rmgr=Transaction")
    if dump is None:
        return [], start.lsn
    if not (last := _LAST_RECORD.search(dump.stderr)):
        raise WalError(f"pg_waldump: {dump.stderr.strip()}")
    commits = sorted(Commit(parse_lsn(lsn), time) for lsn, time in _COMMIT.findall(dump.stdout))
    return commits, max(start.lsn, parse_lsn(last[1]))


def is_real(timeline: int, commit: Commit) -> bool:
    """Check that the WAL of this timeline really has this commit at its LSN, and that no user has forged it."""
    dump = _dump(Position(timeline, commit.lsn), "--limit=1")
    found = dump and _COMMIT.match(dump.stdout)
    return bool(found and Commit(parse_lsn(found[1]), found[2]) == commit)


def find_own_transactions(timeline: int, forks: Sequence[Position]) -> Position | None:
    """Return a position after which this member has transactions that a primary lacks, or None if it has none.

    ``timeline`` and ``forks`` are the history of that primary. Only the highest timeline of which this member has a WAL
    record is examined, and the result is None if that is the timeline of the primary. Raises WalError if such
    transactions could be in a part of the WAL that is damaged or missing.
    """
    for own in sorted({int(name[:8], 16) for name in list_segments()}, reverse=True):
        written = [number for number in _list_numbers(own) if _is_written(get_segment(own, number))]
        earlier = read_forks(own) if _get_history(own).exists() else ()
        beginning = earlier[-1].lsn if earlier else 0
        oldest = max(beginning, SEGMENT_BYTES * min(written, default=0))
        if own != timeline:
            shared = beginning
            if any(fork.timeline == own for fork in forks):
                shared = max(beginning, min(fork.lsn for fork in forks if fork.timeline >= own))
            position = Position(own, max(oldest, shared))
            if has_record_after(position, "--rmgr=Transaction"):
                return position
            _require_no_gap(Position(own, shared))
        # Only the timeline that it is on counts. What a rewind has left of older ones was given up then.
        if has_record_after(Position(own, oldest)):  # otherwise it has only begun to fetch this timeline
            return None
    return None


def _require_no_gap(start: Position) -> None:
    """Raise WalError if the WAL from this position on has records beyond the first one that cannot be read.

    pg_waldump takes a damaged record for the end of the WAL. But each record has the LSN of the one before it, so later
    pages give a gap away. Damage that reaches up to the last record looks like a write that a crash has torn.
    """
    scan = _dump(start, "--quiet")
    last = scan and _LAST_RECORD.search(scan.stderr)
    unread = max(start.lsn, parse_lsn(last[1]) + _ALIGNMENT) if last else start.lsn
    for address, page in _read_pages(Position(start.timeline, unread)):
        for offset in range(_PAGE_HEADER_BYTES, _PAGE_BYTES, _ALIGNMENT):
            earlier = int.from_bytes(page[offset : offset + _ALIGNMENT], sys.byteorder)
            if unread <= earlier < address + offset and earlier % _ALIGNMENT == 0:
                raise WalError(f"the WAL cannot be read after {format_lsn(unread)}")


def _read_pages(start: Position) -> Iterator[tuple[int, bytes]]:
    """Yield the LSN and the content of each page that was written on this timeline, from the page of ``start`` on.

    A page was written if its header has its own LSN. The first page of a file may be damaged too, so the two files in
    which reading can have stopped are searched whatever their first pages are.
    """
    first = start.lsn // SEGMENT_BYTES
    for number in _list_numbers(start.timeline):
        segment = get_segment(start.timeline, number)
        if number < first or (number > first + 1 and not _is_written(segment)):
            continue
        with segment.open("rb") as file:
            for address in range(number * SEGMENT_BYTES, (number + 1) * SEGMENT_BYTES, _PAGE_BYTES):
                page = file.read(_PAGE_BYTES).ljust(_PAGE_BYTES, b"\0")
                if address + _PAGE_BYTES > start.lsn and _parse_address(page) == address:
                    yield address, page


def _parse_address(page: bytes) -> int:
    """Return the LSN that the header of a WAL page gives as the page's own."""
    return int.from_bytes(page[8:16], sys.byteorder)


def prepare_start() -> None:
    """Repair ``pg_wal`` so that a standby starts with all its WAL, and without timelines it has not reached.

    The server must not run. The files of such a timeline are deleted, and the standby fetches them again from a primary
    that has the timeline in its history.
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
    """Make the next promotion begin the timeline ``number``, by placeholder history files for all lower numbers.

    PostgreSQL takes the first timeline for which there is no history file. Existing files are kept.
    """
    for unused in range(2, number):
        if not _get_history(unused).exists():
            write_file(_get_history(unused), _PLACEHOLDER)


def watch_for_timeline(number: int) -> bool:
    """Point the link ``NEXT_TIMELINE`` to the history file of this timeline, and return whether that file is missing.

    The link is gone for a moment, so the standby must have neither a password nor a WAL receiver.
    """
    NEXT_TIMELINE.unlink(missing_ok=True)
    NEXT_TIMELINE.symlink_to(_get_history(number))
    return not NEXT_TIMELINE.exists()


def restore_partial_segments(forks: Sequence[Position]) -> None:
    """Copy a primary's ``.partial`` files back to their segment names, where a timeline both begins and ends in one.

    ``forks`` is the history of the primary's timeline. The copies are not archived.

    A promotion renames the last segment of the old timeline to ``.partial``. But the WAL sender reads the end of the
    timeline before from just that file, so a replica that is a little behind could never stream.
    """
    for earlier, later in pairwise(forks):
        segment = get_segment(later.timeline, earlier.lsn // SEGMENT_BYTES)
        partial = segment.with_suffix(".partial")
        if partial.exists() and not segment.exists():
            # The file .done keeps the segment from being archived. A hard link would not do in place of copying the
            # file: PostgreSQL would recycle both names.
            (_WAL / "archive_status" / f"{segment.name}.done").touch()
            copy = _WAL / "restored-segment"
            shutil.copy(partial, copy)
            sync(copy)
            copy.replace(segment)


def _complete_first_segment(timeline: int) -> None:
    """Copy the WAL before the fork from the older timeline, if the first segment of this one has holes there.

    The segment file of ``timeline`` is changed in place, and nothing but zeros is overwritten. Nothing happens if the
    file of either timeline is missing.
    """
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
    """Return the highest timeline of which this member has a WAL record, as the position at which it begins.

    If no such timeline is above that of the control file, the result is the timeline of the control file with the LSN
    0.
    """
    for timeline in sorted(_list_histories(), reverse=True):
        if timeline <= control.timeline:
            break
        forks = read_forks(timeline)
        if forks and has_record_after(beginning := Position(timeline, forks[-1].lsn)):
            return beginning
    return Position(control.timeline, 0)


def _dump(start: Position, *options: str) -> subprocess.CompletedProcess[str] | None:
    """Run pg_waldump from this position on, and return its result, or None if there is no whole WAL record.

    Only the files of the position's timeline are read, up to the first that is missing or unwritten. The exit code is
    not checked, because pg_waldump also reports the end of the WAL as an error.
    """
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
    """Check that a segment file exists, and that its first page has the address that belongs to its name.

    A new file has zeros there, and a recycled file has older WAL.
    """
    try:
        with segment.open("rb") as file:
            header = file.read(_SEGMENT_HEADER_BYTES)
    except FileNotFoundError:
        return False
    return _parse_address(header) == get_number(segment.name) * SEGMENT_BYTES


def _list_numbers(timeline: int) -> list[int]:
    """Return the numbers of this timeline's segment files in ``pg_wal``, in ascending order."""
    return sorted(get_number(name) for name in list_segments() if int(name[:8], 16) == timeline)


def _list_histories() -> list[int]:
    """Return the timelines of which ``pg_wal`` has a history file, in ascending order."""
    return sorted(int(path.stem, 16) for path in _list_files(_HISTORIES))


def _list_files(pattern: str) -> list[Path]:
    """Return the files in ``pg_wal`` whose names match this shell pattern, or none if that folder is missing.

    Other errors are raised. From Python 3.12 on, ``Path.glob`` would hide errors, and so hide WAL.
    """
    try:
        return [path for path in _WAL.iterdir() if fnmatchcase(path.name, pattern)]
    except FileNotFoundError:
        return []


def _get_history(timeline: int) -> Path:
    """Return the path of the history file of this timeline."""
    return _WAL / f"{timeline:08X}.history"


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    """Run a program of PostgreSQL with English messages and times in UTC, and return its exit code and output."""
    environment = {"PATH": os.environ["PATH"], "LC_ALL": "C", "TZ": "UTC"}
    return subprocess.run(command, env=environment, capture_output=True, text=True, errors="replace", check=False)
