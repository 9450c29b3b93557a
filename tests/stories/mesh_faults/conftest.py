"""Provide the lab of the story ``mesh_faults``."""

import pytest

from helpers.mesh import await_healthy_mesh
from helpers.playbooks import PlaybookResult
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(mesh_lab: Lab, mesh_site: PlaybookResult) -> Lab:
    """Provide a lab with a real and healthy Cilium Cluster Mesh, and an etcd over it."""
    await_healthy_mesh(mesh_lab)
    return mesh_lab
