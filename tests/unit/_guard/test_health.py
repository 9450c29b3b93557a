"""Test how a guard measures the progress of a primary, and what replicas and proxies conclude from it.

The tests also cover when a guard restarts Patroni, and which WAL files a replica needs.
"""

from collections.abc import Callable
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import (
    SEGMENT_BYTES,
    is_replayed,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election import health
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import (
    EMPTY,
    PRIMARY,
    STANDBY,
    STANDBYS,
    STARTING,
    STOPPED,
    WARM,
    Position,
    Progress,
    State,
    Vote,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.health import (
    Contact,
    Patience,
    ProgressMeter,
    WalSample,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.wal_files import (
    find_oldest_lsn,
    find_record_end,
)

LEADER = State("m-0", Vote(4, "m-0"), PRIMARY, Position(4, 900), progress=Progress(is_confirmed=True), oldest_lsn=500)
REPLICA = State("m-1", Vote(4, "m-0"), STANDBY, Position(4, 900))
STALLED = LEADER._replace(progress=Progress(stalled=11))
# Each case has a function of the second, and the progress that is expected after 20 seconds. The function returns the
# LSN on the primary's disk, the LSN that a replica has confirmed, and whether a process is writing WAL.
HISTORIES: dict[str, tuple[Callable[[int], tuple[int, int, bool]], Progress]] = {
    "idle": (lambda _second: (100, 100, False), Progress(0, 0, True)),
    "busy": (lambda second: (100 + second, 100 + second, True), Progress(0, 0, True)),
    "its disk hangs": (lambda second: (100, 100, second > 5), Progress(15, 0, False)),
    "its disk has stalled": (lambda second: (100, 100, 5 < second < 11), Progress(0, 0, True)),
    "its disk is back, and no replica has answered yet": (
        lambda second: (100 if second < 20 else 200, 100, 5 < second < 20),
        Progress(0, 0, False),
    ),
    "the replicas hang": (lambda second: (100 + min(second, 5), 100, False), Progress(0, 19, False)),
    "the replicas advance slowly": (
        lambda second: (900 if second else 100, 100 + second, False),
        Progress(0, 19, True),
    ),
    "the replicas are gone": (lambda second: (100, 100 if second < 5 else 0, False), Progress(0, 15, False)),
    "no replica has come yet": (lambda _second: (100, 0, False), Progress(0, 20, False)),
}


@pytest.mark.parametrize("case", HISTORIES)
def test_progress(case: str) -> None:
    history, expected = HISTORIES[case]
    meter = ProgressMeter(0)
    for second in range(21):
        meter.add(second, WalSample(*history(second)))
    assert meter.measure(20, None) == expected


def test_new_primary_is_not_confirmed_before_a_replica_streams() -> None:
    meter = ProgressMeter(0)
    meter.add(0, WalSample(100, 0, is_writing=False))
    assert not meter.measure(0, None).is_confirmed


def test_late_answer_is_a_stall_but_closes_no_route() -> None:
    meter = ProgressMeter(0)
    meter.add(0, WalSample(100, 100, is_writing=False))
    assert meter.measure(7, None) == Progress(7, 0, True)


def test_probe_of_an_idle_volume_hangs() -> None:
    meter = ProgressMeter(0)
    for second in range(21):
        meter.add(second, WalSample(100, 100, is_writing=False))
    assert meter.measure(20, probe_began=8).stalled == 12


CALM = Contact(LEADER, unheard=0, quiet=2.5, idle=100, blocked=0)
# Each case has the fields that differ from CALM, whether the replica gives its primary up, and whether the replica
# counts as having a primary.
CONTACTS: dict[str, tuple[dict[str, Any], bool, bool]] = {
    "all is well": ({}, False, True),
    "nothing is heard": ({"said": None, "unheard": 3.25, "quiet": 3.1}, True, False),
    "only its guard is late": ({"said": None, "unheard": 19}, False, True),
    "its guard is gone": ({"said": None, "unheard": 21}, True, False),
    "its disk hangs": ({"said": STALLED}, True, False),
    "it answers its guard late, and sends WAL": ({"said": STALLED, "idle": 1}, False, True),
    "its disk stalls": ({"said": LEADER._replace(progress=Progress(stalled=7))}, False, True),
    "it waits for the replicas": ({"said": LEADER._replace(progress=Progress(waiting=99)), "quiet": 99}, False, True),
    "it does not let this one stream": ({"quiet": None, "blocked": 11}, True, False),
    "it recovers from a crash": ({"said": LEADER._replace(role=STARTING), "quiet": None}, False, False),
    "it sends WAL as a standby": ({"said": LEADER._replace(role=STANDBY)}, False, False),
}


@pytest.mark.parametrize("case", CONTACTS)
def test_contact(case: str) -> None:
    changed, *expected = CONTACTS[case]
    contact = CALM._replace(**changed)
    assert [health.is_given_up(contact, 3), health.has_primary(contact, 3)] == expected


def test_longer_failover_time_also_holds_for_a_disk() -> None:
    assert not health.is_given_up(CALM._replace(said=STALLED), 30)


def test_routes() -> None:
    def list_routes(own: State, *others: State, is_cut_off: bool = False) -> list[str]:
        return health.list_routes(own, others, is_cut_off=is_cut_off)

    assert list_routes(LEADER, REPLICA) == ["read", "write"]
    assert list_routes(LEADER, is_cut_off=True) == list_routes(STALLED) == list_routes(REPLICA) == ["read"]
    assert list_routes(LEADER, REPLICA._replace(vote=Vote(5, "m-1"))) == []
    assert list_routes(LEADER._replace(position=Position(5, 0))) == list_routes(REPLICA._replace(role=WARM)) == []


def count_checks(patience: Patience, others: list[State]) -> tuple[int, Patience]:
    """Count the checks until a guard restarts a Patroni that never starts its server.

    Returns the count, and the patience after the last check. ``others`` are the states of the other members. Fails the
    test if the guard has not acted after 99 checks.
    """
    for count in range(1, 100):
        patience = patience.count_check(others, is_serving=False, is_kept_stopped=True)
        if patience.is_over:
            return count, patience
    raise AssertionError("the guard never acts")


def test_patroni_gets_more_time_while_a_primary_works() -> None:
    assert count_checks(Patience(), [STALLED, REPLICA])[0] == 5
    assert count_checks(Patience(), [LEADER, REPLICA])[0] == 17


def test_patience_doubles_with_each_restart_and_only_then() -> None:
    patience = count_checks(Patience(), [LEADER])[1]
    assert count_checks(patience, [LEADER])[0] == 17
    assert count_checks(patience.double(), [LEADER])[0] == 33


def test_longer_patience_ends_with_its_cause() -> None:
    longer = count_checks(Patience(), [LEADER])[1].double()
    assert count_checks(longer, [STALLED])[0] == 5
    served = longer.count_check([LEADER], is_serving=True, is_kept_stopped=False)
    assert count_checks(served, [LEADER])[0] == 17


def test_only_failed_checks_in_a_row_count() -> None:
    interrupted = Patience(failed_checks=4).count_check([REPLICA], is_serving=False, is_kept_stopped=False)
    assert count_checks(interrupted, [REPLICA])[0] == 5


def test_stopped_server_is_missed_by_a_voter_without_a_primary() -> None:
    stopped = REPLICA._replace(name="m-2", role=STOPPED)
    assert health.is_missed(stopped, [STALLED, REPLICA])
    assert not health.is_missed(stopped, [LEADER, REPLICA._replace(has_primary=True)])
    assert health.is_missed(stopped, [STALLED, REPLICA._replace(role=STOPPED)])
    assert not health.is_missed(stopped, [LEADER, REPLICA._replace(role=STOPPED, has_primary=True)])
    assert not health.is_missed(stopped, [STALLED, REPLICA._replace(role=STOPPED, vote=None)])
    assert not health.is_missed(stopped._replace(role=EMPTY), [REPLICA])


@pytest.mark.parametrize("role", STANDBYS)
def test_replicas_that_are_too_far_behind_take_turns(role: str) -> None:
    first = REPLICA._replace(role=role, position=Position(4, 499))
    second = first._replace(name="m-2")
    assert not health.may_copy_again(REPLICA._replace(position=Position(4, 500)), LEADER, [])
    assert health.may_copy_again(first, LEADER, [second]) and health.may_copy_again(second, LEADER, [REPLICA])
    assert not health.may_copy_again(second, LEADER, [first])
    assert not health.may_copy_again(first, LEADER, [second._replace(position=Position(4, 498))])
    assert not health.may_copy_again(second, LEADER, [first._replace(role=EMPTY)])


@pytest.mark.parametrize(
    ("files", "oldest"),
    [
        pytest.param([(1, 3), (1, 4), (2, 5), (2, 6), (2, 7)], 3, id="across the fork"),
        pytest.param([(2, 6), (2, 7), (2, 8), (2, 9)], 6, id="recycled files"),
        pytest.param([(2, 5), (2, 6)], 5, id="the present segment has no file yet"),
        pytest.param([(1, 5), (2, 6), (2, 7)], 6, id="a file of the earlier timeline has stayed behind"),
        pytest.param([(1, 2), (2, 6), (2, 7)], 6, id="a file before a hole has stayed behind"),
    ],
)
def test_oldest_position_from_which_a_replica_can_stream(files: list[tuple[int, int]], oldest: int) -> None:
    """Check that the oldest position for streaming is where the unbroken sequence of WAL files begins.

    Timeline 2 has begun within segment 5, and has just reached segment 7. Each file is given as its timeline and the
    number of its segment.
    """
    names = [f"{timeline:08X}{segment:016X}" for timeline, segment in files]
    forks = [Position(1, 5 * SEGMENT_BYTES + 40)]
    assert find_oldest_lsn(names, Position(2, 7 * SEGMENT_BYTES), forks) == oldest * SEGMENT_BYTES


@pytest.mark.parametrize(
    ("start", "length", "is_switch", "end"),
    [
        (0x1000028, 34, False, 0x1000050),
        (0x1001FE8, 24, False, 0x1002000),
        (0x1001FE8, 25, False, 0x1002020),
        (0x1FFFFE8, 32, False, 0x2000030),
        (0x1001FF8, 8 + 8168 + 8, False, 0x1004020),
        (0x1000028, 24, True, 0x2000000),
        (0x1FFFFE8, 24, True, 0x2000000),
    ],
)
def test_end_of_a_record(start: int, length: int, is_switch: bool, end: int) -> None:
    assert find_record_end(start, length, is_switch=is_switch) == end


@pytest.mark.parametrize(("segment", "timeline"), [(1, 1), (2, 3), (3, 3), (4, 6), (5, 6)])
def test_replicas_need_the_file_of_the_last_timeline_in_a_segment(segment: int, timeline: int) -> None:
    """Check that only the file of the latest timeline that reaches into a WAL segment is replayed.

    The timelines 1 and 2 end inside of segment 2, and timeline 3 ends exactly where segment 4 begins.
    """
    forks = [Position(1, 0x2000100), Position(2, 0x2000200), Position(3, 0x4000000)]
    assert [each for each in range(1, 8) if is_replayed(f"{each:08X}{segment:016X}", 6, forks)] == [timeline]


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (LEADER, True),
        (LEADER._replace(progress=Progress(waiting=600)), True),  # it may be waiting for the member to be rewound
        (STALLED, False),
        (LEADER._replace(vote=Vote(5, "m-1")), False),
        (REPLICA, False),
    ],
)
def test_source_of_a_rewind(state: State, expected: bool) -> None:
    assert health.is_source(state) == expected


@pytest.mark.parametrize(
    ("history", "must_switch"),
    [
        ([(1, 0x3000100), (2, 0x3000200)], False),  # an election gives no WAL up that a third member has
        ([(1, 0x3000100), (101, 0x3000200)], True),
        ([(1, 0x3000000), (101, 0x3FFFFF8)], True),
        ([(1, 0x3000100), (101, 0x4000000)], False),
        ([(1, 0x3000100), (101, 0x3000200), (102, 0x3000300)], True),  # it has restarted before its switch
        ([(1, 0x2000100), (101, 0x3000200), (102, 0x3000300)], False),
    ],
)
def test_nobody_is_rewound_in_the_segment_in_which_a_member_went_on_alone(
    history: list[tuple[int, int]], must_switch: bool
) -> None:
    *forks, position = (Position(*each) for each in history)
    primary = State("m-0", Vote(position.timeline, "m-0"), PRIMARY, position, tuple(forks))
    assert health.must_switch_segment(primary) == must_switch
    assert health.is_source(primary) != must_switch
