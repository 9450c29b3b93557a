"""Play a few rounds of random faults, and show that such a run finds a planted defect.

``make random-faults`` plays more rounds.
"""

import secrets
from itertools import islice
from pathlib import Path

import pytest

from random_faults.defects import DEFECTS, plant
from random_faults.plan import Conditions, Fault, Round, draw_rounds, has_backups
from random_faults.search import Tally, play, start_database

# The first replica lags, and gets the leader key.
FAULTS = (
    Fault("close all WAL ports to it", 1, 0, seconds=8),
    Fault("give it the leader key", 1, 0, delay=3, seconds=5),
)
ROUND = Round(Conditions(), FAULTS, 0)


@pytest.mark.timeout(1200)
def test_no_promise_is_broken(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    seed = secrets.randbelow(10**6)
    with capsys.disabled():
        print(f"To repeat it: make random-faults MORE='--seed {seed}'")
    with start_database(tmp_path, plant([]), has_backups=has_backups(seed)) as database:
        for plan in (ROUND, *islice(draw_rounds(seed), 10)):
            play(database, plan, Tally())


def test_rows_are_lost_without_a_rule(tmp_path: Path) -> None:
    with (
        start_database(tmp_path, plant(DEFECTS["winner-lacks-wal"]), has_backups=False) as database,
        pytest.raises(AssertionError, match="acknowledged rows are lost"),
    ):
        play(database, ROUND, Tally())
