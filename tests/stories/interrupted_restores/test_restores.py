"""Test a ``restore`` of etcd that is interrupted by a fault, or is killed, while a client writes.

Both surviving members are in one cluster.
"""

from pathlib import Path

import pytest

from fault_matrix import testbed
from fault_matrix.kinds import INTACT, SHORT
from helpers.etcd_repairs import RISKS
from helpers.faults_in_repairs import LOST, OTHER, check_killed_runs, run, run_with_fault
from helpers.interrupted_runs import REPAIR_CHANGES, RESTORE_CHANGES
from helpers.waiting import retry

pytestmark = pytest.mark.usefixtures("matrix_writer")
# The name of a fault → the arguments of the command "lab" that cause it.
FAULTS = {
    "the API server of the survivors fails": ("fail", INTACT, "--how", "api"),
    "the network of the survivors is slow": ("fail", INTACT, "--how", "slow"),
    "the control plane is cut off": ("fail", "control", "--how", "partition"),
    "the Ansible host is cut off": ("fail", "observer"),
    "a lost cluster returns": ("heal", OTHER),
}


def lose_clusters(inventory: Path) -> None:
    """Cut off three of the four data planes, and mark them with ``failover``."""
    testbed.fail(*((context, "partition", "") for context in LOST))
    run(inventory, "failover", failover_window=SHORT, failover_names=list(LOST), kubeblocks_accept_once=RISKS)


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_restore(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    """Check that ``restore`` can be completed after a fault that begins after its first change.

    In the end, the lost clusters return, and ``failback`` and ``repair`` must succeed.
    """
    lose_clusters(matrix_inventory)
    run_with_fault(matrix_inventory, "restore", FAULTS[fault], tmp_path / "changes", restore_give_up=[*LOST.values()])
    testbed.heal()
    outcome = testbed.run_failback_and_repair(matrix_inventory, SHORT)
    assert outcome.code == 0, outcome.errors


def test_killed_restore(matrix_inventory: Path) -> None:
    """Check that a restore and the repair of the lost members complete if runs are killed after each change."""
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
