"""Test the plans of ``make random-faults``, and the known defects that it can put back into the programs."""

import ast
from itertools import islice

import pytest

from random_faults.defects import DEFECTS, plant
from random_faults.kinds import EVENTS, KINDS, RESTORE, WIPE
from random_faults.plan import draw_rounds


def test_seed_repeats_its_rounds() -> None:
    first, again, other = ([*islice(draw_rounds(seed), 20)] for seed in (1, 1, 2))
    assert first == again != other


def test_rounds_use_all_kinds_and_events_and_lose_one_volume_at_most() -> None:
    rounds = [*islice(draw_rounds(1), 1000)]
    later = [fault for each in rounds for fault in each.faults[1:]]
    assert {fault.kind for each in rounds for fault in each.faults} == {*KINDS}
    assert {fault.event for fault in later} == {"", *EVENTS}
    assert sum(bool(fault.event) for fault in later) > len(later) / 2
    assert all(any(fault.event for fault in each.faults) for each in rounds)
    assert not {WIPE, RESTORE} & {fault.kind for fault in later}


@pytest.mark.parametrize("name", DEFECTS)
def test_defect_still_fits_the_programs(name: str) -> None:
    programs = plant(DEFECTS[name])
    for change in DEFECTS[name]:
        ast.parse(programs[change.file])
    assert programs != plant([])
