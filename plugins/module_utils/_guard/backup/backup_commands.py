# Private to this collection.
"""Run the commands with which the playbooks use the store.

``take`` and ``survey`` run in a member, and the other commands in a temporary Pod. Each command reads one line with its
arguments in JSON. The last line that it prints is a JSON object with its result, or with the key ``error``.
"""

from __future__ import annotations

import json
import os
import secrets
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from typing import Any

from ..files import delete_data
from ..session import ServerError
from . import schedule
from .archive import TESTED, Archive, UnreachableError, choose_archive, choose_source, list_bases, list_copies
from .recovery import RecoveryError, check_data, recover
from .store import Store, StoreError

_QUIET_SECONDS = 20  # load balancers before an API server end connections that are idle for longer


def take() -> dict[str, Any]:
    """Take a base backup of this member, and delete the backups that have expired.

    Returns the path of the new backup as ``name``, and the number of deleted base backups as ``expired``.
    """
    base, expired = schedule.take(Store())
    return {"name": base.tar, "expired": expired}


def survey() -> dict[str, Any]:
    """List the archive of this database again, and return as ``is_whole`` whether it can be restored to its end.

    This also updates the summary of the archive that ``status`` and the metrics show.
    """
    return {"is_whole": schedule.survey(Store()).is_whole}


def prove(version: int) -> dict[str, Any]:
    """Restore the archive of this database to its end, check all tables and indexes, and delete the data again.

    ``version`` is the major version of PostgreSQL. A success is noted in the store as the object ``tested``. Returns
    ``last_commit``, the time of the last replayed commit in seconds since the epoch, or None if the base backup has
    that commit.
    """
    store = Store()
    try:
        recovered = recover(choose_source(store.folder, store.read_archive(), None, version), check_data)
    finally:
        delete_data()  # the volume may be retained
    store.write(TESTED, b"")
    return {"last_commit": recovered.last_commit}


def _check_key(store: Store, paths: Sequence[str]) -> None:
    """Raise StoreError unless the encryption key can decrypt an object of the archive with these paths.

    The object is the completion marker of the last base backup, or the last WAL file if no base backup has ended yet.
    An empty archive fits any key.
    """
    marks = [base.mark for base in list_bases(paths)]
    of_wal = sorted(copy.path for copies in list_copies(paths).values() for copy in copies)
    for path in (marks or of_wal)[-1:]:
        b"".join(store.download(path))


def try_store() -> dict[str, Any]:
    """Check that the encryption key fits the archive, and write, read and delete a test object in the store.

    Returns an empty dictionary, or raises StoreError.
    """
    store = Store(seconds=30)
    path = f"trial-{secrets.token_hex(8)}"
    content = secrets.token_bytes(16)
    _check_key(store, [*store.read_archive().objects])
    store.write(path, content)
    is_same = b"".join(store.download(path)) == content
    store.delete([path])
    if not is_same:
        raise StoreError("it does not return what was written")
    return {}


def list_archives(folder: str) -> dict[str, Any]:
    """Return as ``archives`` the folders of those archives in this folder that have a base backup.

    ``folder`` is a path in the bucket with a subfolder for each archive. The result lists whole paths in the bucket.
    """
    archives = [Store(each, 30) for each in Store(folder, 30).list_folders()]
    return {"archives": [each.folder for each in archives if list_bases([*each.list_objects("done/")])]}


def _describe(whole: Archive, part: Archive) -> dict[str, Any]:
    """Return a dictionary that says what can be restored from ``part``, which is all or a part of ``whole``.

    ``spans`` lists the restorable periods of the part. ``is_whole`` is only True if the part is the whole archive, and
    can be restored to its end. ``timeline`` and ``last`` are the latest timeline of the whole archive, and the number
    of its last WAL segment, or -1 if it has none.
    """
    is_whole = part is whole and whole.is_whole
    end = {"timeline": whole.timeline, "last": max(whole.segments, default=-1)}
    return {"spans": part.list_spans(), "is_whole": is_whole, **end}


def _list_used(folder: str) -> list[Store]:
    """Return a ``Store`` for each archive in this folder that has a WAL file or a complete base backup.

    That needs no encryption key.
    """
    stores = [Store(each) for each in Store(folder, 30).list_folders()]
    return [each for each in stores if each.list_objects("done/") or each.list_objects("wal/")]


def describe(folder: str, target: float | None) -> dict[str, Any]:
    """Return what can be restored from each archive in this folder.

    ``archives`` maps the folder of each archive to its ``spans`` (the restorable periods), ``is_whole``, ``timeline``
    and ``last`` (the number of its last WAL segment). An archive that cannot be read has only an ``error``, for example
    if it has another key. With a ``target`` time, the periods are those of the part of the archive that a restore to
    that time would use. Times are in seconds since the epoch. An archive with neither WAL nor a base backup is left
    out.
    """
    archives = {}
    for store in _list_used(folder):
        try:
            whole = store.read_archive()
            archives[store.folder] = _describe(whole, store.go_back(whole, target))
        except StoreError as problem:
            archives[store.folder] = {"error": str(problem)}
    return {"archives": archives}


def plan(folder: str, scope: str, target: float | None, version: int) -> dict[str, Any]:
    """Choose the archive, the base backup and the WAL for a restore to the time ``target``.

    ``scope`` is the name of the archive, and may be empty if this folder has only one archive. A ``target`` of None
    means the end of the archive. ``version`` is the major version of PostgreSQL.

    Returns either ``source``, which is a ``Source``, or ``refusal``, a sentence that says why there is none. Once an
    archive is chosen, ``archive`` says what it can restore, in the form of ``describe``.
    """
    found: dict[str, Any] = {}
    try:
        store = Store(f"{folder}/{scope}" if scope else choose_archive([each.folder for each in _list_used(folder)]))
        whole = store.read_archive()
        archive = store.go_back(whole, target)
        found["archive"] = _describe(whole, archive)
        source = choose_source(store.folder, archive, target, version)
    except UnreachableError as problem:
        return {**found, "refusal": str(problem)}
    _check_key(store, [source.mark])
    return {**found, "source": source}


COMMANDS: list[Callable[..., dict[str, Any]]] = [take, survey, prove, try_store, list_archives, describe, plan]


def _answer(name: str) -> dict[str, Any]:
    """Run the command of this module that has this name, such as ``plan``, and return its result.

    Its arguments are a JSON list in one line of standard input. An expected failure is returned as
    ``{"error": MESSAGE}``.
    """
    try:
        return {each.__name__: each for each in COMMANDS}[name](*json.loads(sys.stdin.readline()))
    except (RecoveryError, ServerError, StoreError, UnreachableError, OSError) as problem:
        return {"error": str(problem)}


def main(name: str) -> None:
    """Run the named command and print its result as JSON, with an empty line every 20 seconds until then."""
    if name in (take.__name__, survey.__name__):  # the others have their Pod to themselves, and time limits
        os.nice(schedule.NICE)
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(_answer, name)
        while not wait([answer], _QUIET_SECONDS).done:
            with suppress(OSError):  # nobody listens any more
                os.write(sys.stdout.fileno(), b"\n")
    sys.stdout.write(json.dumps(answer.result()) + "\n")


if __name__ == "__main__":
    main(sys.argv[1])
