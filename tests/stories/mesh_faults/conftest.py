"""The lab of this story."""

from __future__ import annotations

import pytest

from helpers.mesh import await_healthy_mesh
from helpers.playbooks import PlaybookResult
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(mesh_lab: Lab, mesh_site: PlaybookResult) -> Lab:
    """With a real mesh, and an etcd over it."""
    await_healthy_mesh(mesh_lab)
    return mesh_lab
