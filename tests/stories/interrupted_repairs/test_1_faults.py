"""Test ``repair`` and ``switchover`` with a fault that begins after their first change, while a client writes."""

from pathlib import Path

import pytest

from helpers.etcd_repairs import lose_disk
from helpers.faults_in_repairs import BROKEN, LAB, OTHER, POD, run, run_with_fault

pytestmark = pytest.mark.usefixtures("matrix_writer")
# The name of a fault → the arguments of the command "lab" that cause it.
FAULTS = {
    "partition": ("fail", OTHER, "--how", "partition"),
    "freeze": ("fail", OTHER, "--how", "freeze"),
    "partition of the same cluster": ("fail", BROKEN, "--how", "partition"),
    "asymmetric in": ("fail", OTHER, "--how", "asymmetric", "--direction", "in"),
    "asymmetric out": ("fail", OTHER, "--how", "asymmetric", "--direction", "out"),
    "observer": ("fail", "observer"),
    "api": ("fail", OTHER, "--how", "api"),
    "data": ("fail", OTHER, "--how", "data"),
    "slow": ("fail", OTHER, "--how", "slow"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_repair(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    run_with_fault(matrix_inventory, "repair", FAULTS[fault], tmp_path / "changes")


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_switchover(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    run(matrix_inventory, "switchover", switchover_member="etcd-etcd-0")
    run_with_fault(matrix_inventory, "switchover", FAULTS[fault], tmp_path / "changes", switchover_member=POD)
