"""Run a short day of random steps on the lab with load balancers.

``make chaos`` runs longer days on a larger lab.
"""

import os
import secrets
from pathlib import Path

import pytest

from chaos.day import run_day
from chaos.testbed import open_testbed
from lab.settings import Lab

STEPS = 5


def test_random_day(lab: Lab, inventory: Path, capsys: pytest.CaptureFixture[str]) -> None:
    seed = int(os.environ.get("SEED") or secrets.randbelow(10**6))
    with capsys.disabled():
        print(f"To repeat it: SEED={seed} make longer NAME=load_balancers")
    row = run_day(open_testbed(lab, inventory, {}), seed, STEPS, print)
    assert row["problem"] == ""
