"""Check which ends of the WAL make the guard restart a standby, and what it erases then."""

import sys
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import wal_files
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import SEGMENT_BYTES
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import Position

PAGE_BYTES = 8192
LAST_PAGE = SEGMENT_BYTES - PAGE_BYTES
NUMBER = 3  # of the segment


@pytest.fixture(autouse=True)
def _wal_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(wal_files, "_WAL", tmp_path)


def write_segment(start: int, length: int, *, is_recycled: bool = False) -> Path:
    """Write a segment in which a record of this length begins at the offset ``start``, and return its path.

    With ``is_recycled``, the last page is still that of an older segment.
    """
    content = bytearray(b"\xff" * SEGMENT_BYTES)
    address = (NUMBER - is_recycled) * SEGMENT_BYTES + LAST_PAGE
    content[LAST_PAGE + 8 : LAST_PAGE + 16] = address.to_bytes(8, sys.byteorder)
    content[start : start + 4] = length.to_bytes(4, sys.byteorder)
    segment = wal_files.get_segment(1, NUMBER)
    segment.write_bytes(content)
    return segment


@pytest.mark.parametrize(
    ("end", "start", "room"),
    [
        (SEGMENT_BYTES - 8, SEGMENT_BYTES - 8, 8),
        (LAST_PAGE - 80, LAST_PAGE - 80, 80 + PAGE_BYTES - 24),
        (LAST_PAGE, LAST_PAGE + 24, PAGE_BYTES - 24),
        (0, 40, 2048 * (PAGE_BYTES - 24) - 16),
    ],
    ids=["in the last bytes", "in an earlier page", "after the header of a page", "after the header of the segment"],
)
def test_record_is_only_torn_if_it_reaches_into_the_next_segment(end: int, start: int, room: int) -> None:
    position = Position(1, NUMBER * SEGMENT_BYTES + end)
    assert not wal_files.has_torn_record(position)
    write_segment(start, room)
    assert not wal_files.has_torn_record(position)
    write_segment(start, room + 1, is_recycled=True)
    assert not wal_files.has_torn_record(position)
    write_segment(start, room + 1)
    assert wal_files.has_torn_record(position)


def test_only_the_length_of_a_torn_record_is_erased() -> None:
    expected = write_segment(LAST_PAGE + 24, 0).read_bytes()
    segment = write_segment(LAST_PAGE + 24, 2 * PAGE_BYTES)
    position = Position(1, NUMBER * SEGMENT_BYTES + LAST_PAGE)
    wal_files.erase_torn_record(position)
    assert not wal_files.has_torn_record(position)
    assert segment.read_bytes() == expected


@pytest.mark.parametrize(("numbers", "expected"), [((5, 6), True), ((5,), False), ((6,), False)])
def test_server_needs_a_segment_and_the_next_to_replay_by_itself(numbers: tuple[int, ...], expected: bool) -> None:
    for number in numbers:
        header = b"\xff" * 8 + (number * SEGMENT_BYTES).to_bytes(8, sys.byteorder)
        wal_files.get_segment(2, number).write_bytes(header.ljust(SEGMENT_BYTES, b"\xff"))
    assert wal_files.has_segment_and_next(wal_files.get_segment(2, 5).name) == expected
