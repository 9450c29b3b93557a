"""Short names for the lab with load balancers, on which ``site.yml`` has run."""

from __future__ import annotations

from pathlib import Path

import pytest

from helpers.playbooks import PlaybookResult
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(balanced_lab: Lab, balanced_site: PlaybookResult) -> Lab:
    return balanced_lab


@pytest.fixture(scope="module")
def inventory(balanced_inventory: Path) -> Path:
    return balanced_inventory
