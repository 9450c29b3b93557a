"""This story uses the oldest Kubernetes. The stories with interrupted repairs and restores use the default one."""

from __future__ import annotations

import pytest

from helpers.labs import StartLab, make_lab
from lab.settings import OLDEST_KUBERNETES, Lab


@pytest.fixture(scope="session")
def empty_lab(start_lab: StartLab) -> Lab:
    return start_lab(make_lab(kubernetes=OLDEST_KUBERNETES))
