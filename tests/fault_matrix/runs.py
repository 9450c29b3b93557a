"""Measure etcd's rows of the matrix: a whole fault with a writer, or only the verdicts during an outage."""

import datetime
import os
import platform
import subprocess
import time
from collections.abc import Mapping
from importlib.metadata import version
from pathlib import Path
from typing import Any

from fault_matrix import ROOT, testbed
from fault_matrix.kinds import BY_NAME, INTACT, OBSERVER, SECOND_VICTIM, SHORT, VICTIM, Kind
from fault_matrix.outcome import describe_outcome
from fault_matrix.procedures import PROCEDURES, FaultRun
from fault_matrix.rows import FAULT, HEALTHY, VERDICT, Row
from helpers.etcd_clients import Writer, etcdctl
from helpers.failover import get_marks
from helpers.waiting import poll
from lab.build import kubernetes
from lab.build.programs import ETCD_VERSION
from lab.settings import KUBEBLOCKS_VERSION, KUBERNETES

VERSIONS = {
    "KubeBlocks": KUBEBLOCKS_VERSION,
    "Kubernetes": kubernetes.release(KUBERNETES),
    "etcd": ETCD_VERSION,
    "ansible-core": version("ansible-core"),
}


def make_origin(**fields: Any) -> Row:
    """Return the fields with which every measured row begins, followed by the given fields.

    These are the ``date``, the ``commit`` of the checkout, the ``versions`` of the programs, the ``machine`` and its
    ``load``.
    """
    command = ["git", "rev-parse", "--short=10", "HEAD"]
    commit = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()
    return {
        "date": str(datetime.date.today()),
        "commit": commit,
        "versions": VERSIONS,
        "machine": f"{platform.machine()}, {os.cpu_count()} cores, {_read_memory_size():.0f} GB",
        "load": round(os.getloadavg()[0], 1),
        **fields,
    }


def _read_memory_size() -> float:
    lines = Path("/proc/meminfo").read_text().splitlines()
    return next(int(line.split()[1]) / 1024**2 for line in lines if line.startswith("MemTotal:"))


def measure_fault(name: str, window: float, inventory: Path) -> Row:
    """Inject the named fault while a client writes to etcd, run its procedure, heal it, and return the row.

    ``window`` is the value of ``failover_window`` in seconds. The row has the ``verdict``, the ``actions`` of the
    playbooks, the numbers of ``acknowledged``, ``unacknowledged`` and ``lost`` writes, and the ``state`` of the lab
    after waiting for it to become healthy. ``observed``, ``served``, ``write_gap``, ``recovery`` and ``duration`` are
    seconds. The first three are None if they were not measured.
    """
    kind, began = BY_NAME[name], time.monotonic()
    run = FaultRun(kind, window, inventory)
    leader = testbed.move_leader(VICTIM if kind.contexts else INTACT)
    run.row = {"leader": leader, "observed": None, "served": None, "seconds": {}}
    endpoint = testbed.get_intact_address()
    prefix = f"fault/{time.time_ns()}/"
    with Writer(endpoint, prefix, lab=testbed.LAB) as writer:
        poll(lambda: len(writer.acknowledged) > 10, timeout=30)
        testbed.fail(*kind.faults)
        try:
            PROCEDURES[kind.procedure](run)
        finally:
            testbed.heal()
        healed = time.monotonic()
        state = _recover(run)
        recovery = time.monotonic() - healed
        before = len(writer.acknowledged)
        poll(lambda: len(writer.acknowledged) > before + 10, timeout=30)
    lost = writer.find_lost(endpoint)
    etcdctl(endpoint, "del", "--prefix", prefix, lab=testbed.LAB)
    verdicts = run.row.pop("verdicts", {})
    return {
        **make_origin(kind=FAULT, fault=name, window=window),
        "verdict": describe_verdicts(kind, verdicts),
        "verdicts": verdicts,
        "actions": run.actions,
        **run.row,
        # The writer runs on the Ansible host. If that is disconnected, the gap says nothing about the database.
        "write_gap": None if kind.name == OBSERVER else round(writer.get_longest_gap(), 2),
        "acknowledged": len(writer.acknowledged),
        "unacknowledged": writer.unacknowledged,
        "lost": len(lost),
        "recovery": round(recovery, 1),
        "state": state,
        "duration": round(time.monotonic() - began, 1),
    }


def describe_verdicts(kind: Kind, verdicts: Mapping[str, str]) -> str:
    """Return the different verdicts on the broken contexts as one text, such as ``DEAD``.

    If the fault breaks no context, the verdicts on all contexts are used. A missing verdict is ``none``.
    """
    relevant = [verdicts.get(context, "none") for context in kind.contexts] or sorted(set(verdicts.values()))
    return ", ".join(dict.fromkeys(relevant)) or "none"


def _recover(run: FaultRun) -> str:
    """Remove the marks, wait until the lab is healthy, and return ``HEALTHY`` or its problems, with any notes."""
    notes, refusals = list[str](), list[str]()
    if get_marks(testbed.LAB) or run.kind.is_dead:
        outcome = testbed.run_failback(run.inventory, run.window, refusals)
        run.row["failback_refusals"] = refusals
        if outcome.code:
            notes.append(f"failback {describe_outcome(outcome)}")
    problems = testbed.wait_until_healthy()
    if not problems and testbed.is_release_outdated():
        testbed.run_playbook("site", run.inventory)
        is_updated = not testbed.is_release_outdated()
        notes.append("site updated the Helm release" if is_updated else "the Helm release is outdated")
    if not problems and testbed.change_canary(120).served is None:
        problems = ["the change of the canary was not served"]
    return "; ".join([*(problems or [HEALTHY]), *notes])


def measure_verdicts(name: str, number: int) -> Row:
    """Cause the named outage, in which no cluster is dead, and return a row with the verdicts on all contexts.

    ``number`` counts the measurements, and chooses the broken data plane so that they alternate. The outage is healed
    at the end.
    """
    contexts = ("k8s-2", VICTIM, SECOND_VICTIM)
    context = OBSERVER if name == OBSERVER else contexts[number % len(contexts)]
    testbed.fail((context, name, ""))
    try:
        verdicts = testbed.get_verdicts(SHORT)
    finally:
        testbed.heal()
    return {**make_origin(kind=VERDICT, fault=name, window=SHORT), "context": context, "verdicts": verdicts}
