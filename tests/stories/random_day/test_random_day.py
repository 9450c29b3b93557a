"""A short day of random steps. make chaos runs longer ones on a larger lab."""

from __future__ import annotations

from pathlib import Path

from chaos.day import run_day
from chaos.testbed import open_testbed
from helpers.playbooks import PlaybookResult
from lab.settings import Lab

# Cut off, failover twice at the same time, two changes of the database, an upgrade by Helm without the mark, failback.
SEED, STEPS = 4113, 5


def test_random_day(balanced_lab: Lab, balanced_inventory: Path, balanced_site: PlaybookResult) -> None:
    row = run_day(open_testbed(balanced_lab, balanced_inventory, {}), SEED, STEPS, print)
    assert row["problem"] == ""
