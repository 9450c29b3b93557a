"""A cluster fails after the first change of ``repair``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.faults_in_repairs import OUTAGES, repair_with_fault


@pytest.mark.usefixtures("matrix_writer")
@pytest.mark.parametrize("fault", OUTAGES)
def test_outage_in_the_middle_of_a_repair(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    repair_with_fault(matrix_inventory, OUTAGES[fault], tmp_path / "changes")
