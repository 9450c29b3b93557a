"""Test which files are trusted to be manifests of this collection's backups."""

import json
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.manifest import (
    COMPLETE,
    SAVING,
    Backup,
    is_usable,
    make_backup_name,
    make_database_key,
    parse_manifest,
    select_manifests,
)

DATABASE, TIME = make_database_key("db", "one", "etcd"), "20260102T030405Z"
BACKUP = Backup(
    make_backup_name(DATABASE, TIME, "0123abcd"),
    DATABASE,
    TIME,
    state=COMPLETE,
    cluster_id="17",
    size=5,
    sha256="abc",
    revision=9,
)
FILE = "db_one_etcd_20260102T030405Z_0123abcd.json"


def change(**values: Any) -> str:
    """Return the manifest of ``BACKUP`` as JSON with these values changed, where None removes a key."""
    body = {**json.loads(BACKUP.to_json()), **values}
    return json.dumps({key: value for key, value in body.items() if value is not None})


def test_manifest_can_be_read_again() -> None:
    assert BACKUP.manifest == FILE
    assert parse_manifest(FILE, BACKUP.to_json()) == BACKUP
    assert parse_manifest(FILE, BACKUP.to_json().encode()) == BACKUP


def test_later_versions_may_add_values() -> None:
    assert parse_manifest(FILE, change(more="x")) == BACKUP
    assert parse_manifest(FILE, change(restored=None)) == BACKUP


# Name → file, content. None of these is a manifest of this collection.
FOREIGN: dict[str, tuple[str, str | bytes]] = {
    "another name": ("copy.json", BACKUP.to_json()),
    "another author": (FILE, change(created_by="somebody")),
    "no author": (FILE, change(created_by=None)),
    "another format": (FILE, change(format=2)),
    "another database in the name": (FILE, change(database="db_two_etcd")),
    "another time in the name": (FILE, change(time="20260102T030406Z")),
    "no time": (FILE, change(time="yesterday")),
    "no name": (FILE, change(name=None)),
    "a number as text": (FILE, change(size="5")),
    "a list": (FILE, "[]"),
    "not JSON": (FILE, "{"),
    "empty": (FILE, ""),
    "binary": (FILE, b"\xff\xfe"),
}


@pytest.mark.parametrize("name", FOREIGN)
def test_other_files(name: str) -> None:
    file, text = FOREIGN[name]
    assert parse_manifest(file, text) is None


def test_manifests_of_a_database() -> None:
    later = FILE.replace("20260102", "20260103")
    others = ["notes.json", BACKUP.snapshot, f"{FILE}.partial", FILE.replace("one", "two"), f"x{FILE}"]
    assert select_manifests([later, *others, FILE], DATABASE) == [FILE, later]


# Name → backup, sizes of the files, whether it can be restored.
USABLE = {
    "complete": (BACKUP, {BACKUP.snapshot: 5}, True),
    "being saved": (replace(BACKUP, state=SAVING), {BACKUP.snapshot: 5}, False),
    "truncated": (BACKUP, {BACKUP.snapshot: 4}, False),
    "without a snapshot": (BACKUP, {}, False),
}


@pytest.mark.parametrize("name", USABLE)
def test_usable(name: str) -> None:
    backup, sizes, expected = USABLE[name]
    assert is_usable(backup, sizes) is expected
