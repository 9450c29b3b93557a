"""The scenarios of molecule. Together they install the operator and an etcd."""

from __future__ import annotations

import subprocess

import pytest

from helpers.playbooks import ROOT, make_environment
from lab.settings import Lab

# In this order, each role finds clusters on which it has not run yet. A new scenario comes last.
FIRST = ("preflight", "data_plane", "data_plane_denied", "control_plane", "load_balancer", "etcd")
SCENARIOS = [*FIRST, *sorted({path.parent.name for path in ROOT.glob("molecule/*/molecule.yml")} - {*FIRST})]


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_scenario(lab: Lab, scenario: str) -> None:
    environment = make_environment(KUBEBLOCKS_LAB_KEEP="1")
    assert (
        subprocess.run(["bash", "tests/molecule.sh", scenario], cwd=ROOT, env=environment, check=False).returncode == 0
    )
