"""Each role alone, and then faults on the clusters that they have installed."""

from __future__ import annotations

import pytest

from helpers.labs import StartLab
from lab.settings import OLDEST_KUBERNETES, Lab


@pytest.fixture(scope="session")
def lab(start_lab: StartLab) -> Lab:
    """The lab of molecule/shared/create.yml."""
    return start_lab(Lab("mol", range=5, kubernetes=OLDEST_KUBERNETES))
