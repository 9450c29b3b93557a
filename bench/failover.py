"""Measure how soon the operator works again after ``failover`` has decided to mark a cluster.

Both methods, ``helm`` and ``patch``, are measured on the lab of the fault matrix: the seconds until a new Pod of the
operator leads, and until it observes a change. The benchmark also shows that the same operator does not work without
the mark.

Run: make bench NAME=failover
"""

import argparse
import datetime
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fault_matrix import testbed
from fault_matrix.kinds import SHORT, VICTIM
from figures import format_median, machine, warn_if_busy
from helpers.failover import delete_operator_pods
from helpers.waiting import poll

METHODS = ("helm", "patch")
RUNS = 10
LEADER_TARGET, OBSERVED_TARGET = 25, 45  # seconds
_WITHOUT_MARK = 60.0
_TIMEOUT = 180.0


def parse_options() -> argparse.Namespace:
    """Return the options of the command line: the method to measure, and the number of runs."""
    parser = argparse.ArgumentParser(description="Measure how long failover takes after its decision.")
    parser.add_argument("--method", choices=METHODS, help="measure only this method")
    parser.add_argument("--runs", type=int, default=RUNS, metavar="N", help=f"runs for each method (default: {RUNS})")
    return parser.parse_args()


@contextmanager
def change_continuously() -> Iterator[list[tuple[float, float]]]:
    """Change the Cluster of the canary, a small etcd, again and again in a thread while the block runs.

    Yields a growing list with a pair for each completed change: when the operator observed it, and when the Pod had it.
    Both are seconds since the epoch.
    """
    changes, stop = list[tuple[float, float]](), threading.Event()

    def change() -> None:
        while not stop.is_set():
            began, times = time.time(), testbed.change_canary(_TIMEOUT)
            if times.observed is not None and times.served is not None:
                changes.append((began + times.observed, began + times.served))

    thread = threading.Thread(target=change, daemon=True)
    thread.start()
    try:
        yield changes
    finally:
        stop.set()
        thread.join(_TIMEOUT)


def measure_failover(inventory: Path, method: str) -> tuple[float, float, float]:
    """Cut off one data plane, run ``failover`` with this method, and measure when the operator works again.

    Returns the seconds from the playbook's decision until a new Pod of the operator leads, until it has observed its
    first change, and until it has served its first change. The last two are infinite if that did not happen. The
    cluster stays cut off and marked. Exits if the playbook fails or uses another method.
    """
    testbed.fail((VICTIM, "partition", ""))
    with change_continuously() as changes:
        outcome = testbed.run_playbook("failover", inventory, failover_window=SHORT, failover_method=method)
        if outcome.code or outcome.result.get("method") != method:
            sys.exit(f"bench: unexpected result of failover:\n{outcome.errors}{outcome.result}")
        seconds = outcome.result["seconds"]
        decided_at = datetime.datetime.fromisoformat(outcome.ended_at).timestamp() - seconds["total"]
        leader_at = decided_at + seconds["leader"]
        poll(lambda: any(min(times) >= leader_at for times in changes), timeout=_TIMEOUT, pause=0.5)
    observed, served = (
        min((times[index] for times in changes if times[index] >= leader_at), default=float("inf")) - decided_at
        for index in (0, 1)
    )
    print(f"  {method}: {seconds}; a change observed after {observed:.1f} s, served after {served:.1f} s", flush=True)
    return float(seconds["leader"]), observed, served


def compare_restarted_operator(inventory: Path, method: str) -> str:
    """Cut off one data plane, restart the operator, and try a change before and after ``failover``.

    Returns a sentence that says whether and when each change was observed and served. The cluster stays cut off.
    """
    testbed.fail((VICTIM, "partition", ""))
    delete_operator_pods(testbed.LAB)
    time.sleep(5)  # until the old Pods have ended
    without_mark = testbed.change_canary(_WITHOUT_MARK)
    outcome = testbed.run_playbook("failover", inventory, failover_window=SHORT, failover_method=method)
    with_mark = testbed.change_canary(_TIMEOUT)
    return (
        f"{method}, operator restarted: without the mark a change is {_format_times(without_mark, _WITHOUT_MARK)}; "
        f"after failover (exit code {outcome.code}) it is {_format_times(with_mark, _TIMEOUT)}"
    )


def _format_times(times: testbed.ChangeTimes, timeout: float) -> str:
    steps = [
        f"{step} after {seconds:.1f} s" if seconds is not None else f"not {step} within {timeout:.0f} s"
        for step, seconds in (("observed", times.observed), ("served", times.served))
    ]
    return " and ".join(steps)


def repair(inventory: Path) -> None:
    """Heal the lab's faults, run ``failback``, and exit unless the lab becomes healthy.

    Also runs ``site`` if the operator's Helm release is outdated.
    """
    testbed.heal()
    outcome = testbed.run_failback(inventory, SHORT)
    problems = testbed.wait_until_healthy()
    if not problems and testbed.is_release_outdated():
        testbed.run_playbook("site", inventory)
    if outcome.code or problems:
        sys.exit(f"bench: the lab is not healthy after failback: {'; '.join(problems)}\n{outcome.errors}")


def main() -> None:
    """Measure ``failover`` several times with each chosen method, and print the median times."""
    options = parse_options()
    inventory = testbed.prepare_lab()
    for method in [options.method] if options.method else METHODS:
        warn_if_busy()
        print(machine(), flush=True)
        measurements = []
        for _ in range(options.runs):
            measurements.append(measure_failover(inventory, method))
            repair(inventory)
        leader, observed, served = zip(*measurements, strict=True)
        print(format_median(f"{method}, decision to new leader", leader, f", target {LEADER_TARGET} s"))
        print(format_median(f"{method}, decision to change observed", observed, f", target {OBSERVED_TARGET} s"))
        print(format_median(f"{method}, decision to change served", served))
        print(compare_restarted_operator(inventory, method), flush=True)
        repair(inventory)


if __name__ == "__main__":
    main()
