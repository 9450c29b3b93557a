"""A fault begins after the first change of ``restore``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from fault_matrix import testbed
from fault_matrix.kinds import INTACT, SHORT
from helpers.faults_in_repairs import LOST, OTHER, lose_clusters, run_with_fault

pytestmark = pytest.mark.usefixtures("matrix_writer")
# During restore, k8s-2 to k8s-4 are lost. Both survivors are in the remaining cluster.
RESTORE_FAULTS = {
    "API of the survivors": ("fail", INTACT, "--how", "api"),
    "slow network of the survivors": ("fail", INTACT, "--how", "slow"),
    "control plane": ("fail", "control", "--how", "partition"),
    "observer": ("fail", "observer"),
    "a lost cluster returns": ("heal", OTHER),
}


@pytest.mark.parametrize("fault", RESTORE_FAULTS)
def test_fault_in_the_middle_of_a_restore(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    lose_clusters(matrix_inventory)
    give_up = list(LOST.values())
    run_with_fault(matrix_inventory, "restore", RESTORE_FAULTS[fault], tmp_path / "changes", restore_give_up=give_up)
    testbed.heal()
    outcome = testbed.run_failback_and_repair(matrix_inventory, SHORT)
    assert outcome.code == 0, outcome.errors
