"""A short run of random faults. make random-faults runs longer ones."""

from __future__ import annotations

from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import read_programs
from helpers.random_faults import run_faults, start_on_disks

SEED = 1


def test_no_row_is_lost(tmp_path: Path) -> None:
    with start_on_disks(tmp_path) as database:
        run_faults(database, seed=SEED, number=30)


def test_rows_are_lost_without_a_rule(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The same faults, but the winner of an election need not have the WAL of its voter."""
    programs, rule = read_programs(), " and own.position >= voter"
    assert rule in programs["election.py"]
    changed = programs | {"election.py": programs["election.py"].replace(rule, "")}
    monkeypatch.setattr(objects, "read_programs", lambda: changed)
    with start_on_disks(tmp_path) as database, pytest.raises(AssertionError, match="acknowledged rows are lost"):
        run_faults(database, seed=SEED, number=30, check_every=1)
