"""Provide the lab of the story ``etcd_repairs``, which uses the oldest supported Kubernetes.

The stories with interrupted repairs and restores use the default version.
"""

import pytest

from helpers.labs import StartLab, make_lab
from lab.settings import OLDEST_KUBERNETES, Lab


@pytest.fixture(scope="session")
def empty_lab(start_lab: StartLab) -> Lab:
    """Provide a lab of four empty clusters with the oldest supported Kubernetes."""
    return start_lab(make_lab(kubernetes=OLDEST_KUBERNETES))
