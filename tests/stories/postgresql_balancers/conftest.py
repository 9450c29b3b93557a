"""Provide the lab of the story postgresql_balancers.

Each test file installs its own inventory, and all but the last file remove everything again.
"""

import pytest

from helpers.labs import StartLab, make_lab, reset_inventory, shorten_restart_pauses
from lab.settings import SEPARATE, Lab


@pytest.fixture(scope="session")
def separate_lab(start_lab: StartLab) -> Lab:
    """Return a lab of four clusters that have the same Pod network, and no routes to each other's Pods."""
    new_lab = start_lab(make_lab(network=SEPARATE))
    shorten_restart_pauses(new_lab)
    return new_lab


@pytest.fixture(scope="module")
def empty_lab(separate_lab: Lab) -> Lab:
    """Return the same lab for each test file, with a new inventory."""
    reset_inventory(separate_lab)
    return separate_lab
