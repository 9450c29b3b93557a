"""Provide a PostgreSQL that is created without backups, and gets them later."""

from collections.abc import Iterator

import pytest

from helpers.etcd_repairs import succeed
from helpers.lab_backups import ONLY_POSTGRESQL, await_base, make_store, prepare_lab, write_inventory
from helpers.postgresql import start_writers
from helpers.s3_store import S3Store
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(empty_lab: Lab) -> Lab:
    """Return a lab with an etcd, a PostgreSQL without backups, and a writer in each data plane."""
    write_inventory(empty_lab)
    succeed(empty_lab, "site")
    start_writers(empty_lab)
    return empty_lab


@pytest.fixture(scope="session")
def store(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Store]:
    """Yield a running store that the inventory names, without running site for it."""
    store = make_store(lab, tmp_path_factory.mktemp("store"))
    with store.serving():
        prepare_lab(lab, store)
        yield store


@pytest.fixture(scope="session")
def backups(lab: Lab, store: S3Store) -> str:
    """Turn backups on with site, wait for the first base backup, and return the verbose output of site."""
    output = succeed(lab, "site", *ONLY_POSTGRESQL, "-vvv", "--diff")
    await_base(store)
    return output
