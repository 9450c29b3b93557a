"""Measure ``site`` from clusters without a network to an etcd that runs over a Cilium Cluster Mesh.

Run: make bench NAME=mesh
"""

import sys
import time

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.playbooks import run_playbook
from lab import lifecycle
from lab.settings import CILIUM, Lab

LAB = Lab("tbench", range=5, network=CILIUM)
TARGET = 240  # seconds


def measure_site() -> float:
    """Start a new lab for Cilium, run ``site`` once, delete the lab, and return the seconds of ``site``.

    The images are on the nodes already, so the time includes no downloads. Exits if the playbook fails.
    """
    lifecycle.up(LAB, lambda _text: None)
    started = time.monotonic()
    result = run_playbook(LAB, "playbooks/site.yml", long_timeouts=False)
    seconds = time.monotonic() - started
    lifecycle.down(LAB.name, lambda _text: None)
    if result.code:
        sys.exit(f"bench: site.yml failed:\n{result.output}")
    return seconds


def main() -> None:
    """Print the median time of the first ``site`` on several new labs with Cilium."""
    warn_if_busy()
    print(machine(), flush=True)
    seconds = [measure_site() for _ in range(RUNS)]
    print(format_median("site.yml, from no network to etcd over a mesh of four", seconds, f", target {TARGET} s"))


if __name__ == "__main__":
    main()
