# Private to this collection.
"""List, find and delete the backups of a database, and write their manifests, in a folder or a bucket."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Protocol

from .._kube.errors import ModuleError
from .._spec.operations import StoreSpec
from .bucket import Bucket
from .folder import Folder
from .rules.manifest import COMPLETE, DELETING, Backup, is_usable, parse_manifest, select_manifests
from .rules.retention import find_doubt

LATEST = "latest"


class BackupStore(Protocol):
    """Define the interface of a place that keeps the files of backups: a folder of this host, or a bucket in a store.

    The methods here have no code: ``Folder`` and ``Bucket`` implement them. Each file appears under its name only when
    it is complete. The methods raise ModuleError.
    """

    @property
    def location(self) -> str:
        """Return the path of the folder or the URL of the bucket, for messages.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def list_sizes(self) -> dict[str, int]:
        """Return the size in bytes of each file, by its name.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def read(self, name: str) -> bytes:
        """Return the content of a small file, which is empty if the file does not exist.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def write(self, name: str, data: bytes) -> None:
        """Write a small file, or replace it.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def prepare(self, name: str) -> Path:
        """Create an empty temporary file on this host for the content of the file ``name``, and return its path.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def add(self, source: Path, name: str) -> None:
        """Keep the finished temporary file ``source``, which ``prepare`` has created, as the file ``name``.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def fetch(self, name: str) -> Path:
        """Return a path on this host with the content of a file. Call ``discard`` when it is no longer needed.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def discard(self, name: str) -> None:
        """Delete the temporary file that ``prepare`` or ``fetch`` has created for this name, if there is one.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """

    def delete(self, name: str) -> None:
        """Delete a file and its temporary file, as far as they exist.

        This is only the interface, which ``Folder`` and ``Bucket`` implement.
        """


def open_store(spec: StoreSpec) -> BackupStore:
    """Return a ``Bucket`` if a module's option ``s3`` is set, and otherwise a ``Folder`` for its option ``folder``.

    A bucket uses that folder for its temporary files. Nothing is read or created yet. Raises ModuleError if ``s3`` is
    wrong or boto3 is missing.
    """
    folder = Folder(spec.folder or "")
    return Bucket(spec.s3, folder) if spec.s3 else folder


def list_backups(store: BackupStore, database: str) -> tuple[list[Backup], dict[str, int]]:
    """Read the manifests of a database's backups, including the backups that are not complete.

    ``database`` is ``namespace_name_component``. Returns the backups, the oldest first, and the size in bytes of each
    file in that place, by its name. Manifests that are invalid, or that this collection did not write, are skipped
    without an error. Raises ModuleError.
    """
    sizes = store.list_sizes()
    parsed = [parse_manifest(name, store.read(name)) for name in select_manifests(sizes, database)]
    return [backup for backup in parsed if backup], sizes


def find_backup(store: BackupStore, name: str, database: str) -> Backup:
    """Return the complete backup with this name, or the latest one of ``database`` if the name is ``latest``.

    ``database`` is ``namespace_name_component``, and only counts for ``latest``. Backups whose snapshot is missing or
    has the wrong size are skipped. Raises ModuleError if none is found. ``latest`` is also refused if an older backup
    has a higher revision, or if two etcds have saved backups under this name at the same time.
    """
    owner = database if name == LATEST else name.rsplit("_", 2)[0]
    backups, sizes = list_backups(store, owner)
    usable = [backup for backup in backups if is_usable(backup, sizes) and name in (LATEST, backup.name)]
    if usable:
        doubt = find_doubt(usable)
        if doubt:
            raise ModuleError(
                f"{store.location}: cannot choose a backup of {owner}: {doubt} Name the backup to restore."
            )
        return usable[-1]
    names = ", ".join(backup.name for backup in backups if is_usable(backup, sizes))
    raise ModuleError(
        f"{store.location}: cannot find backup {name} of {owner}, or it is not complete. "
        f"{f'These can be restored: {names}.' if names else 'Check the name and the place.'}"
    )


def write_manifest(store: BackupStore, backup: Backup) -> None:
    """Write the manifest of a backup next to its snapshot, or replace it. Raises ModuleError."""
    store.write(backup.manifest, backup.to_json().encode())


def delete_backup(store: BackupStore, backup: Backup) -> None:
    """Delete the snapshot and the manifest of a backup.

    A complete backup first gets the state DELETING in its manifest, so that the next run finishes an interrupted
    deletion. Raises ModuleError.
    """
    store.discard(backup.snapshot)  # first, because without free space no manifest can be written
    if backup.state == COMPLETE:
        write_manifest(store, replace(backup, state=DELETING))
    store.delete(backup.snapshot)
    store.delete(backup.manifest)
