"""Playbooks that repair an etcd are killed after each kind of change, or run twice at once, while a client writes."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fault_matrix import testbed
from fault_matrix.kinds import INTACT, SHORT
from helpers.etcd_repairs import lose_disk, run_in_member
from helpers.faults_in_repairs import BROKEN, LAB, LOST, POD, SITE, lose_clusters, run
from helpers.interrupted_runs import (
    REPAIR_CHANGES,
    RESTORE_CHANGES,
    find_parts,
    run_until_complete,
)
from helpers.playbooks import PlaybookResult
from helpers.waiting import poll

pytestmark = pytest.mark.usefixtures("matrix_writer")


def check(outcome: tuple[PlaybookResult, list[str]], *expected: str) -> None:
    result, changes = outcome
    assert result.code == 0, result.output
    assert {*expected} <= find_parts(changes), changes


def test_killed_switchover(matrix_inventory: Path) -> None:
    run(matrix_inventory, "switchover", switchover_member="etcd-etcd-1")
    check(run_until_complete(LAB, matrix_inventory, "switchover", switchover_member=POD), "move-leader")


def test_killed_repair(matrix_inventory: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    check(run_until_complete(LAB, matrix_inventory, "repair"), *REPAIR_CHANGES[:3])


def test_killed_change_of_settings(matrix_inventory: Path) -> None:
    size = 1024 + int(time.time()) % 1000  # MiB; an earlier run may have set another one
    check(run_until_complete(LAB, matrix_inventory, "site", **SITE, etcd_quota=f"{size}Mi"), "kill 1;")
    for pod, context in {"etcd-etcd-0": INTACT, "etcd-etcd-4": INTACT, **{v: k for k, v in LOST.items()}}.items():
        configuration = run_in_member(LAB, context, pod, "cat", "/var/run/etcd/etcd.conf")
        assert f"quota-backend-bytes: {size * 2**20}" in configuration


def test_two_repairs_at_once(matrix_inventory: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda _: testbed.run_playbook("repair", matrix_inventory), range(2)))
    assert 0 in [result.code for result in results], results
    assert all(result.code == 0 or "lease.held=" in result.errors for result in results), results


def test_killed_restore(matrix_inventory: Path) -> None:
    """The repair of the lost members is killed after each change, too."""
    lose_clusters(matrix_inventory)
    outcome = run_until_complete(LAB, matrix_inventory, "restore", restore_give_up=list(LOST.values()))
    check(outcome, *RESTORE_CHANGES)
    testbed.heal()
    poll(lambda: "repair_marked" in testbed.run_playbook("failback", matrix_inventory, failover_window=SHORT).errors)
    check(run_until_complete(LAB, matrix_inventory, "repair", repair_marked=list(LOST)), *REPAIR_CHANGES[1:3])
    assert testbed.run_failback(matrix_inventory, SHORT).code == 0
