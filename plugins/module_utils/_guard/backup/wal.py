# Private to this collection.
"""Upload WAL files to the store and download them, as PostgreSQL's archive_command and restore_command.

The arguments are ``push PATH`` and ``fetch FOLDER NAME PATH``.
"""

from __future__ import annotations

import hashlib
import json
import math
import os
import shutil
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from itertools import product
from pathlib import Path

from ..places import ARCHIVE_ERROR, ARCHIVE_STATUS, ARCHIVED, DROPPED, FILES, MEMBER_VARIABLE, VOLUME, read_run
from .archive import SEGMENT_BYTES, WAL_NAME, Copy, get_number, list_copies, make_copy_path, parse_forks
from .store import Store, StoreError, compress, decompress

# After the exit code 1, PostgreSQL pushes a file again, or takes a fetched file as missing. After this exit code, the
# process of PostgreSQL that has run the command ends.
FATAL = 200
# Files in the folder of a restore. REACHED exists when PostgreSQL has asked for the WAL after the last segment.
PLAN = "plan.json"
REACHED = "reached"
_PRIMARY_SECONDS = 8  # for which a standby lets the primary upload first, so that the store gets a file only once
_SHARE = 0.25  # the part of the volume that may be filled with WAL that waits for the store
_SECONDS = 60
_TRIES = 3


def _is_too_much() -> bool:
    """Check whether the WAL that waits to be archived fills more than a quarter of the volume."""
    return len([*ARCHIVE_STATUS.glob("*.ready")]) * SEGMENT_BYTES > _SHARE * shutil.disk_usage(VOLUME).total


def _is_stopping() -> bool:
    """Check whether PostgreSQL is stopping or has ended, in which case archiving must not hold it up.

    A shutdown would wait for the store, and so would Patroni after a crash. The other members have that WAL.
    """
    return read_run()[1] in ("", "stopping")


def _is_cancelled() -> bool:
    """Check whether an upload must be given up, because the server stops or too much WAL waits."""
    return _is_stopping() or _is_too_much()


def upload(store: Store, path: Path) -> None:
    """Compress a WAL segment or history file and upload it, unless the store has this content already.

    A history file that only stands for a skipped timeline is not uploaded. Raises StoreError.
    """
    content = path.read_bytes()
    if path.suffix == ".history" and not parse_forks(content.decode()):
        return  # it only stands for a number that an election has skipped
    digest = hashlib.sha256(content).hexdigest()
    present = list_copies([*store.list_objects(f"wal/{path.name}/")])
    if digest not in [each.digest for each in present.get(path.name, ())]:
        written = math.ceil(path.stat().st_mtime)
        store.write(make_copy_path(path.name, written, digest, os.environ[MEMBER_VARIABLE]), compress(content))


def _note(path: Path, text: str) -> None:
    """Write a note for ``status`` to this file, and ignore a failure."""
    with suppress(OSError):  # queries may have filled the shared memory
        path.write_text(text)


def push(path: Path) -> int:
    """Archive one WAL file in the store, and return the exit code for PostgreSQL's archive_command.

    The code is 0 after a success, 1 if PostgreSQL should try again, and ``FATAL`` if the server is stopping. If the
    waiting WAL fills more than a quarter of the volume, the file is given up and the code is 0, which leaves a hole in
    the archive.

    A standby first gives the primary eight seconds to upload the file. Files such as ``.partial`` and ``.backup`` are
    not uploaded, and get the code 0. The outcome of an upload is noted for ``status``.
    """
    if not WAL_NAME.fullmatch(path.name):
        return 0  # no restore reads the files .partial and .backup
    with suppress(OSError):
        end = min(time.time(), (ARCHIVE_STATUS / f"{path.name}.ready").stat().st_mtime) + _PRIMARY_SECONDS
        while (FILES / "standby.signal").exists() and time.time() < end and not _is_cancelled():
            time.sleep(0.2)
    try:
        if not _is_cancelled():
            upload(Store(seconds=_SECONDS, is_cancelled=_is_cancelled), path)
            _note(ARCHIVED, "")
            ARCHIVE_ERROR.unlink(missing_ok=True)
            return 0
    except StoreError as problem:
        sys.stderr.write(f"cannot archive {path.name}: {problem}\n")
        _note(ARCHIVE_ERROR, str(problem))
    if _is_stopping():
        return FATAL
    if not _is_too_much():
        return 1
    sys.stderr.write(f"giving up {path.name}, or the WAL would fill the volume. A new base backup will follow\n")
    _note(DROPPED, path.name)
    return 0


def _download_copy(folder: str, copy: Copy) -> bytes:
    """Download and decompress one copy of a WAL file, and raise StoreError if its checksum is wrong.

    ``folder`` is the path of the archive in the bucket.
    """
    content = b"".join(decompress(Store(folder, _SECONDS).download(copy.path)))
    if hashlib.sha256(content).hexdigest() != copy.digest:
        raise StoreError("a file is damaged (it has another checksum)")
    return content


def download(folder: str, name: str, copies: Sequence[Copy]) -> bytes:
    """Return the content of a WAL file in the archive ``folder``, from the first of its copies that is whole.

    Each copy of the file is tried three times. Raises StoreError if all attempts fail.
    """
    problems = []
    for attempt, copy in product(range(_TRIES), copies):
        time.sleep(2 * attempt)
        try:
            return _download_copy(folder, copy)
        except StoreError as problem:
            problems.append(problem)
    raise StoreError(f"cannot fetch {name}: {problems[0]}")


def fetch(folder: Path, name: str, path: Path) -> int:
    """Download a WAL file of a restore to ``path``, and return the exit code for PostgreSQL's restore_command.

    Only the files that the plan in ``folder`` lists are fetched. For any other file the code is 1, which means that it
    is missing. If a listed file cannot be downloaded, the code is ``FATAL``: if the file seemed missing, the recovery
    would end there with success. A request for a segment after the last one creates the file ``REACHED`` in ``folder``.
    """
    plan = json.loads((folder / PLAN).read_text())
    if name not in plan["files"]:
        if "." not in name and get_number(name) > plan["last"]:
            (folder / REACHED).touch()
        return 1
    try:
        path.write_bytes(download(plan["archive"], name, [Copy(*each) for each in plan["files"][name]]))
    except StoreError as problem:
        sys.stderr.write(f"ERROR:  {problem}\n")
        return FATAL
    return 0


def main(command: str, *arguments: str) -> int:
    """Run the command ``push`` or ``fetch``, and return its exit code. Any error in ``fetch`` is fatal."""
    if command == "push":
        return push(Path(arguments[0]))
    try:
        return fetch(Path(arguments[0]), arguments[1], Path(arguments[2]))
    except Exception as problem:  # Python would exit with 1, which PostgreSQL takes for a missing file
        sys.stderr.write(f"ERROR:  cannot fetch {arguments[1]}: {problem}\n")
        return FATAL


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
