"""A short run of random faults. make random-faults runs longer ones."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.random_faults import Fault, Tally, run_faults, run_round, start_on_disks

# The first replica lags, and gets the leader key.
ROUND = [Fault("block the WAL from it", 0, 1, 0, 8), Fault("give the leader key away", 0, 1, 3, 4)]


def test_no_row_is_lost(tmp_path: Path) -> None:
    with start_on_disks(tmp_path) as database:
        run_round(database, ROUND, Tally(), has_load=False)
        run_faults(database, seed=1, number=30)


def test_rows_are_lost_without_a_rule(tmp_path: Path) -> None:
    with start_on_disks(tmp_path, is_control=True) as database:
        run_round(database, ROUND, Tally(), has_load=False)
        with pytest.raises(AssertionError, match="acknowledged rows are lost"):
            database.check_rows()
