"""Steps of the stories in which a playbook that repairs an etcd is interrupted, on the lab of the fault matrix."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from fault_matrix import testbed
from fault_matrix.kinds import SHORT
from helpers.etcd_repairs import RISKS, lose_disk
from helpers.interrupted_runs import find_parts, run_until_complete, run_with_command
from helpers.waiting import poll

LAB, SITE = testbed.LAB, testbed.SITE
BROKEN, POD = "k8s-3", "etcd-etcd-2"
OTHER = "k8s-2"
LOST = {OTHER: "etcd-etcd-1", BROKEN: POD, "k8s-4": "etcd-etcd-3"}
# Words for the command lab. A story has room for three repairs with a fault.
OUTAGES = {
    "partition": ("fail", OTHER, "--how", "partition"),
    "freeze": ("fail", OTHER, "--how", "freeze"),
    "partition of the same cluster": ("fail", BROKEN, "--how", "partition"),
}
CUTS = {
    "asymmetric in": ("fail", OTHER, "--how", "asymmetric", "--direction", "in"),
    "asymmetric out": ("fail", OTHER, "--how", "asymmetric", "--direction", "out"),
    "observer": ("fail", "observer"),
}
PARTIAL_FAULTS = {
    "api": ("fail", OTHER, "--how", "api"),
    "data": ("fail", OTHER, "--how", "data"),
    "slow": ("fail", OTHER, "--how", "slow"),
}
FAULT_SECONDS = 90


def run(inventory: Path, playbook: str, **variables: object) -> None:
    result = testbed.run_playbook(playbook, inventory, **variables)
    assert result.code == 0, result.errors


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


def repair_with_fault(inventory: Path, words: Sequence[str], record: Path) -> None:
    """Like ``run_with_fault``. Before it a member loses its disk."""
    lose_disk(LAB, BROKEN, POD)
    run_with_fault(inventory, "repair", words, record)


def lose_clusters(inventory: Path) -> None:
    """Disconnect most clusters, and mark them."""
    testbed.fail(*((context, "partition", "") for context in LOST))
    run(inventory, "failover", failover_window=SHORT, failover_names=list(LOST), failover_accept=RISKS)


def restore_with_fault(inventory: Path, words: Sequence[str], record: Path) -> None:
    """Like ``run_with_fault``. Before it k8s-2 to k8s-4 are lost, so that both survivors are in one cluster. After it
    they return. That takes five to ten minutes, so a story has room for one such restore."""
    lose_clusters(inventory)
    run_with_fault(inventory, "restore", words, record, restore_give_up=list(LOST.values()))
    testbed.heal()
    outcome = testbed.run_failback_and_repair(inventory, SHORT)
    assert outcome.code == 0, outcome.errors


def check_killed_runs(inventory: Path, playbook: str, expected: Collection[str], **variables: object) -> None:
    """Runs that are killed after each change must finish the job. ``expected``: parts of the changing commands."""
    result, changes = run_until_complete(LAB, inventory, playbook, **variables)
    assert result.code == 0, result.output
    assert {*expected} <= find_parts(changes), changes
