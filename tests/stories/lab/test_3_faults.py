"""Test that each fault of the lab has exactly the expected effects, and is healed completely.

Healing must also work if the command ``lab`` was killed while it caused the fault.
"""

import json
import subprocess
import sys
import time
from dataclasses import replace
from pathlib import Path

import pytest

from helpers.fault_probes import HEALTHY, Effects, Probes
from lab import faults
from lab.cluster import cgroups
from lab.settings import Lab

VICTIM = "k8s-2"
WITHOUT_DISK = replace(HEALTHY, peer_port=False, linearizable_read=False, disk=False)
EFFECTS = {
    "api": replace(HEALTHY, api_from_host=False, api_from_control=False),
    "data": replace(HEALTHY, peer_port=False, linearizable_read=False, packets_in=False, packets_out=False, slow=None),
    "partition": Effects(False, False, False, False, True, True, False, False, None),
    "asymmetric in": Effects(False, False, False, False, True, True, True, False, None),
    "asymmetric out": Effects(False, False, False, False, True, True, False, True, None),
    "slow": replace(HEALTHY, slow=True),
    "freeze": Effects(False, False, False, False, True, None, True, True, False),
    "wipe": WITHOUT_DISK,
    "rebuild": replace(WITHOUT_DISK, same_uid=False),
}


def make_lab_command(lab: Lab, *words: str) -> list[str]:
    """Return the command line that runs ``lab`` for this lab with these arguments."""
    return [str(Path(sys.executable).with_name("lab")), "--name", lab.name, *words]


def run_lab(lab: Lab, *words: str) -> subprocess.CompletedProcess[str]:
    """Run the command ``lab`` for this lab with these arguments, and return the ended process, also if it fails."""
    return subprocess.run(make_lab_command(lab, *words), capture_output=True, text=True, timeout=600, check=False)


@pytest.fixture(scope="module")
def probes(lab: Lab) -> Probes:
    """Provide the probes that observe the effects of faults on k8s-2, after they have shown a healthy etcd."""
    new_probes = Probes(lab, VICTIM)
    new_probes.wait_for(HEALTHY)
    return new_probes


@pytest.mark.parametrize("fault", EFFECTS)
def test_effects_of_each_fault(lab: Lab, probes: Probes, fault: str) -> None:
    how, _, direction = fault.partition(" ")
    words = ["--how", how, *(["--direction", direction] if direction else [])]
    failed = run_lab(lab, "fail", VICTIM, *words)
    assert failed.returncode == 0, failed.stderr
    listed = json.loads(run_lab(lab, "status", "--json").stdout)["contexts"][VICTIM]["faults"]
    assert [text.partition(" ")[0] for text in listed] == [how]
    try:
        probes.wait_for(EFFECTS[fault])
    finally:
        healed = run_lab(lab, "heal", VICTIM)
    assert healed.returncode == 0, healed.stderr
    assert faults.active_faults(lab) == []
    probes.wait_for(HEALTHY)


def test_isolated_observer(lab: Lab, probes: Probes) -> None:
    assert run_lab(lab, "fail", "observer").returncode == 0
    probes.wait_for(replace(HEALTHY, api_from_host=False, slow=None))
    assert run_lab(lab, "heal", "observer").returncode == 0
    probes.wait_for(HEALTHY)


@pytest.mark.parametrize(("how", "seconds"), [("partition", 0.25), ("freeze", 0.3), ("wipe", 0.35), ("rebuild", 3.0)])
def test_heal_after_the_tool_was_killed(lab: Lab, probes: Probes, how: str, seconds: float) -> None:
    command = make_lab_command(lab, "fail", VICTIM, "--how", how)
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:
        time.sleep(seconds)
        process.kill()
    healed = run_lab(lab, "heal")
    assert healed.returncode == 0, healed.stderr
    assert faults.active_faults(lab) == []
    assert not cgroups.is_frozen(lab.node(VICTIM).cgroup)
    probes.wait_for(HEALTHY)
