"""The options of backups, and what status says of them."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.backups import (
    Archiving,
    check_backup_options,
    check_backups,
    check_end_of_backups,
    format_target_time,
    is_requested,
    parse_archiving,
    parse_target_time,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup

S3 = {"bucket": "backups", "prefix": "", "secret": "s3"}
BACKUP = {"s3": S3, "key_file": "key", "hour": 3, "keep_days": 0.0}
KEY = 20 * "k"
SETUP = Setup("db-1", "etcd/etcd", [], {}, 18, "", "1Gi", {}, "spilo", "haproxy", [], {}, 3, "rclone")
WELL = Archiving({"base": 7200, "wal": 30, "survey": 100})


@pytest.mark.parametrize(
    ("backup", "setup", "word"),
    [
        ({"key": ""}, {}, "postgresql_backup_key_file"),
        ({"key": 20 * "k" + "\nk"}, {}, "postgresql_backup_key_file"),
        ({"s3": S3 | {"secret": None}}, {}, "secret"),
        ({"s3": S3 | {"secret": "../s3"}}, {}, "secret"),
        *(({"s3": S3 | {"prefix": each}}, {}, "prefix") for each in ("/a/", "a//", "../", "a b/", "a;b")),
        ({"hour": 24}, {}, "hour"),
        ({"keep_days": -1}, {}, "backup_keep_days"),
        ({"keep_days": float("nan")}, {}, "backup_keep_days"),
        ({}, {"parameters": {"Archive_Command": "cp"}}, "archive_command"),
        ({}, {"resources": {"limits": {"memory": "300Mi"}}}, "memory"),
    ],
)
def test_refused_options(backup: dict[str, Any], setup: dict[str, Any], word: str) -> None:
    (finding,) = check_backup_options("db", BACKUP | backup, backup.get("key", KEY), replace(SETUP, **setup))
    assert word in finding.message and not finding.acceptable and "kkk" not in str(finding)


@pytest.mark.parametrize("prefix", ["", "a/", "a/b.c/", "prod-"])
def test_accepted_options(prefix: str) -> None:
    setup = replace(SETUP, parameters={"ARCHIVE_TIMEOUT": "10s"})
    assert check_backup_options("db", BACKUP | {"s3": S3 | {"prefix": prefix}}, KEY, setup) == []
    assert (setup.all_parameters["archive_mode"], setup.all_parameters["archive_timeout"]) == ("always", "10s")


def test_backups_are_on_or_off() -> None:
    of_etcd = {"s3": S3 | {"secret": None}, "key_file": None}
    assert [is_requested(each) for each in (None, BACKUP | {"s3": None}, of_etcd, BACKUP)] == [
        False,
        False,
        False,
        True,
    ]
    off = replace(SETUP, backup_image="")
    assert check_end_of_backups("db", SETUP, off) and not check_end_of_backups("db", off, SETUP)


def test_target_time_needs_a_zone() -> None:
    forms = ("2026-12-24T18:30:00Z", "2026-12-24 19:30:00+01", "2026-12-24 18:30:00 UTC")
    assert {*map(parse_target_time, forms)} == {1798137000}
    for text in ("2026-12-24T18:30:00", "2026-12-24", "yesterday", "2026-12-24 19:30 CET"):
        with pytest.raises(ValueError, match=text[:9]):
            parse_target_time(text)


@pytest.mark.parametrize("fraction", ["", ".5", ".000001", ".123456", ".999999"])
def test_suggested_time_is_the_requested_one(fraction: str) -> None:
    requested = parse_target_time(f"2026-12-24 19:30:00{fraction}+01")
    assert parse_target_time(format_target_time(requested)) == requested


def test_status_shows_the_latest_survey() -> None:
    stale = Archiving({"base": 10**6, "wal": 900, "survey": 800}, has_hole=True)
    assert check_backups({"db-0": stale, "db-1": WELL}) == (
        [],
        ["last base backup 2.0 hours ago, last archived WAL 30 s ago, no restore test is known"],
    )
    assert len(check_backups({"db-0": stale})[0]) == 2


def test_archiving_only_fails_with_all_members() -> None:
    failing = replace(WELL, ages={**WELL.ages, "waiting": 3}, error="no route")
    failures, lines = check_backups({"db-0": failing, "db-1": WELL})
    assert not failures and lines[1].startswith("db-0 does not archive") and "no route" in lines[1]
    slow = replace(WELL, ages={**WELL.ages, "waiting": 61})
    assert check_backups({"db-0": failing, "db-1": slow})[0] == ["archiving fails in all members"]


def test_first_base_backup_is_only_missed_when_it_has_failed() -> None:
    assert not check_backups({"db-0": Archiving()})[0]
    assert check_backups({"db-0": Archiving(backup_error="tablespaces")})[0]


@pytest.mark.parametrize("answer", [[], {"ages": []}, {"ages": {"wal": "x"}}, {"ages": {}, "archive-error": 1}])
def test_invalid_answer_of_a_member(answer: object) -> None:
    assert parse_archiving(f"archiving {json.dumps(answer)}") == {}
