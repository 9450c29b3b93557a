"""Provide the lab of the story postgresql_versions.

Each test file installs its own inventory, and all but the last file remove everything again.
"""

from dataclasses import replace

import pytest

from helpers.labs import StartLab, make_lab, reset_inventory, shorten_restart_pauses
from lab.settings import Lab


@pytest.fixture(scope="session")
def larger_lab(start_lab: StartLab) -> Lab:
    """Return a lab with a control plane and four data planes."""
    new_lab = start_lab(make_lab(data_planes=4))
    shorten_restart_pauses(new_lab)
    return new_lab


@pytest.fixture(scope="module")
def empty_lab(larger_lab: Lab) -> Lab:
    """Return the clusters of ``larger_lab`` with a new inventory that has only three data planes."""
    smaller = replace(larger_lab, data_planes=3)
    kubeconfig = larger_lab.kubeconfig.read_text()
    reset_inventory(smaller)
    larger_lab.kubeconfig.write_text(kubeconfig)  # the healing between two tests asks all clusters
    return smaller
