"""Playbooks that repair an etcd are killed after each kind of change, meet a fault in the middle, or run twice at once.

A client writes all the time. The lab is that of the fault matrix: five members in four clusters, two of them in k8s-1.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from fault_matrix import testbed
from fault_matrix.kinds import INTACT, SHORT
from helpers.etcd_clients import Writer
from helpers.etcd_repairs import RISKS, lose_disk, run_in_member
from helpers.interrupted_runs import (
    REPAIR_CHANGES,
    RESTORE_CHANGES,
    find_parts,
    run_until_complete,
    run_with_command,
)
from helpers.playbooks import PlaybookResult
from helpers.waiting import poll

LAB, SITE = testbed.LAB, testbed.SITE
pytestmark = pytest.mark.longer
BROKEN, POD = "k8s-3", "etcd-etcd-2"
OTHER = "k8s-2"
LOST = {OTHER: "etcd-etcd-1", BROKEN: POD, "k8s-4": "etcd-etcd-3"}
# Words for the command lab.
FAULTS = {
    "api": ("fail", OTHER, "--how", "api"),
    "data": ("fail", OTHER, "--how", "data"),
    "partition": ("fail", OTHER, "--how", "partition"),
    "asymmetric in": ("fail", OTHER, "--how", "asymmetric", "--direction", "in"),
    "asymmetric out": ("fail", OTHER, "--how", "asymmetric", "--direction", "out"),
    "slow": ("fail", OTHER, "--how", "slow"),
    "freeze": ("fail", OTHER, "--how", "freeze"),
    "observer": ("fail", "observer"),
    "partition of the same cluster": ("fail", BROKEN, "--how", "partition"),
}
FAULT_SECONDS = 90
# During restore, k8s-2 to k8s-4 are lost. Both survivors are in the remaining cluster.
RESTORE_FAULTS = {
    "API of the survivors": ("fail", INTACT, "--how", "api"),
    "slow network of the survivors": ("fail", INTACT, "--how", "slow"),
    "control plane": ("fail", "control", "--how", "partition"),
    "observer": ("fail", "observer"),
    "a lost cluster returns": ("heal", OTHER),
}


@pytest.fixture(scope="module")
def inventory() -> Path:
    return testbed.prepare_lab()


@pytest.fixture(autouse=True)
def writer(inventory: Path) -> Iterator[Writer]:
    """Writes through a member that is never lost. In the end the database must be healthy and have all its writes."""
    address = testbed.get_intact_address()
    with Writer(address, "interrupted/") as writing:
        yield writing
    testbed.heal()
    assert testbed.wait_until_healthy() == []
    assert writing.acknowledged
    assert writing.find_lost(address) == []


def run(inventory: Path, playbook: str, **variables: object) -> None:
    result = testbed.run_playbook(playbook, inventory, **variables)
    assert result.code == 0, result.errors


def check(outcome: tuple[PlaybookResult, list[str]], *expected: str) -> None:
    result, changes = outcome
    assert result.code == 0, result.output
    assert {*expected} <= find_parts(changes), changes


def test_killed_switchover(inventory: Path) -> None:
    run(inventory, "switchover", switchover_member="etcd-etcd-1")
    check(run_until_complete(LAB, inventory, "switchover", switchover_member=POD), "move-leader")


def test_killed_repair(inventory: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    check(run_until_complete(LAB, inventory, "repair"), *REPAIR_CHANGES[:3])


def test_killed_change_of_settings(inventory: Path) -> None:
    size = 1024 + int(time.time()) % 1000  # MiB; an earlier run may have set another one
    check(run_until_complete(LAB, inventory, "site", **SITE, etcd_quota=f"{size}Mi"), "kill 1;")
    for pod, context in {"etcd-etcd-0": INTACT, "etcd-etcd-4": INTACT, **{v: k for k, v in LOST.items()}}.items():
        configuration = run_in_member(LAB, context, pod, "cat", "/var/run/etcd/etcd.conf")
        assert f"quota-backend-bytes: {size * 2**20}" in configuration


def run_with_fault(inventory: Path, playbook: str, words: Sequence[str], record: Path, **variables: object) -> None:
    """Run a playbook, and ``lab`` with these words after its first change. A fault ends before the run does if the run
    waits for long. It may fail, but the next run after the fault must complete."""
    command = ("lab", "--name", LAB.name, *words)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run_with_command, LAB, inventory, playbook, *command, record=record, **variables)
        poll(lambda: record.exists() or running.done(), timeout=300)
        wait([running], FAULT_SECONDS)
        testbed.heal(words[1])
        result = running.result()
    assert record.exists(), result.output
    assert result.code in (0, 2), result.output
    again = testbed.run_playbook(playbook, inventory, **variables)
    # If enough lost members have returned, there is nothing to restore.
    assert again.code == 0 or "restore.quorum" in again.errors, again.errors


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_repair(inventory: Path, fault: str, tmp_path: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    run_with_fault(inventory, "repair", FAULTS[fault], tmp_path / "changes")


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_in_the_middle_of_a_switchover(inventory: Path, fault: str, tmp_path: Path) -> None:
    run(inventory, "switchover", switchover_member="etcd-etcd-0")
    run_with_fault(inventory, "switchover", FAULTS[fault], tmp_path / "changes", switchover_member=POD)


def test_two_repairs_at_once(inventory: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda _: testbed.run_playbook("repair", inventory), range(2)))
    assert 0 in [result.code for result in results], results
    assert all(result.code == 0 or "lease.held=" in result.errors for result in results), results


def lose_clusters(inventory: Path) -> None:
    """Disconnect most clusters, and mark them."""
    testbed.inject_faults(*((context, "partition", "") for context in LOST))
    run(inventory, "failover", failover_window=SHORT, failover_names=list(LOST), failover_accept=RISKS)


def test_killed_restore(inventory: Path) -> None:
    """The repair of the lost members is killed after each change, too."""
    lose_clusters(inventory)
    outcome = run_until_complete(LAB, inventory, "restore", restore_give_up=list(LOST.values()))
    check(outcome, *RESTORE_CHANGES)
    testbed.heal()
    poll(lambda: "repair_marked" in testbed.run_playbook("failback", inventory, failover_window=SHORT).errors)
    check(run_until_complete(LAB, inventory, "repair", repair_marked=list(LOST)), *REPAIR_CHANGES[1:3])
    assert testbed.run_failback(inventory, SHORT).code == 0


@pytest.mark.parametrize("fault", RESTORE_FAULTS)
def test_fault_in_the_middle_of_a_restore(inventory: Path, fault: str, tmp_path: Path) -> None:
    lose_clusters(inventory)
    give_up = list(LOST.values())
    run_with_fault(inventory, "restore", RESTORE_FAULTS[fault], tmp_path / "changes", restore_give_up=give_up)
    testbed.heal()
    outcome = testbed.run_failback_and_repair(inventory, SHORT)
    assert outcome.code == 0, outcome.errors
