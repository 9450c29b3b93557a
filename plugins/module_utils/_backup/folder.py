# Private to this collection.
"""Keeps backups in a folder of this host. Only their owner can read them."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from .._kube.errors import ModuleError

_PARTIAL = ".partial"


class Folder:
    """Files appear under their names only when they are complete."""

    def __init__(self, path: str) -> None:
        self.path = Path(path)

    @property
    def location(self) -> str:
        return str(self.path)

    def list_sizes(self) -> dict[str, int]:
        """File → its size in bytes. Empty if there is no folder yet."""
        with self.reported("read"):
            if not self.path.exists():
                return {}
            return {entry.name: entry.stat().st_size for entry in os.scandir(self.path) if entry.is_file()}

    def read(self, name: str) -> bytes:
        """A small file. Empty if another run has just deleted it."""
        with self.reported("read"), suppress(FileNotFoundError):
            return (self.path / name).read_bytes()
        return b""

    def write(self, name: str, data: bytes) -> None:
        """Write a small file, or replace it."""
        partial = self.prepare(name)
        with self.reported("write to"):
            partial.write_bytes(data)
        self.add(partial, name)

    def prepare(self, name: str) -> Path:
        """An empty file for the content of this one. ``add`` gives it its name."""
        partial = self.path / (name + _PARTIAL)
        with self.reported("write to"):
            self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
            os.close(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600))
        return partial

    def add(self, source: Path, name: str) -> None:
        """Give a finished file of this folder its name. It is on the disk then, also after a power failure."""
        with self.reported("write to"):
            _sync(source)
            source.replace(self.path / name)
            _sync(self.path)

    def fetch(self, name: str) -> Path:
        """A file of this host with this content. Call ``discard`` when it is no longer needed."""
        return self.path / name

    def delete(self, name: str) -> None:
        self._unlink(self.path / name)
        self.discard(name)

    def discard(self, name: str) -> None:
        """Delete what ``prepare`` has made, if it was not added."""
        self._unlink(self.path / (name + _PARTIAL))

    def _unlink(self, path: Path) -> None:
        with self.reported("delete from"):
            path.unlink(missing_ok=True)

    @contextmanager
    def reported(self, verb: str) -> Iterator[None]:
        """Errors of this host's files as ModuleError."""
        try:
            yield
        except OSError as problem:
            reason = f"{problem.strerror or problem}".lower()
            raise ModuleError(
                f"cannot {verb} the folder {self.path}: {reason}. Check its permissions and free space."
            ) from problem


def _sync(path: Path) -> None:
    """Wait until a file, or the list of files in a folder, is on the disk."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
