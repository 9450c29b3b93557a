"""A fault begins after the first change of ``switchover``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.faults_in_repairs import CUTS, OUTAGES, PARTIAL_FAULTS, POD, run, run_with_fault

pytestmark = pytest.mark.usefixtures("matrix_writer")
FAULTS = OUTAGES | CUTS | PARTIAL_FAULTS


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_switchover(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    run(matrix_inventory, "switchover", switchover_member="etcd-etcd-0")
    run_with_fault(matrix_inventory, "switchover", FAULTS[fault], tmp_path / "changes", switchover_member=POD)
