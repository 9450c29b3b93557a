"""Prepare a lab with a PostgreSQL, and measure its rows of the fault matrix.

Each fault of a cluster hits the cluster of the primary.
"""

import json
import time
from pathlib import Path
from typing import Any

from fault_matrix.kinds import POSTGRESQL_KINDS, SHORT, VICTIM, Kind
from fault_matrix.outcome import Outcome, describe_outcome, parse_output
from fault_matrix.rows import HEALTHY, POSTGRESQL, Row
from fault_matrix.runs import describe_verdicts, make_origin
from fault_matrix.testbed import log
from helpers import postgresql, written_rows
from helpers.etcd_repairs import succeed
from helpers.failover import SHORT_WINDOW, get_marks, retry_until_unmarked, run_with_short_window
from helpers.labs import inject_faults, make_lab, shorten_restart_pauses
from helpers.load_balancers import ETCD
from helpers.playbooks import run_playbook
from helpers.waiting import poll
from lab import faults, lifecycle
from lab.build.programs import ETCD_VERSION
from lab.settings import load

LAB = make_lab()
SITE: dict[str, Any] = {
    "kubeblocks_network": "mesh",
    "endpoints_client_exposure": "load_balancer",
    "etcd_version": ETCD_VERSION,
}
_SHORTEST_FAULT = 30.0  # seconds; longer than any failover takes
_PAUSE = 0.25  # seconds between two rows of a client


def prepare_lab() -> Path:
    """Start or heal the lab, install a PostgreSQL with a writer in each data plane, and return the inventory.

    Raises AssertionError if ``site`` fails or the lab does not become healthy.
    """
    if load(LAB.name):
        faults.heal(LAB, None, log)
    lifecycle.up(LAB, log)
    shorten_restart_pauses(LAB)
    postgresql.add_postgresql(LAB, **SITE)
    succeed(LAB, "site")
    if (state := _recover()) != HEALTHY:
        raise AssertionError(f"the lab is not healthy: {state}")
    postgresql.start_writers(LAB, _PAUSE)
    return LAB.inventory


def measure_fault(name: str) -> Row:
    """Inject the named fault, run ``failover``, heal the fault, and return the measured row for PostgreSQL.

    The primary and the leader of its coordinator are first moved into the cluster that will be broken. The row has the
    ``verdict``, the ``actions`` of the playbook, the number of ``primaries`` that have written, the numbers of
    ``acknowledged`` and ``lost`` rows, and the ``state`` of the lab after waiting for it to become healthy. ``lasted``,
    ``write_gap``, ``recovery`` and ``duration`` are seconds.
    """
    (kind,), began = [each for each in POSTGRESQL_KINDS if each.name == name], time.monotonic()
    postgresql.move_leader(LAB, VICTIM)
    postgresql.move_leader(LAB, VICTIM, ETCD)
    failed = time.time()
    outcome, lasted = _fail_over(kind)
    healed, state = time.monotonic(), _recover()
    recovery = time.monotonic() - healed
    others = sorted(postgresql.MEMBERS.keys() - {VICTIM})
    postgresql.await_writes(LAB, others)
    # The writer in a cluster that was rebuilt is gone, and so is its log of acknowledged rows.
    rows = postgresql.read_rows(LAB, others if name == "rebuilt" else postgresql.MEMBERS)
    verdicts = {context: entry["verdict"] for context, entry in outcome.result.get("verdicts", {}).items()}
    row = {
        **make_origin(kind=POSTGRESQL, fault=name, window=SHORT),
        "verdict": describe_verdicts(kind, verdicts),
        "actions": [describe_outcome(outcome)],
        "lasted": round(lasted, 1),
        "primaries": len({each.timeline for each in rows if each.began > failed - 1}),
        "write_gap": round(written_rows.find_longest_gap([each for each in rows if each.context in others], failed), 2),
        "acknowledged": len(rows),
        "lost": len(postgresql.find_lost_rows(LAB, rows)),
        "recovery": round(recovery, 1),
        "state": "; ".join([*(f"two primaries: {each}" for each in written_rows.find_two_primaries(rows)), state]),
    }
    if state == HEALTHY:
        postgresql.start_writers(LAB, _PAUSE)
    return {**row, "duration": round(time.monotonic() - began, 1)}


def _fail_over(kind: Kind) -> tuple[Outcome, float]:
    """Run ``failover`` during a fault of at least 30 seconds, and return its outcome and the fault's seconds."""
    with inject_faults(LAB, *(faults.Fault(*fault) for fault in kind.faults)):
        began, words = time.monotonic(), ("playbooks/failover.yml", "-e", json.dumps(SHORT_WINDOW))
        result = run_playbook(LAB, *words, ANSIBLE_STDOUT_CALLBACK="ansible.builtin.json")
        time.sleep(max(0, began + _SHORTEST_FAULT - time.monotonic()))
        return parse_output(result.code, result.output), time.monotonic() - began


def _recover() -> str:
    """Remove the marks, wait until ``status`` finds nothing, and return ``HEALTHY`` or the remaining problems."""
    if get_marks(LAB):
        retry_until_unmarked(lambda: run_with_short_window(LAB, "failback", **SITE))

    def list_problems() -> list[str]:
        report = postgresql.read_status(LAB)
        return [*report["failures"], *report["problems"]]

    return "; ".join(poll(list_problems, lambda problems: not problems)) or HEALTHY
