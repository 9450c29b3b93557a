"""An installation with etcd alone on the oldest Kubernetes, and faults on it."""

from __future__ import annotations

import pytest

from helpers.etcd_repairs import succeed
from helpers.labs import StartLab, make_lab
from lab.settings import OLDEST_KUBERNETES, Lab


@pytest.fixture(scope="session")
def lab(start_lab: StartLab) -> Lab:
    new_lab = start_lab(make_lab(kubernetes=OLDEST_KUBERNETES))
    succeed(new_lab, "site")
    return new_lab
