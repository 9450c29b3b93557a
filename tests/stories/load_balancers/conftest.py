"""Give short names to the fixtures of the lab with load balancers, on which ``site.yml`` has run."""

from pathlib import Path

import pytest

from helpers.playbooks import PlaybookResult
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(balanced_lab: Lab, balanced_site: PlaybookResult) -> Lab:
    """Provide the lab on which ``site`` has created an etcd behind load balancers."""
    return balanced_lab


@pytest.fixture(scope="module")
def inventory(balanced_inventory: Path) -> Path:
    """Provide the folder of the inventory in which each data plane has addresses for load balancers."""
    return balanced_inventory
