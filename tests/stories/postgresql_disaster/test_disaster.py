"""All four clusters are deleted, and the database is restored in new ones under its old name."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from helpers.etcd_repairs import run, succeed
from helpers.lab_backups import DB, await_base, make_store, prepare_lab, read_keys, restore_in_new_clusters
from helpers.labs import StartLab
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import NAMESPACE, check_rows, read_rows, start_writers
from helpers.s3_store import S3Store
from helpers.waiting import wait_until
from helpers.written_rows import Row, find_missing_rows
from lab.settings import Lab

ONLY_POSTGRESQL = ("--tags", "postgresql")


@pytest.fixture(scope="module")
def store(empty_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Store]:
    store = make_store(empty_lab, tmp_path_factory.mktemp("store"))
    with store.serving():
        yield store


@pytest.fixture(scope="module")
def rows(empty_lab: Lab, store: S3Store) -> list[Row]:
    """Acknowledged ones, after which nothing but archive_timeout has ended a segment."""
    prepare_lab(empty_lab, store)
    succeed(empty_lab, "site")
    start_writers(empty_lab)
    await_base(store)
    acknowledged, count = read_rows(empty_lab), len(store.list_files("**/wal/*/*"))
    wait_until(lambda: len({path.parent for path in store.list_files("**/wal/*/*")}) > count + 1)
    return acknowledged


def test_it_is_restored_in_new_clusters(empty_lab: Lab, start_lab: StartLab, store: S3Store, rows: list[Row]) -> None:
    lab = start_lab(empty_lab)
    before = {path: path.stat().st_mtime_ns for path in store.list_files()}
    prepare_lab(lab, store)
    assert "postgresql/db is restored, and its last commit is of 20" in restore_in_new_clusters(lab)
    assert find_missing_rows(rows, read_keys(lab, "db")) == set()
    start_writers(lab)
    check_rows(lab)
    await_base(store, 2)
    assert {path: path.stat().st_mtime_ns for path in before} == before
    again = run(lab, SITE)
    assert again.code == 0 and not any(again.changed.values()), again


def test_another_key_is_refused(empty_lab: Lab, tmp_path: Path) -> None:
    refused = run(empty_lab, SITE, *ONLY_POSTGRESQL, postgresql_backup_key_file=str(tmp_path / "key"))
    assert refused.code and "postgresql_backup_key_file is not a file" in refused.joined_output, refused
    (tmp_path / "key").write_text("another key, which is long enough")
    refused = run(empty_lab, SITE, *ONLY_POSTGRESQL, postgresql_backup_key_file=str(tmp_path / "key"))
    assert refused.code and "the key is another one" in refused.joined_output, refused


def test_backups_only_end_with_an_acceptance(empty_lab: Lab) -> None:
    refused = run(empty_lab, SITE, *ONLY_POSTGRESQL, backup_s3={})
    assert refused.code and "[postgresql.no_backups]" in refused.joined_output, refused
    succeed(empty_lab, "site", *ONLY_POSTGRESQL, backup_s3={}, kubeblocks_accept=["postgresql.no_backups"])
    assert "db-store" not in kubectl(empty_lab, "k8s-1", "get", "secrets", "-n", NAMESPACE)
    check_rows(empty_lab)
    assert "it has no store" in run(empty_lab, "playbooks/backup.yml", **DB).joined_output
