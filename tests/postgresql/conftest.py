"""Each test has a new PostgreSQL, whose programs run as plain processes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from helpers.local_postgresql import LocalPostgreSQL, make_postgresql


@pytest.fixture
def unstarted(tmp_path: Path) -> Iterator[LocalPostgreSQL]:
    """Only its etcd runs."""
    with make_postgresql(tmp_path) as made:
        yield made


@pytest.fixture
def database(unstarted: LocalPostgreSQL) -> LocalPostgreSQL:
    unstarted.start()
    return unstarted
