"""Provide the lab of the story postgresql_certificates."""

from collections.abc import Iterator

import pytest

from helpers.etcd_repairs import MESH, succeed
from helpers.lab_backups import make_store, prepare_lab
from helpers.labs import shorten_restart_pauses
from helpers.postgresql import add_postgresql, start_writers
from helpers.s3_store import S3Store
from lab.settings import Lab


@pytest.fixture(scope="session")
def store(empty_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Store]:
    """Yield a store that runs on this machine."""
    made = make_store(empty_lab, tmp_path_factory.mktemp("store"))
    with made.serving():
        yield made


@pytest.fixture(scope="session")
def lab(empty_lab: Lab, store: S3Store) -> Lab:
    """Return a lab with an etcd, and a PostgreSQL that has backups, writers, and load balancers for its clients."""
    shorten_restart_pauses(empty_lab)
    prepare_lab(empty_lab, store)
    add_postgresql(empty_lab, **MESH, backup_s3=store.options, postgresql_backup_key_file=str(store.key_file))
    succeed(empty_lab, "site")
    start_writers(empty_lab, pause=0.1)
    return empty_lab
