"""A lost cluster returns after the first change of ``restore``, while a client writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.faults_in_repairs import OTHER, restore_with_fault


@pytest.mark.usefixtures("matrix_writer")
def test_lost_cluster_returns(matrix_inventory: Path, tmp_path: Path) -> None:
    restore_with_fault(matrix_inventory, ("heal", OTHER), tmp_path / "changes")
