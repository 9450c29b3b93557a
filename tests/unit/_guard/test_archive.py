"""Test what can be restored from an archive, what expires, and when and where a base backup is taken."""

from itertools import combinations, product

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import (
    DAY,
    SEGMENT_BYTES,
    Archive,
    Base,
    UnreachableError,
    choose_archive,
    choose_source,
    make_copy_path,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.schedule import find_turn
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import (
    PRIMARY,
    STANDBY,
    STOPPED,
    Position,
    State,
    Vote,
)

START = 20000 * DAY  # in seconds since the epoch. The WAL segment with the number N ends N days later


def make_segment(number: int, timeline: int = 1, content: str = "a") -> dict[str, int]:
    """Return the path of an uploaded WAL segment, mapped to the time at which it was stored.

    That time is ``number`` days after ``START``. ``content`` is one hexadecimal digit from which the checksum is made,
    so another digit gives a different copy of the same segment.
    """
    name, written = f"{timeline:08X}{number // 256:08X}{number % 256:08X}", START + number * DAY
    return {make_copy_path(name, written, 64 * content, "db-0"): written}


def make_base(number: int, timeline: int = 1) -> Base:
    """Return a base backup that ends within the WAL segment ``number``, half a day before that segment ends."""
    ended, end = START + number * DAY - DAY // 2, Position(timeline, number * SEGMENT_BYTES + 100)
    return Base(ended, ended - 60, "db-1", 18, number, end)


def make_objects(bases: list[Base], *segments: dict[str, int]) -> dict[str, int]:
    """Return the objects of an archive with these base backups and WAL files, as paths with their times.

    Each base backup gives its tar file and its completion marker, both stored when the backup ended.
    """
    objects = {path: each.ended for each in bases for path in (each.mark, each.tar)}
    return objects | {path: stored for each in segments for path, stored in each.items()}


def make_history(timeline: int) -> dict[str, int]:
    """Return the path of this timeline's uploaded history file, mapped to the time ``START``."""
    return {make_copy_path(f"{timeline:08X}.history", START, 64 * "f", "db-0"): START}


def test_no_source_crosses_a_hole() -> None:
    """Check that a time can be restored exactly if no WAL segment is missing between a base backup and it.

    The test tries each subset of five segments, with each pair of base backups, and with a single base backup in the
    first or the last segment.
    """
    for present, numbers in product(product((False, True), repeat=5), [*combinations(range(5), 2), (0,), (4,)]):
        segments = [make_segment(number) for number in range(5) if present[number]]
        archive = Archive(make_objects([*map(make_base, numbers)], *segments), "")
        for last in range(5):
            is_reachable = any(number <= last and all(present[number : last + 1]) for number in numbers)
            assert (archive.choose_base(START + last * DAY - 1) is not None) == is_reachable
        assert archive.is_whole == ([*present[numbers[-1] :]] == sorted(present[numbers[-1] :], reverse=True))


def test_segment_with_two_contents_is_no_hole() -> None:
    archive = Archive(make_objects([make_base(1)], make_segment(1), make_segment(1, content="b")), "")
    assert archive.is_whole and [*map(len, archive.list_files(make_base(1), 1).values())] == [2]


def test_segments_go_on_after_number_255() -> None:
    archive = Archive(make_objects([make_base(255)], make_segment(255), make_segment(256)), "")
    assert [*archive.list_files(archive.bases[0], 256)] == ["0000000100000000000000FF", "000000010000000100000000"]


def test_only_the_way_to_the_latest_timeline_counts() -> None:
    """Check that a restore ignores base backups and WAL that are not in the history of the latest timeline.

    Timeline 1 ends in segment 2, but its primary has continued to write by itself, and has taken a base backup.
    """
    ghosts = [make_segment(2), make_segment(2, content="b"), make_segment(3), make_segment(4)]
    segments = [make_segment(1), make_segment(2, 102), make_segment(3, 102), *ghosts]
    objects = make_objects([make_base(1), make_base(4)], *segments)
    assert not Archive(objects, "").is_whole
    archive = Archive(objects | make_history(102), "1\t0/2000500\tno recovery target\n")
    source = choose_source("old", archive, None, 18)
    assert (source.mark, source.last) == (make_base(1).mark, 3)
    assert [name[:8] for name in archive.list_files(make_base(1), 3)] == ["00000066", "00000001", *2 * ["00000066"]]


@pytest.mark.parametrize(("timeline", "target", "is_earlier"), [(101, -1, True), (101, 0, False), (2, -1, False)])
def test_members_that_were_given_up_have_the_time_before(timeline: int, target: int, is_earlier: bool) -> None:
    """Check that a restore to a time before a member went on alone uses the WAL of the members given up.

    That does not apply after an election, because the WAL that an election leaves behind has no acknowledged commit.
    ``target`` is in seconds after the new timeline began.
    """
    earlier = make_objects([make_base(1)], make_segment(1), make_segment(2))
    later = make_objects([make_base(3, timeline)], make_segment(2, timeline), make_history(timeline))
    history = "1\t0/2000500\tno recovery target\n"
    selected = Archive(earlier | later, history).select_before_loss(START + target)
    assert selected.keys() - {make_base(3).tar} == (earlier.keys() if is_earlier else set())
    without_more = make_objects([make_base(1)], make_segment(1)) | later
    assert not Archive(without_more, history).select_before_loss(START + target)


@pytest.mark.parametrize("days", [0, 0.1, 1, 2.5, 4, 99])
def test_expiry_keeps_each_second_of_the_days(days: float) -> None:
    now = START + 5 * DAY
    for numbers in (each for count in (1, 2, 3, 6) for each in combinations(range(6), count)):
        objects = make_objects([*map(make_base, numbers)], *map(make_segment, range(6)))
        before = Archive(objects, "")
        marks, files = before.select_expired(now, days)
        after = Archive({path: stored for path, stored in objects.items() if path not in marks + files}, "")
        for target in range(int(now - (days or 9) * DAY), now + 1, DAY // 4):
            assert (before.choose_base(target) is None) == (after.choose_base(target) is None)
        assert after.is_whole and sum(each.ended <= now - days * DAY for each in after.bases) <= (1 if days else 6)


@pytest.mark.parametrize(("member_ahead", "store_ahead"), [(0, 0), (99, 0), (0, 99), (99, None)])
def test_one_clock_that_is_ahead_deletes_nothing(member_ahead: int, store_ahead: int | None) -> None:
    """Check that no backup expires early if only the member's clock or only the store's clock is ahead.

    The parameters say by how many days each clock is ahead. None means that the store does not list the new backup yet.
    """
    new = make_base(3)
    objects = make_objects([make_base(1), make_base(2)], *map(make_segment, range(1, 4)))
    if store_ahead is not None:
        objects |= dict.fromkeys((new.mark, new.tar), new.ended + store_ahead * DAY)
    archive = Archive(objects, "")
    assert archive.select_expired(archive.limit_time(new.ended + member_ahead * DAY, new), 7) == ([], [])


def test_unfinished_backup_is_deleted_after_a_day() -> None:
    old, young = make_base(1), make_base(3)
    archive = Archive({old.tar: old.ended, young.tar: young.ended}, "")
    assert archive.select_expired(START + 3 * DAY, 0) == ([], [old.tar])


def test_person_chooses_between_several_archives() -> None:
    assert choose_archive(["only"]) == "only"
    with pytest.raises(UnreachableError, match="2 databases have had this name"):
        choose_archive(["production", "rehearsal"])


def test_archive_without_a_base_backup_or_of_another_version() -> None:
    with pytest.raises(UnreachableError, match="no base backup"):
        choose_source("new", Archive(make_segment(5), ""), None, 18)
    with pytest.raises(UnreachableError, match="of PostgreSQL 18"):
        choose_source("old", Archive(make_objects([make_base(1)], make_segment(1)), ""), None, 14)


def test_backup_is_due_once_a_day_and_after_a_hole() -> None:
    archive, noon = Archive(make_objects([make_base(1)]), ""), START + DAY // 2
    assert [archive.is_due(noon + hours * 3600, 3) for hours in (0, 14.9, 15)] == [False, False, True]
    assert Archive(make_objects([make_base(1)], make_segment(2)), "").is_due(noon, 3)


def test_replicas_have_their_turns_first() -> None:
    vote = Vote(2, "db-0")
    primary, first, second = (
        State("db-0", vote, PRIMARY, Position(2)),
        *(State(f"db-{n}", vote, STANDBY) for n in (1, 2)),
    )
    assert [find_turn(first, [primary, second]), find_turn(second, [primary, first]), find_turn(primary, [])] == [
        0,
        1,
        2,
    ]
    assert find_turn(second, [primary, first._replace(role=STOPPED)]) == 0
    assert find_turn(first, [second]) is None
    assert find_turn(first._replace(vote=Vote(1, "db-2")), [primary]) is None
