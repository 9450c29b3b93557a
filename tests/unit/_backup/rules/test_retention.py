"""Test which backups are deleted, by comparing all combinations of a few backups with an independent model."""

import datetime
import itertools
from collections.abc import Iterator, Sequence
from functools import cache

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.manifest import (
    COMPLETE,
    DELETING,
    SAVING,
    TIME_FORMAT,
    Backup,
    make_backup_name,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.retention import (
    find_doubt,
    select_expired,
)

NOW = datetime.datetime(2026, 3, 1, 12, tzinfo=datetime.UTC)
DAMAGED = "damaged"  # complete, but without its snapshot


@cache  # thousands of combinations consist of the same few backups
def make_backup(days: float, cluster_id: str = "1", revision: int = 0, state: str = COMPLETE) -> Backup:
    """Return a backup that is ``days`` old.

    The state ``DAMAGED`` gives a complete backup, because the damage only shows in the missing snapshot.
    """
    time = (NOW - datetime.timedelta(days=days)).strftime(TIME_FORMAT)
    state = COMPLETE if state == DAMAGED else state
    return Backup(
        make_backup_name("x", time, "0" * 8), "x", time, state, cluster_id=cluster_id, revision=revision, size=1
    )


def select(
    backups: Sequence[Backup], keep: int = 0, keep_days: float = 0, damaged: Sequence[Backup] = ()
) -> list[Backup]:
    """Return the backups that have expired at ``NOW``, if the ``damaged`` backups have no snapshot."""
    sizes = {backup.snapshot: 1 for backup in backups if backup not in damaged}
    return select_expired(backups, sizes, keep, keep_days, NOW)


def is_expired_in_model(index: int, states: Sequence[str], ids: Sequence[str], keep: int, keep_days: float) -> bool:
    """Return whether the independent model deletes the backup that is ``index`` days old.

    ``states`` and ``ids`` have the states and the etcd cluster IDs of the backups that are 0, 1, 2 … days old. Each
    backup has a higher revision than all older backups.
    """
    if states[index] == DELETING:
        return True
    if states[index] == SAVING:
        return index > 1
    if states[index] == DAMAGED:
        return False
    complete = [other for other, state in enumerate(states) if state == COMPLETE]
    newer = [other for other in complete if other < index]
    same = [other for other in newer if ids[other] == ids[index]]
    if not same:
        return False  # the newest of its etcd
    # A former etcd has no backup since the first one of the present etcd.
    first = max(other for other in complete if ids[other] == ids[complete[0]])
    is_former = not any(ids[other] == ids[index] for other in complete if other <= first)
    return (0 < keep <= len(newer if is_former else same)) or (0 < keep_days < index)


def list_combinations() -> Iterator[tuple[tuple[str, ...], tuple[str, ...]]]:
    """Yield the states and the cluster IDs of every sequence of up to four backups from two etcds."""
    for count in range(5):
        for states in itertools.product((COMPLETE, SAVING, DELETING, DAMAGED), repeat=count):
            for ids in itertools.product("12", repeat=count):
                yield states, ids


@pytest.mark.parametrize("keep", [0, 1, 2, 9])
@pytest.mark.parametrize("keep_days", [0, 1.5, 9])
def test_all_combinations(keep: int, keep_days: float) -> None:
    combinations = 0
    for states, ids in list_combinations():
        backups = [
            make_backup(age, cluster_id, -age, state)
            for age, (state, cluster_id) in enumerate(zip(states, ids, strict=True))
        ]
        damaged = [backup for backup, state in zip(backups, states, strict=True) if state == DAMAGED]
        expected = [
            backup for index, backup in enumerate(backups) if is_expired_in_model(index, states, ids, keep, keep_days)
        ]
        assert select(backups, keep, keep_days, damaged) == expected[::-1], (states, ids)
        combinations += 1
    assert combinations == 4681


def test_database_that_was_created_again_with_the_same_id() -> None:
    """Check that the last backup of the old data is kept if a database was created again with the same ID.

    The revision of the new database starts again at 1.
    """
    old = [make_backup(age, revision=1000 - age) for age in (30, 20, 10)]
    new = [make_backup(age, revision=10 - age) for age in (3, 2, 1)]
    assert select([*old, *new], keep=1) == [*old[:2], *new[:2]]
    assert select([*old, *new], keep_days=0.5) == [*old[:2], *new[:2]]


def test_two_backups_with_the_same_revision() -> None:
    """Check that only the newest backup is kept if nothing was written between the backups."""
    backups = [make_backup(age, revision=7) for age in (3, 2, 1)]
    assert select(backups, keep=1) == backups[:2]


PRODUCTION, STAGING = "1", "2"


def test_staging_does_not_displace_production() -> None:
    production = [make_backup(age, PRODUCTION) for age in (2, 1, 0.1)]
    staging = [make_backup(age / 24, STAGING) for age in range(20, 0, -1)]
    assert select([*production, *staging], keep=3) == staging[:-3]


# Name → backups, and a part of the reason to doubt that the latest backup is the right one ("" if there is none).
DOUBTS: dict[str, tuple[list[Backup], str]] = {
    "nothing was written": ([make_backup(2, revision=5), make_backup(1, revision=5)], ""),
    "restored into a new database": ([make_backup(2, "1", 5), make_backup(1, "2", 9)], ""),
    "created again": ([make_backup(2, "1", 9), make_backup(1, "2", 5)], "created again"),
    "a clock was wrong": ([make_backup(2, "1", 9), make_backup(1, "1", 5)], "was a clock wrong"),
    "two environments": ([make_backup(3, "2", 1), make_backup(2, "1", 5), make_backup(1, "2", 9)], "of two etcds"),
}


@pytest.mark.parametrize("name", DOUBTS)
def test_doubt_about_the_latest(name: str) -> None:
    backups, expected = DOUBTS[name]
    doubt = find_doubt(backups)
    assert expected in doubt and bool(expected) == bool(doubt)


def test_interrupted_run_within_a_day() -> None:
    """Check that an unfinished backup is kept for a day, because its run may still be saving it."""
    assert select([make_backup(0.9, state=SAVING)]) == []
    assert len(select([make_backup(1.1, state=SAVING)])) == 1
