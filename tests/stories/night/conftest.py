"""The lab of this story."""

from __future__ import annotations

import pytest

from helpers.nights import install_for_nights
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(empty_lab: Lab) -> Lab:
    """With an etcd, a PostgreSQL, and a client in each cluster that writes to it."""
    install_for_nights(empty_lab)
    return empty_lab
