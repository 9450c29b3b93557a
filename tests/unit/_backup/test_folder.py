"""Test backups in a folder: their permissions, partial files, and several runs."""

import errno
import os
from dataclasses import replace
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.backups import (
    LATEST,
    delete_backup,
    find_backup,
    list_backups,
    open_store,
    write_manifest,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.folder import Folder
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.manifest import (
    COMPLETE,
    DELETING,
    SAVING,
    Backup,
    make_backup_name,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import BackupSpec
from helpers.specs import to_spec

TIME = "20260102T030405Z"
BACKUP = Backup(make_backup_name("db_one_etcd", TIME, "0" * 8), "db_one_etcd", TIME, COMPLETE, size=4)


def save(folder: Path) -> Folder:
    """Save the snapshot and the manifest of ``BACKUP`` in a directory, and return its ``Folder``."""
    store = Folder(str(folder))
    path = store.prepare(BACKUP.snapshot)
    path.write_bytes(b"data")
    store.add(path, BACKUP.snapshot)
    write_manifest(store, BACKUP)
    return store


def test_only_the_owner_can_read_backups(tmp_path: Path) -> None:
    folder = tmp_path / "new" / "folder"
    before = os.umask(0)
    try:
        save(folder)
    finally:
        os.umask(before)
    modes = {path.name: oct(path.stat().st_mode & 0o777) for path in [folder, *folder.iterdir()]}
    assert modes == {"folder": "0o700", BACKUP.snapshot: "0o600", BACKUP.manifest: "0o600"}


def test_partial_files_are_not_listed_under_their_names(tmp_path: Path) -> None:
    store = Folder(str(tmp_path))
    store.prepare(BACKUP.snapshot).write_bytes(b"da")
    assert store.list_sizes() == {f"{BACKUP.snapshot}.partial": 2}
    assert list_backups(store, BACKUP.database) == ([], {f"{BACKUP.snapshot}.partial": 2})


def test_folder_that_cannot_be_read_is_not_empty(tmp_path: Path) -> None:
    """Check that only a missing folder counts as empty. A loop of links is an error that root gets too."""
    assert Folder(str(tmp_path / "missing")).list_sizes() == {}
    (tmp_path / "loop").symlink_to("loop")
    with pytest.raises(ModuleError, match="symbolic links"):
        Folder(str(tmp_path / "loop")).list_sizes()


def test_deleted_backups_leave_nothing(tmp_path: Path) -> None:
    store = save(tmp_path)
    store.prepare(BACKUP.snapshot)
    (tmp_path / "notes.db").touch()
    delete_backup(store, BACKUP)
    delete_backup(store, BACKUP)  # as another run at the same time
    assert [path.name for path in tmp_path.iterdir()] == ["notes.db"]


def test_interrupted_deletion_is_recorded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    store = save(tmp_path)
    monkeypatch.setattr(store, "delete", lambda _name: None)
    delete_backup(store, BACKUP)
    assert list_backups(store, BACKUP.database)[0] == [replace(BACKUP, state=DELETING)]


def test_interrupted_backup_that_uses_all_space(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that an interrupted backup can be deleted if nothing can be written until its partial file is gone."""
    store, saving = Folder(str(tmp_path)), replace(BACKUP, state=SAVING)
    write_manifest(store, saving)
    partial = store.prepare(BACKUP.snapshot)
    write_bytes = Path.write_bytes

    def write_if_there_is_space(path: Path, data: bytes) -> int:
        if partial.exists():
            raise OSError(errno.ENOSPC, "No space left on device")
        return write_bytes(path, data)

    monkeypatch.setattr(Path, "write_bytes", write_if_there_is_space)
    delete_backup(store, saving)
    assert list(tmp_path.iterdir()) == []


def test_latest_backup_is_not_that_of_another_etcd(tmp_path: Path) -> None:
    """Check that the latest backup is refused if an earlier backup of another etcd has a higher revision.

    This happens if the database was lost and created again, and then its empty successor was saved.
    """
    store = Folder(str(tmp_path))
    for day, (cluster_id, revision) in enumerate([("old", 9000), ("new", 12), ("new", 9001)], 1):
        time = f"2026010{day}T000000Z"
        name = make_backup_name(BACKUP.database, time, "0" * 8)
        backup = replace(BACKUP, name=name, time=time, cluster_id=cluster_id, revision=revision, size=0)
        store.add(store.prepare(backup.snapshot), backup.snapshot)
        write_manifest(store, backup)
        if revision == 12:
            with pytest.raises(ModuleError, match=r"revision 12, and db_one_etcd_20260101T000000Z_0+ has 9000"):
                find_backup(store, LATEST, BACKUP.database)
            assert find_backup(store, name, BACKUP.database) == backup
        else:
            assert find_backup(store, LATEST, BACKUP.database) == backup


def test_manifest_that_disappears(tmp_path: Path) -> None:
    assert Folder(str(tmp_path)).read("missing.json") == b""
    assert Folder(str(tmp_path / "none")).list_sizes() == {}


def test_errors_name_the_folder(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    store = open_store(to_spec(BackupSpec, {"folder": str(tmp_path / "file" / "inner"), "s3": None}))
    with pytest.raises(ModuleError, match=r"cannot write to the folder .*/file/inner: not a directory\. Check"):
        write_manifest(store, BACKUP)
