"""Run the Molecule scenarios of the roles on one lab, where together they install the operator and an etcd."""

import subprocess

import pytest

from helpers.labs import StartLab
from helpers.playbooks import ROOT, make_environment
from lab.settings import OLDEST_KUBERNETES, Lab

# In this order, each role finds clusters on which it has not run yet. A new scenario comes last.
FIRST = ("preflight", "data_plane", "data_plane_denied", "control_plane", "load_balancer", "etcd")
SCENARIOS = [*FIRST, *sorted({path.parent.name for path in ROOT.glob("molecule/*/molecule.yml")} - {*FIRST})]
# These scenarios skip their preparation. It would only start the lab, and run the roles of the scenarios before them.
PREPARED = ("preflight", "data_plane", "load_balancer", "etcd", "endpoints", "failover", "report")


@pytest.fixture(scope="session")
def lab(start_lab: StartLab) -> Lab:
    """Start and provide the lab that molecule/shared/create.yml would create."""
    return start_lab(Lab("mol", range=5, kubernetes=OLDEST_KUBERNETES))


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_scenario(lab: Lab, scenario: str) -> None:
    command = ["bash", "tests/molecule.sh", *(["--prepared"] if scenario in PREPARED else []), scenario]
    done = subprocess.run(command, cwd=ROOT, env=make_environment(KUBEBLOCKS_LAB_KEEP="1"), check=False)
    assert done.returncode == 0
