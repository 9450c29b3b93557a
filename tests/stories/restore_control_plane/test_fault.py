"""The control plane is cut off after the first change of ``restore``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.faults_in_repairs import restore_with_fault


@pytest.mark.usefixtures("matrix_writer")
def test_control_plane_is_cut_off(matrix_inventory: Path, tmp_path: Path) -> None:
    restore_with_fault(matrix_inventory, ("fail", "control", "--how", "partition"), tmp_path / "changes")
