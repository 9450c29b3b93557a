# Private to this collection.
"""Keep backups in a folder of this host, in files that only their owner can read."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from .._kube.errors import ModuleError

_PARTIAL = ".partial"


class Folder:
    """Keep the files of backups in one folder of this host.

    Files appear under their names only when they are complete. The methods raise ModuleError.
    """

    def __init__(self, path: str) -> None:
        self.path = Path(path)

    @property
    def location(self) -> str:
        """Return the path of the folder, for messages."""
        return str(self.path)

    def list_sizes(self) -> dict[str, int]:
        """Return the size in bytes of each file by its name, or an empty dictionary if there is no folder yet."""
        with self.reported("read"):
            try:
                entries = os.scandir(self.path)
            except FileNotFoundError:  # Path.exists would also deny a folder that only cannot be read
                return {}
            return {entry.name: entry.stat().st_size for entry in entries if entry.is_file()}

    def read(self, name: str) -> bytes:
        """Return the content of a small file, which is empty if another run has just deleted the file."""
        with self.reported("read"), suppress(FileNotFoundError):
            return (self.path / name).read_bytes()
        return b""

    def write(self, name: str, data: bytes) -> None:
        """Write or replace a small file atomically."""
        partial = self.prepare(name)
        with self.reported("write to"):
            partial.write_bytes(data)
        self.add(partial, name)

    def prepare(self, name: str) -> Path:
        """Create the empty file ``NAME.partial``, and the folder if it is missing, and return the file's path.

        When the file has its content, ``add`` gives it its final name.
        """
        partial = self.path / (name + _PARTIAL)
        with self.reported("write to"):
            self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
            os.close(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600))
        return partial

    def add(self, source: Path, name: str) -> None:
        """Rename the finished file ``source`` in this folder to ``name``, so that it survives a power failure."""
        with self.reported("write to"):
            _sync(source)
            source.replace(self.path / name)
            _sync(self.path)

    def fetch(self, name: str) -> Path:
        """Return the path of a file in the folder, without copying the file or checking that it exists.

        As with a bucket, call ``discard`` when the file is no longer needed.
        """
        return self.path / name

    def delete(self, name: str) -> None:
        """Delete a file and its temporary file ``NAME.partial``, as far as they exist."""
        self._unlink(self.path / name)
        self.discard(name)

    def discard(self, name: str) -> None:
        """Delete the temporary file that ``prepare`` has created for this name, if it was not added."""
        self._unlink(self.path / (name + _PARTIAL))

    def _unlink(self, path: Path) -> None:
        """Delete a file if it exists, or raise ModuleError if that fails."""
        with self.reported("delete from"):
            path.unlink(missing_ok=True)

    @contextmanager
    def reported(self, verb: str) -> Iterator[None]:
        """Turn an OSError in a ``with`` block into a ModuleError that says "cannot VERB the folder"."""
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
