# Private to this collection.
"""PostgreSQL's archive_command (``push PATH``) and restore_command (``fetch FOLDER NAME PATH``)."""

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

from .archive import SEGMENT_BYTES, WAL_NAME, Copy, get_number, list_copies, make_copy_path, parse_forks
from .places import ARCHIVE_ERROR, ARCHIVE_STATUS, ARCHIVED, DROPPED, FILES, MEMBER_VARIABLE, VOLUME, read_run
from .store import Store, StoreError, compress, decompress

# After 1, PostgreSQL pushes again, or takes a fetched file as missing. After this, its process ends.
FATAL = 200
# In the folder of a restore. The second exists when PostgreSQL has asked for the WAL after the last segment.
PLAN, REACHED = "plan.json", "reached"
_PRIMARY_SECONDS = 8  # in which the primary can be first, so that the store gets one copy
_SHARE = 0.25  # of the volume may wait for the store
_SECONDS, _TRIES = 60, 3


def _is_too_much() -> bool:
    return len([*ARCHIVE_STATUS.glob("*.ready")]) * SEGMENT_BYTES > _SHARE * shutil.disk_usage(VOLUME).total


def _is_stopping() -> bool:
    """A shutdown would wait for the store, and so would Patroni after a crash. The other members have that WAL."""
    return read_run()[1] in ("", "stopping")


def _is_cancelled() -> bool:
    return _is_stopping() or _is_too_much()


def upload(store: Store, path: Path) -> None:
    """Unless the store has this content already. Raises StoreError."""
    content = path.read_bytes()
    if path.suffix == ".history" and not parse_forks(content.decode()):
        return  # it only stands for a number that an election has skipped
    digest, present = hashlib.sha256(content).hexdigest(), list_copies([*store.list_objects(f"wal/{path.name}/")])
    if digest not in [each.digest for each in present.get(path.name, ())]:
        written = math.ceil(path.stat().st_mtime)
        store.write(make_copy_path(path.name, written, digest, os.environ[MEMBER_VARIABLE]), compress(content))


def _note(path: Path, text: str) -> None:
    with suppress(OSError):  # queries may have filled the shared memory
        path.write_text(text)


def push(path: Path) -> int:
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
    content = b"".join(decompress(Store(folder, _SECONDS).download(copy.path)))
    if hashlib.sha256(content).hexdigest() != copy.digest:
        raise StoreError("a file is damaged (it has another checksum)")
    return content


def download(folder: str, name: str, copies: Sequence[Copy]) -> bytes:
    """Return the content of this file of the WAL, from the first of its copies that is whole. Raises StoreError."""
    problems = []
    for attempt, copy in product(range(_TRIES), copies):
        time.sleep(2 * attempt)
        try:
            return _download_copy(folder, copy)
        except StoreError as problem:
            problems.append(problem)
    raise StoreError(f"cannot fetch {name}: {problems[0]}")


def fetch(folder: Path, name: str, path: Path) -> int:
    """Only the files of the plan. If one of them seemed missing, the recovery would end there with success."""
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
    if command == "push":
        return push(Path(arguments[0]))
    try:
        return fetch(Path(arguments[0]), arguments[1], Path(arguments[2]))
    except Exception as problem:  # Python would exit with 1
        sys.stderr.write(f"ERROR:  cannot fetch {arguments[1]}: {problem}\n")
        return FATAL


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
