"""Provide the steps of the stories that interrupt a playbook while it repairs an etcd.

These stories use the lab of the fault matrix.
"""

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
    """Run a playbook on the lab of the fault matrix, and fail unless it succeeds."""
    result = testbed.run_playbook(playbook, inventory, **variables)
    assert result.code == 0, result.errors


def run_with_fault(inventory: Path, playbook: str, words: Sequence[str], record: Path, **variables: object) -> None:
    """Run a playbook with a fault after its first change, and check that the next run completes the job.

    ``words`` are the arguments of the command ``lab`` that causes the fault, and the second word is the context. The
    fault is healed when the run ends, or after ``FAULT_SECONDS`` if the run waits for longer. The interrupted run may
    fail. ``record`` is a new file, in which the first change is noted.
    """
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
    """Check that a playbook finishes its job although a run is killed after each change.

    ``expected`` has parts of commands in members. A run must have been killed after a command with each of these parts.
    """
    result, changes = run_until_complete(LAB, inventory, playbook, **variables)
    assert result.code == 0, result.output
    assert {*expected} <= find_parts(changes), changes
