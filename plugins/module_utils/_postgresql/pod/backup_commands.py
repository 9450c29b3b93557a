# Private to this collection.
"""What the playbooks do with the store: the first two commands in a member, the others in a temporary Pod.

Each reads a line with its arguments in JSON. Its last line is its result, or an ``error``, in JSON.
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

from . import backups
from .archive import TESTED, Archive, UnreachableError, choose_archive, choose_source, list_bases, list_copies
from .files import delete_data
from .recovery import RecoveryError, check_data, recover
from .session import ServerError
from .store import Store, StoreError

_QUIET_SECONDS = 20  # load balancers before an API server end connections that are idle for longer


def take() -> dict[str, Any]:
    base, expired = backups.take(Store())
    return {"name": base.tar, "expired": expired}


def survey() -> dict[str, Any]:
    return {"is_whole": backups.survey(Store()).is_whole}


def prove(version: int) -> dict[str, Any]:
    """Restore the archive of this database to its end, and check all tables and indexes."""
    store = Store()
    try:
        recovered = recover(choose_source(store.folder, store.read_archive(), None, version), check_data)
    finally:
        delete_data()  # the volume may be retained
    store.write(TESTED, b"")
    return {"last_commit": recovered.last_commit}


def _check_key(store: Store, paths: Sequence[str]) -> None:
    """Decrypt the mark of the last base backup, or the last WAL before the first one ends. Raises StoreError."""
    marks = [base.mark for base in list_bases(paths)]
    of_wal = sorted(copy.path for copies in list_copies(paths).values() for copy in copies)
    for path in (marks or of_wal)[-1:]:
        b"".join(store.download(path))


def try_store() -> dict[str, Any]:
    """Whether a member could use it, and with the key that its archive has."""
    store, path, content = Store(seconds=30), f"trial-{secrets.token_hex(8)}", secrets.token_bytes(16)
    _check_key(store, [*store.read_archive().objects])
    store.write(path, content)
    is_same = b"".join(store.download(path)) == content
    store.delete([path])
    if not is_same:
        raise StoreError("it does not return what was written")
    return {}


def list_archives(folder: str) -> dict[str, Any]:
    """Those in this folder that have a base backup."""
    archives = [Store(each, 30) for each in Store(folder, 30).list_folders()]
    return {"archives": [each.folder for each in archives if list_bases([*each.list_objects("done/")])]}


def _describe(whole: Archive, part: Archive) -> dict[str, Any]:
    is_whole = part is whole and whole.is_whole
    end = {"timeline": whole.timeline, "last": max(whole.segments, default=-1)}
    return {"spans": part.list_spans(), "is_whole": is_whole, **end}


def _list_used(folder: str) -> list[Store]:
    """Return the archives in this folder to which a database has written. That needs no key."""
    stores = [Store(each) for each in Store(folder, 30).list_folders()]
    return [each for each in stores if each.list_objects("done/") or each.list_objects("wal/")]


def describe(folder: str, target: float | None) -> dict[str, Any]:
    """Return what each archive in this folder reaches, or its ``error``, for example if it has another key."""
    archives = {}
    for store in _list_used(folder):
        try:
            whole = store.read_archive()
            archives[store.folder] = _describe(whole, store.go_back(whole, target))
        except StoreError as problem:
            archives[store.folder] = {"error": str(problem)}
    return {"archives": archives}


def plan(folder: str, scope: str, target: float | None, version: int) -> dict[str, Any]:
    """Return the ``source`` of a restore, or a ``refusal``. Also what its ``archive`` reaches, once that is chosen.

    ``scope``: the name of the archive. It may be empty if this folder has only one.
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
    try:
        return {each.__name__: each for each in COMMANDS}[name](*json.loads(sys.stdin.readline()))
    except (RecoveryError, ServerError, StoreError, UnreachableError, OSError) as problem:
        return {"error": str(problem)}


def main(name: str) -> None:
    if name in (take.__name__, survey.__name__):  # the others have their Pod to themselves, and time limits
        os.nice(backups.NICE)
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(_answer, name)
        while not wait([answer], _QUIET_SECONDS).done:
            with suppress(OSError):  # nobody listens any more
                os.write(sys.stdout.fileno(), b"\n")
    sys.stdout.write(json.dumps(answer.result()) + "\n")


if __name__ == "__main__":
    main(sys.argv[1])
