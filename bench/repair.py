"""Measure the playbooks ``switchover``, ``repair``, ``backup`` and ``restore`` while a client writes to etcd.

The benchmark shows how long each playbook takes, and what the client notices. It uses the lab of the fault matrix.

Run: make bench NAME=repair
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fault_matrix import testbed
from fault_matrix.kinds import SHORT
from figures import RUNS, format_median, machine, warn_if_busy
from helpers.etcd_clients import Writer, request
from helpers.etcd_repairs import RISKS, lose_disk
from helpers.load_balancers import ETCD, client_targets, get_endpoints
from helpers.playbooks import kubectl
from helpers.waiting import poll

SURVIVOR, SECOND_SURVIVOR = "etcd-etcd-0", "etcd-etcd-4"
BROKEN, POD = "k8s-3", "etcd-etcd-2"
LOST = {"k8s-2": "etcd-etcd-1", BROKEN: POD, "k8s-4": "etcd-etcd-3"}
_TIMEOUT = 300.0


@dataclass(frozen=True)
class Figures:
    """Hold the measurements of one run of a playbook during which a client has written."""

    seconds: float  # how long the playbook took, or after how long the database was as expected
    gap: float  # the most seconds without an acknowledged write
    lost: int  # the number of acknowledged writes that are missing afterwards


def run(name: str, inventory: Path, **variables: Any) -> float:
    """Run the named playbook and return its duration in seconds, or exit if it fails."""
    began = time.monotonic()
    outcome = testbed.run_playbook(name, inventory, **variables)
    if outcome.code:
        sys.exit(f"bench: {name} failed:\n{outcome.errors}")
    return time.monotonic() - began


def run_until(condition: Callable[[], bool], name: str, inventory: Path, **variables: Any) -> float:
    """Run the named playbook to its end, and return after how many seconds the condition was met.

    If the playbook ends or five minutes pass before that, the seconds until then are returned. Exits if the playbook
    fails.
    """
    began = time.monotonic()
    process = testbed.start_playbook(name, inventory, **variables)
    poll(lambda: condition() or process.poll() is not None, timeout=_TIMEOUT, pause=0.5)
    seconds = time.monotonic() - began
    output, errors = process.communicate(timeout=_TIMEOUT)
    if process.returncode:
        sys.exit(f"bench: {name} failed:\n{output[-3000:]}{errors}")
    return seconds


def measure(playbook: Callable[[], float]) -> Figures:
    """Call ``playbook`` while a client writes to etcd, and return its time, the longest gap and the lost writes.

    ``playbook`` runs a playbook, and returns the seconds that are to be reported.
    """
    addresses = ",".join(client_targets(get_endpoints(testbed.LAB)).values())
    with Writer(addresses, "bench/", lab=testbed.LAB) as writer:
        seconds = playbook()
    return Figures(seconds, writer.get_longest_gap(), len(writer.find_lost(addresses)))


def measure_switchover(inventory: Path, number: int) -> Figures:
    """Move the leader of etcd with ``switchover`` while a client writes, and return the measurements.

    The ``number`` of the run chooses the new leader, so that each run names another member and the leader moves.
    """
    member = list(LOST.values())[number % len(LOST)]
    return measure(lambda: run("switchover", inventory, switchover_member=member))


def measure_repair(inventory: Path, _number: int) -> Figures:
    """Let one member of etcd lose its disk, run ``repair`` while a client writes, and return the measurements.

    The time is that until the member votes again.
    """
    lose_disk(testbed.LAB, BROKEN, POD)
    poll(has_started, timeout=_TIMEOUT, pause=0.5)
    return measure(lambda: repair_until_it_votes(inventory))


def repair_until_it_votes(inventory: Path) -> float:
    """Run ``repair``, and return the seconds until the broken member of etcd votes again under a new ID."""
    address = client_targets(get_endpoints(testbed.LAB))[SURVIVOR]
    former = find_voter(address)
    return run_until(lambda: find_voter(address) not in ("", former), "repair", inventory)


def find_voter(address: str) -> str:
    """Return the ID that the broken member has in the member list of the etcd at this address.

    Returns "" if the member is not in the list, or is only a learner.
    """
    response = request(testbed.LAB, "POST", f"{address}/v3/cluster/member/list", json={}, timeout=5)
    members = {member.get("name"): member for member in response.json()["members"]}
    member = members.get(POD, {"isLearner": True})
    return "" if member.get("isLearner") else member["ID"]


def has_started() -> bool:
    """Return whether the etcd container of the broken member has started, even if it has ended since.

    An etcd without data may end soon after its start.
    """
    path = "jsonpath={.status.containerStatuses[?(@.name=='etcd')]['state.running','lastState.terminated']}"
    return bool(
        kubectl(testbed.LAB, BROKEN, "get", "pod", "-n", ETCD["namespace"], POD, "--ignore-not-found", "-o", path)
    )


def measure_backup(inventory: Path, _number: int) -> Figures:
    """Run ``backup`` into a temporary folder while a client writes to etcd, and return the measurements."""
    with tempfile.TemporaryDirectory() as folder:
        return measure(lambda: run("backup", inventory, backup_folder=folder))


def measure_restore(inventory: Path, _number: int) -> Figures:
    """Cut off three of etcd's five members, run ``failover`` and ``restore``, and return the measurements.

    The time runs from the start of ``restore``, for which a person has named the lost members, until the first write.
    Afterwards the lost clusters return, and their members are repaired.
    """
    renew_survivors()
    targets = client_targets(get_endpoints(testbed.LAB))
    # The restored etcd continues with one of the two surviving members, and the other member joins later.
    addresses = ",".join(targets[name] for name in (SURVIVOR, SECOND_SURVIVOR))
    with Writer(addresses, "bench/", lab=testbed.LAB) as writer:
        testbed.fail(*((context, "partition", "") for context in LOST))
        run("failover", inventory, failover_window=SHORT, failover_names=list(LOST), kubeblocks_accept_once=RISKS)
        before, lost = len(writer.acknowledged), list(LOST.values())
        seconds = run_until(lambda: len(writer.acknowledged) > before, "restore", inventory, restore_give_up=lost)
    figures = Figures(seconds, writer.get_longest_gap(), len(writer.find_lost(addresses)))
    print(f"  writes after {seconds:.1f} s", flush=True)
    add_lost_clusters(inventory)
    return figures


def renew_survivors() -> None:
    """Give the two members that will survive new Pods, one after the other, and wait until the lab is healthy.

    Kubernetes delays the start of a container that has restarted in the last ten minutes. After an earlier run these
    containers have restarted, whereas hardly any container has before a real incident.
    """
    for pod in (SURVIVOR, SECOND_SURVIVOR):
        kubectl(testbed.LAB, "k8s-1", "delete", "pod", "-n", ETCD["namespace"], pod)
        if problems := testbed.wait_until_healthy():
            sys.exit(f"bench: the lab is not healthy with a new Pod: {'; '.join(problems)}")


def add_lost_clusters(inventory: Path) -> None:
    """Connect the lost clusters again, repair their members and remove their marks, or exit if that fails."""
    testbed.heal()
    if (outcome := testbed.run_failback_and_repair(inventory, SHORT)).code:
        sys.exit(f"bench: failback failed:\n{outcome.errors}")


# Playbook → how to measure it, and the longest time that it should take in seconds, or 0 if there is no target.
MEASUREMENTS: dict[str, tuple[Callable[[Path, int], Figures], int]] = {
    "switchover": (measure_switchover, 0),
    "repair": (measure_repair, 30),
    "backup": (measure_backup, 0),
    "restore": (measure_restore, 30),
}


def main() -> None:
    """Measure each chosen playbook several times, and print its median time, write gap and lost writes."""
    parser = argparse.ArgumentParser(description="Measure the playbooks that repair an etcd.")
    parser.add_argument("--only", choices=MEASUREMENTS, help="measure only this playbook")
    parser.add_argument("--runs", type=int, default=RUNS, metavar="N", help=f"runs of each (default: {RUNS})")
    options = parser.parse_args()
    inventory = testbed.prepare_lab()
    for name in [options.only] if options.only else MEASUREMENTS:
        warn_if_busy()
        print(machine(), flush=True)
        measure_playbook, target = MEASUREMENTS[name]
        results = []
        for number in range(options.runs):
            results.append(measure_playbook(inventory, number))
            print(f"  {name}: {results[-1]}", flush=True)
            if problems := testbed.wait_until_healthy():
                sys.exit(f"bench: the lab is not healthy after {name}: {'; '.join(problems)}")
        note = f", target {target} s" if target else ""
        print(format_median(name, [result.seconds for result in results], note))
        print(format_median(f"{name}, longest gap between writes", [result.gap for result in results]))
        print(f"{name}, acknowledged writes lost: {sum(result.lost for result in results)}", flush=True)


if __name__ == "__main__":
    main()
