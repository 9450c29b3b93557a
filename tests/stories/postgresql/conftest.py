"""Provide the lab of the story postgresql."""

import pytest

from helpers.etcd_repairs import succeed
from helpers.postgresql import add_postgresql, enable_authentication, start_writers
from helpers.uninstall import list_before_site
from lab.settings import Lab


@pytest.fixture(scope="session", autouse=True)
def before(empty_lab: Lab) -> set[str]:
    """Name a PostgreSQL in the inventory, and return the objects that the clusters have before site."""
    add_postgresql(empty_lab)
    return list_before_site(empty_lab)


@pytest.fixture(scope="session")
def lab(empty_lab: Lab) -> Lab:
    """Return a lab with an etcd, a PostgreSQL, and a client in each data plane that writes to the PostgreSQL."""
    succeed(empty_lab, "site")
    start_writers(empty_lab)
    return empty_lab


@pytest.fixture(scope="session")
def authentication(lab: Lab) -> None:
    """Let etcd require a password from now on."""
    enable_authentication(lab)
