"""A partial fault begins after the first change of ``repair``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.faults_in_repairs import PARTIAL_FAULTS, repair_with_fault


@pytest.mark.usefixtures("matrix_writer")
@pytest.mark.parametrize("fault", PARTIAL_FAULTS)
def test_fault_in_the_middle_of_a_repair(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    repair_with_fault(matrix_inventory, PARTIAL_FAULTS[fault], tmp_path / "changes")
