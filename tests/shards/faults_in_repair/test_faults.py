"""A fault begins after the first change of ``repair``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.etcd_repairs import lose_disk
from helpers.faults_in_repairs import BROKEN, FAULTS, LAB, POD, run_with_fault

pytestmark = pytest.mark.usefixtures("matrix_writer")


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_repair(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    run_with_fault(matrix_inventory, "repair", FAULTS[fault], tmp_path / "changes")
