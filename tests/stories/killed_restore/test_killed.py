"""``restore``, and then the repair of the lost members, are killed after each kind of change, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from fault_matrix import testbed
from fault_matrix.kinds import SHORT
from helpers.faults_in_repairs import LOST, check_killed_runs, lose_clusters
from helpers.interrupted_runs import REPAIR_CHANGES, RESTORE_CHANGES
from helpers.waiting import wait_for

pytestmark = pytest.mark.usefixtures("matrix_writer")


def test_killed_restore(matrix_inventory: Path) -> None:
    lose_clusters(matrix_inventory)
    check_killed_runs(matrix_inventory, "restore", RESTORE_CHANGES, restore_give_up=list(LOST.values()))
    testbed.heal()
    wait_for(
        lambda: testbed.run_playbook("failback", matrix_inventory, failover_window=SHORT),
        lambda outcome: "repair_marked" in outcome.errors,
    )
    check_killed_runs(matrix_inventory, "repair", REPAIR_CHANGES[1:3], repair_marked=list(LOST))
    assert testbed.run_failback(matrix_inventory, SHORT).code == 0
