"""Provide the lab of the story night."""

import pytest

from helpers.nights import install_for_nights
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(empty_lab: Lab) -> Lab:
    """Return a lab with an etcd, a PostgreSQL, and a client in each data plane that writes to the PostgreSQL."""
    install_for_nights(empty_lab)
    return empty_lab
