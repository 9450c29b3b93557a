"""``restore`` is interrupted by a fault, or killed, while a client writes. Both survivors are in one cluster."""

from __future__ import annotations

from pathlib import Path

import pytest

from fault_matrix import testbed
from fault_matrix.kinds import INTACT, SHORT
from helpers.etcd_repairs import RISKS
from helpers.faults_in_repairs import LOST, OTHER, check_killed_runs, run, run_with_fault
from helpers.interrupted_runs import REPAIR_CHANGES, RESTORE_CHANGES
from helpers.waiting import retry

pytestmark = pytest.mark.usefixtures("matrix_writer")
# Words for the command lab.
FAULTS = {
    "the API server of the survivors fails": ("fail", INTACT, "--how", "api"),
    "the network of the survivors is slow": ("fail", INTACT, "--how", "slow"),
    "the control plane is cut off": ("fail", "control", "--how", "partition"),
    "the Ansible host is cut off": ("fail", "observer"),
    "a lost cluster returns": ("heal", OTHER),
}


def lose_clusters(inventory: Path) -> None:
    """Disconnect most clusters, and mark them."""
    testbed.fail(*((context, "partition", "") for context in LOST))
    run(inventory, "failover", failover_window=SHORT, failover_names=list(LOST), failover_accept=RISKS)


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_restore(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    """The fault begins after the first change that restore makes. In the end the lost clusters return."""
    lose_clusters(matrix_inventory)
    run_with_fault(matrix_inventory, "restore", FAULTS[fault], tmp_path / "changes", restore_give_up=[*LOST.values()])
    testbed.heal()
    outcome = testbed.run_failback_and_repair(matrix_inventory, SHORT)
    assert outcome.code == 0, outcome.errors


def test_killed_restore(matrix_inventory: Path) -> None:
    """restore is killed after each kind of change, and so is the repair of the lost members."""
    lose_clusters(matrix_inventory)
    check_killed_runs(matrix_inventory, "restore", RESTORE_CHANGES, restore_give_up=list(LOST.values()))
    testbed.heal()
    refused = retry(
        lambda: testbed.run_playbook("failback", matrix_inventory, failover_window=SHORT),
        lambda outcome: "repair_marked" in outcome.errors,
    )
    assert "repair_marked" in refused.errors, refused.errors
    check_killed_runs(matrix_inventory, "repair", REPAIR_CHANGES[1:3], repair_marked=list(LOST))
    assert testbed.run_failback(matrix_inventory, SHORT).code == 0
