"""Provide the lab for the tests with faults: an installation with only etcd, on the oldest Kubernetes."""

import pytest

from helpers.etcd_repairs import succeed
from helpers.labs import StartLab, make_lab
from lab.settings import OLDEST_KUBERNETES, Lab


@pytest.fixture(scope="session")
def lab(start_lab: StartLab) -> Lab:
    """Provide a lab with the oldest supported Kubernetes, on which ``site`` has created an etcd."""
    new_lab = start_lab(make_lab(kubernetes=OLDEST_KUBERNETES))
    succeed(new_lab, "site")
    return new_lab
