"""Test how backups are saved, found and deleted in a real S3 store."""

import resource
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.backups import (
    LATEST,
    BackupStore,
    delete_backup,
    find_backup,
    list_backups,
    open_store,
    write_manifest,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.manifest import (
    COMPLETE,
    Backup,
    make_backup_name,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import BackupSpec
from helpers.local_etcd import find_free_ports
from helpers.s3_store import CREDENTIALS, S3Store
from helpers.specs import to_spec

DATABASE, TIME = "db_one_etcd", "20260102T030405Z"
SIZE = 20 * 1024 * 1024  # boto3 uploads files of this size in several parts
pytestmark = pytest.mark.timeout(1500)  # on a new machine, the first test compiles the S3 server


@pytest.fixture
def options(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, Any]]:
    """Start an S3 store with one bucket, and provide the options for ``open_store`` that lead to it.

    The credentials for the store are put into the environment.
    """
    store = S3Store(tmp_path / "store", "127.0.0.1", *find_free_ports(1))
    for name, value in {**CREDENTIALS, "NO_PROXY": "127.0.0.1"}.items():
        monkeypatch.setenv(name, value)
    with store.serving():
        yield {"folder": str(tmp_path / "folder"), "s3": {**store.options, "prefix": "etcd/", "profile": None}}


def save(store: BackupStore, digit: str) -> Backup:
    """Write a complete backup of ``SIZE`` bytes to the store, and return its description.

    The snapshot and the last part of the backup's name consist of repetitions of ``digit``.
    """
    backup = Backup(make_backup_name(DATABASE, TIME, 8 * digit), DATABASE, TIME, size=SIZE)
    write_manifest(store, backup)
    path = store.prepare(backup.snapshot)
    path.write_bytes(digit.encode() * SIZE)
    store.add(path, backup.snapshot)
    complete = replace(backup, state=COMPLETE)
    write_manifest(store, complete)
    return complete


def test_backups_are_saved_found_and_deleted(options: dict[str, Any]) -> None:
    store = open_store(to_spec(BackupSpec, options))
    first, second = save(store, "1"), save(store, "2")
    assert list_backups(store, DATABASE) == (
        [first, second],
        {name: size for each in (first, second) for name, size in list_files(each).items()},
    )
    assert find_backup(store, LATEST, DATABASE) == second
    path = store.fetch(first.snapshot)
    assert path.read_bytes() == b"1" * SIZE
    store.discard(first.snapshot)
    assert list(Path(options["folder"]).iterdir()) == []  # nothing is left on this host
    delete_backup(store, first)
    assert list_backups(store, DATABASE)[0] == [second]


def list_files(backup: Backup) -> dict[str, int]:
    """Return the names of the snapshot and the manifest of a backup, each with its expected size in bytes."""
    return {backup.snapshot: SIZE, backup.manifest: len(backup.to_json())}


def test_failed_download_leaves_nothing(options: dict[str, Any]) -> None:
    """Check that a download that fails halfway leaves no file on this host.

    A limit on the size of files stands in for a full disk.
    """
    store = open_store(to_spec(BackupSpec, options))
    backup = save(store, "1")
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (SIZE // 2, limits[1]))
    try:
        with pytest.raises(ModuleError, match=r"cannot write to the folder .*file too large"):
            store.fetch(backup.snapshot)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert list(Path(options["folder"]).iterdir()) == []


def test_errors_have_no_credentials(options: dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ModuleError, match=r"cannot list s3://none/etcd/: .*Check the options in s3"):
        open_store(to_spec(BackupSpec, {**options, "s3": {**options["s3"], "bucket": "none"}})).list_sizes()
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong secret")
    with pytest.raises(ModuleError) as error:
        open_store(to_spec(BackupSpec, options)).list_sizes()
    assert "wrong secret" not in str(error.value)
