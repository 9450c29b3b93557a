"""A one-way cut or one of the observer begins after the first change of ``repair``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.faults_in_repairs import CUTS, repair_with_fault


@pytest.mark.usefixtures("matrix_writer")
@pytest.mark.parametrize("fault", CUTS)
def test_cut_in_the_middle_of_a_repair(matrix_inventory: Path, fault: str, tmp_path: Path) -> None:
    repair_with_fault(matrix_inventory, CUTS[fault], tmp_path / "changes")
