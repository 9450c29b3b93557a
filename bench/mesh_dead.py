"""Measure how many requests to a global Service fail while a peer of the mesh is dead, and for how long.

There are three cases: the backends of the peer never expire, they expire after 60 s, or the peer is marked.

Run: make bench NAME=mesh_dead
"""

import json
import sys
import time
from collections.abc import Sequence

from figures import machine, warn_if_busy
from helpers.mesh_requests import send_requests
from helpers.playbooks import run_playbook
from lab import faults, lifecycle
from lab.settings import CILIUM, Lab

LAB = Lab("tbench", range=5, network=CILIUM)
DEAD, CLIENT = "k8s-3", "k8s-1"
NEVER, DEFAULT = "0s", "60s"  # values of cluster_mesh_cache_ttl
DURATION, STEP = 240, 20  # seconds
WINDOW = {"failover_window": 10, "failover_samples": 5}


def _ignore(_text: str) -> None:
    """Discard a progress message of the lab."""


def run_or_exit(name: str, **variables: object) -> None:
    """Run the named playbook on the lab with these variables, and exit if it fails."""
    result = run_playbook(LAB, f"playbooks/{name}.yml", "-e", json.dumps(variables), long_timeouts=False)
    if result.code:
        sys.exit(f"bench: {name} failed:\n{result.output}")


def measure_failure_rates(ttl: str, *, mark: bool) -> tuple[list[float], float]:
    """Cut off one cluster for four minutes, and measure the requests to a global Service that fail meanwhile.

    ``ttl`` is the value of ``cluster_mesh_cache_ttl``. With ``mark``, ``failover`` runs right after the cut, and its
    mark stays. Returns the share of failed requests (0 to 1) in each period of 20 seconds, and the seconds from the cut
    until the end of ``failover``, or 0 without ``mark``.
    """
    run_or_exit("site", cluster_mesh_cache_ttl=ttl)
    marked_after = 0.0
    with send_requests(LAB, CLIENT) as requests:
        faults.fail(LAB, faults.Fault(DEAD, "partition"), _ignore)
        failed_at = time.time()
        try:
            if mark:
                run_or_exit("failover", **WINDOW)
                marked_after = time.time() - failed_at
            time.sleep(max(0.0, failed_at + DURATION - time.time()))
            requests.read()
            starts = [failed_at + second for second in range(0, DURATION, STEP)]
            rates = [requests.get_failure_rate(start, start + STEP) for start in starts]
        finally:
            faults.heal(LAB, None, _ignore)
    return rates, marked_after


def format_line(name: str, rates: Sequence[float]) -> str:
    """Return one line of the table: the name of a case, and its failure rates in percent."""
    return f"{name:<22}" + "".join(f"{100 * rate:>5.0f}" for rate in rates)


def main() -> None:
    """Start a lab with Cilium, print a table of the failed requests in the three cases, and delete the lab."""
    warn_if_busy()
    print(machine(), flush=True)
    lifecycle.up(LAB, _ignore)
    print(f"{'% failed, from second':<22}" + "".join(f"{second:>5}" for second in range(0, DURATION, STEP)))
    try:
        for ttl in (NEVER, DEFAULT):
            print(format_line(f"cacheTTL {ttl}", measure_failure_rates(ttl, mark=False)[0]), flush=True)
        rates, marked_after = measure_failure_rates(DEFAULT, mark=True)
        print(format_line(f"marked after {marked_after:.0f} s", rates))
    finally:
        lifecycle.down(LAB.name, _ignore)


if __name__ == "__main__":
    main()
