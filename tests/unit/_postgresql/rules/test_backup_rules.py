"""Test the rules for the backups of a PostgreSQL: options, changes of the store, restores and status."""

import json
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import SEGMENT_BYTES, Source
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import Position
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.report import MemberReport
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.backups import (
    CREDENTIALS,
    Archiving,
    check_backup_options,
    check_backups,
    check_same_key,
    check_store_changes,
    describe_backups,
    describe_databases,
    describe_store_changes,
    find_missing_wal,
    format_target_time,
    is_requested,
    limit_to_history,
    make_store_settings,
    parse_archiving,
    parse_target_time,
    record_store,
    record_store_change,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import BackupSettings
from helpers.specs import to_spec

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
    (finding,) = check_backup_options(
        "db", to_spec(BackupSettings, BACKUP | backup), backup.get("key", KEY), replace(SETUP, **setup)
    )
    assert word in finding.message and not finding.acceptable and "kkk" not in str(finding)


@pytest.mark.parametrize("prefix", ["", "a/", "a/b.c/", "prod-"])
def test_accepted_options(prefix: str) -> None:
    setup = replace(SETUP, parameters={"ARCHIVE_TIMEOUT": "10s"})
    assert (
        check_backup_options("db", to_spec(BackupSettings, BACKUP | {"s3": S3 | {"prefix": prefix}}), KEY, setup) == []
    )
    assert (setup.all_parameters["archive_mode"], setup.all_parameters["archive_timeout"]) == ("always", "10s")


def test_backups_are_on_or_off() -> None:
    of_etcd = {"s3": S3 | {"secret": None}, "key_file": None}
    assert [is_requested(to_spec(BackupSettings, each)) for each in ({}, BACKUP | {"s3": None}, of_etcd, BACKUP)] == [
        False,
        False,
        False,
        True,
    ]


def make_setup(days: float, **s3: str) -> Setup:
    """Return a setup whose backups are kept for ``days`` days, or for ever if that is 0.

    The keywords replace settings of the store, such as ``bucket`` or ``prefix``.
    """
    return record_store(SETUP, to_spec(BackupSettings, {"s3": {**S3, "endpoint_url": None, **s3}, "keep_days": days}))


OFF = replace(make_setup(30), backup_image="")


@pytest.mark.parametrize(
    ("before", "after", "risks"),
    [
        (make_setup(30), make_setup(3), ["fewer_days=pg/db:30-3"]),
        (make_setup(0), make_setup(365), ["fewer_days=pg/db:0-365"]),
        (make_setup(3), make_setup(30), []),
        (make_setup(3), make_setup(0), []),
        (make_setup(3), make_setup(3, bucket="other"), ["other_store=pg/db:"]),
        (make_setup(3), make_setup(3, prefix="other/"), ["other_store=pg/db:"]),
        (make_setup(3), make_setup(1, endpoint_url="https://s3.example"), ["fewer_days=", "other_store="]),
        (make_setup(30), OFF, ["no_backups=pg/db"]),
        (OFF, make_setup(3), ["fewer_days=pg/db:30-3"]),  # the store still has the earlier backups
        (replace(SETUP, backup_image=""), make_setup(3), []),
    ],
)
def test_change_of_the_store_is_shown_and_its_risks_name_one_database(
    before: Setup, after: Setup, risks: list[str]
) -> None:
    ids = [each.id.removeprefix("postgresql.") for each in check_store_changes("pg/db", before, after)]
    assert all(map(str.startswith, ids, risks, strict=True))
    assert describe_store_changes(before, after)
    assert not describe_store_changes(after, after) and not check_store_changes("pg/db", after, after)


def list_risks_of_changes(*setups: Setup) -> list[str]:
    """Change a database from each of these setups to the next, and return the ids of all risks that arise.

    Also asserts after each change that applying the same setup again does not count as another change.
    """
    existing = setups[0]
    ids = []
    for requested in setups[1:]:
        ids += [each.id for each in check_store_changes("pg/db", existing, requested)]
        existing = record_store_change(existing, requested)
        assert record_store_change(existing, existing) == existing
    return ids


@pytest.mark.parametrize("edited", [make_setup(3), make_setup(30, prefix="other/"), OFF])
def test_acceptance_counts_once_and_for_one_installation(edited: Setup) -> None:
    first = make_setup(30)
    ids = list_risks_of_changes(first, edited, first, edited)
    ids += list_risks_of_changes(replace(first, scope="db-2"), edited)
    assert len(ids) == len(set(ids)) >= 3


def test_return_to_a_place_does_not_expire_what_it_was_to_keep() -> None:
    ids = list_risks_of_changes(make_setup(0), make_setup(3, prefix="next/"), make_setup(3))
    assert len([each for each in ids if each.startswith("postgresql.fewer_days=pg/db:0-3.")]) == 2


def test_archive_gets_no_second_key() -> None:
    def make_settings(key: str, prefix: str = "", password: str = KEY) -> str:
        s3 = {**S3, "prefix": prefix, **dict.fromkeys(["endpoint_url", "region", "addressing_style"])}
        return make_store_settings(
            to_spec(BackupSettings, BACKUP | {"s3": s3}), f"{prefix}db-1", dict.fromkeys(CREDENTIALS, password), key, ""
        )

    (refusal,) = check_same_key("pg/db", make_settings(KEY), make_settings(2 * KEY))
    assert not refusal.acceptable and KEY not in str(refusal)
    for present in (make_settings(KEY, password=2 * KEY), make_settings(2 * KEY, prefix="old/"), "", "[]", "{}"):
        assert check_same_key("pg/db", present, make_settings(KEY)) == []


def test_place_has_no_password() -> None:
    assert make_setup(0, endpoint_url="https://me:secret@s3.example/").backup_place == "s3.example/backups"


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
    assert read_status({"db-0": stale, "db-1": WELL}) == (
        [],
        ["last base backup 2.0 hours ago, last archived WAL 30 s ago, no restore test is known"],
    )
    assert len(read_status({"db-0": stale})[0]) == 2


def test_archiving_only_fails_with_all_members() -> None:
    failing = replace(WELL, ages={**WELL.ages, "waiting": 3}, error="no route")
    failures, lines = read_status({"db-0": failing, "db-1": WELL})
    assert not failures and lines[1].startswith("db-0 does not archive") and "no route" in lines[1]
    slow = replace(WELL, ages={**WELL.ages, "waiting": 61})
    assert read_status({"db-0": failing, "db-1": slow})[0] == ["archiving fails in all members"]


def read_status(members: dict[str, Archiving]) -> tuple[list[str], list[str]]:
    """Return what status says about the backups of these members: its failures, and its other lines."""
    findings = check_backups("db/one", members)
    failures = [each.advice for each in findings if each.severity == Severity.FAIL]
    others = [each.advice for each in findings if each.severity != Severity.FAIL]
    return failures, [describe_backups(members), *others]


def test_first_base_backup_is_only_missed_when_it_has_failed() -> None:
    assert not read_status({"db-0": Archiving()})[0]
    assert read_status({"db-0": Archiving(backup_error="tablespaces")})[0]


@pytest.mark.parametrize("answer", [[], {"ages": []}, {"ages": {"wal": "x"}}, {"ages": {}, "archive-error": 1}])
def test_invalid_answer_of_a_member(answer: object) -> None:
    assert parse_archiving(MemberReport(archiving=json.dumps(answer))) is None


@pytest.mark.parametrize(
    ("last", "is_whole", "refusal", "missing"),
    [
        (6, True, "", ["its latest WAL is not in the store"]),
        (7, False, "a hole", ["a hole"]),  # the WAL of the old primary may still come
        (7, True, "no backup reaches that time", []),
        (7, False, "", []),  # the hole is after the time to restore
    ],
)
def test_what_a_living_origin_may_still_archive(last: int, is_whole: bool, refusal: str, missing: list[str]) -> None:
    plan = {"archive": {"timeline": 2, "last": last, "is_whole": is_whole}} | ({"refusal": refusal} if refusal else {})
    assert find_missing_wal(plan, f"{2:08X}{7:016X}") == missing
    assert find_missing_wal(plan, f"{3:08X}{1:016X}") == ["its latest WAL is not in the store"]


def test_restore_reads_nothing_that_a_replaced_primary_may_have_written() -> None:
    forks = [Position(1, 3 * SEGMENT_BYTES), Position(3, 7 * SEGMENT_BYTES + 1)]
    earlier = Source("archive", "mark", last=6, target=1.0, is_to_last=True)
    assert limit_to_history(earlier, 3, forks) == earlier
    assert limit_to_history(earlier._replace(last=7), 3, forks) == earlier._replace(is_to_last=False)
    assert limit_to_history(earlier, 2, forks) is None


@pytest.mark.parametrize("databases", [None, 1, [1], [[1, 2, 3, 4]], [["a"]]])
def test_result_of_a_hostile_member_has_no_databases(databases: object) -> None:
    assert describe_databases({"databases": databases}) == ""
