"""Provide the lab of the story ``monitoring``."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from helpers import prometheus
from helpers.lab_backups import make_store
from helpers.s3_store import S3Store
from helpers.watched_lab import watched
from lab.settings import Lab


@pytest.fixture(scope="session")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Provide the folder into which ``site`` writes the files for Prometheus."""
    return tmp_path_factory.mktemp("prometheus")


@pytest.fixture(scope="session")
def store(empty_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> S3Store:
    """Provide the S3 store for the backups of the PostgreSQL, which the fixture ``lab`` starts."""
    return make_store(empty_lab, tmp_path_factory.mktemp("store"))


@pytest.fixture(scope="session")
def lab(empty_lab: Lab, store: S3Store, files: Path) -> Iterator[Lab]:
    """Provide a lab with a PostgreSQL, a Prometheus in k8s-1, and the CRDs of the Prometheus Operator in k8s-2.

    The control plane has these CRDs too. Clients write to the PostgreSQL, and it has backups in the store.
    """
    for context in ("control", "k8s-2"):
        prometheus.install_crds(empty_lab, context)
    with watched(empty_lab, store, files) as made:
        yield made
