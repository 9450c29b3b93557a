"""A lab whose inventory names a PostgreSQL."""

from __future__ import annotations

import pytest

from helpers.postgresql import add_postgresql
from helpers.uninstall import list_before_site
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(empty_lab: Lab) -> Lab:
    add_postgresql(empty_lab)
    return empty_lab


@pytest.fixture(scope="session", autouse=True)
def before(lab: Lab) -> set[str]:
    return list_before_site(lab)
