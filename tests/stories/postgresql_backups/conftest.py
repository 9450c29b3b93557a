"""A PostgreSQL that is created without backups, and gets them later."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from helpers.etcd_repairs import succeed
from helpers.lab_backups import ONLY_POSTGRESQL, await_base, make_store, prepare_lab, write_inventory
from helpers.postgresql import start_writers
from helpers.s3_store import S3Store
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(empty_lab: Lab) -> Lab:
    write_inventory(empty_lab)
    succeed(empty_lab, "site")
    start_writers(empty_lab)
    return empty_lab


@pytest.fixture(scope="session")
def store(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Store]:
    """The inventory names it, but site has not run since."""
    store = make_store(lab, tmp_path_factory.mktemp("store"))
    with store.serving():
        prepare_lab(lab, store)
        yield store


@pytest.fixture(scope="session")
def backups(lab: Lab, store: S3Store) -> str:
    """Turn backups on, and wait for the first one. Return the full output of site."""
    output = succeed(lab, "site", *ONLY_POSTGRESQL, "-vvv", "--diff")
    await_base(store)
    return output
