"""The API server of the survivors fails after the first change of ``restore``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from fault_matrix.kinds import INTACT
from helpers.faults_in_repairs import restore_with_fault


@pytest.mark.usefixtures("matrix_writer")
def test_api_of_the_survivors_fails(matrix_inventory: Path, tmp_path: Path) -> None:
    restore_with_fault(matrix_inventory, ("fail", INTACT, "--how", "api"), tmp_path / "changes")
