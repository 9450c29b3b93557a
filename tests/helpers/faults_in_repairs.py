"""Steps of the stories in which a playbook that repairs an etcd is interrupted, on the lab of the fault matrix."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from fault_matrix import testbed
from helpers.interrupted_runs import find_parts, run_until_complete, run_with_command
from helpers.waiting import poll

LAB, SITE = testbed.LAB, testbed.SITE
BROKEN, POD = "k8s-3", "etcd-etcd-2"
OTHER = "k8s-2"
LOST = {OTHER: "etcd-etcd-1", BROKEN: POD, "k8s-4": "etcd-etcd-3"}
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


def check_killed_runs(inventory: Path, playbook: str, expected: Collection[str], **variables: object) -> None:
    """Runs that are killed after each change must finish the job. ``expected``: parts of the changing commands."""
    result, changes = run_until_complete(LAB, inventory, playbook, **variables)
    assert result.code == 0, result.output
    assert {*expected} <= find_parts(changes), changes
