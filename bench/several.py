"""Measure ``status`` and a ``site`` that changes nothing, with one PostgreSQL and with five.

Unlike in real clusters, all members share the processors with Ansible here. So the runs for five databases are compared
with two things: with the lab when it had only one, and with runs that choose one of the five.

Run: make bench NAME=several
"""

import json
import os
import statistics
import sys
import time
from pathlib import Path

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.labs import make_lab, running
from helpers.playbooks import run_playbook
from lab.settings import Lab

PLAYBOOKS = ("site", "status")


def run(lab: Lab, playbook: str, *words: str, may_change: bool = False) -> float:
    """Run the named playbook on the lab, and return its duration in seconds.

    Exits if the playbook fails, or if it changes something although ``may_change`` is not set.
    """
    began = time.monotonic()
    result = run_playbook(lab, f"playbooks/{playbook}.yml", *words)
    if result.code or (any(result.changed.values()) and not may_change):
        sys.exit(f"bench: {playbook} failed, or changed something:\n{result.output}")
    return time.monotonic() - began


def measure_busy_cores(seconds: float = 10) -> float:
    """Return how many cores of this machine are busy on average during the next ``seconds``.

    Called while no playbook runs, this is what the idle lab takes.
    """

    def read_idle_seconds() -> float:
        return float(Path("/proc/uptime").read_text().split()[1])

    before = read_idle_seconds()
    time.sleep(seconds)
    return (os.cpu_count() or 1) - (read_idle_seconds() - before) / seconds


def install(lab: Lab, count: int) -> None:
    """Put ``count`` PostgreSQL databases into the lab's inventory, run ``site`` twice, and print the idle load."""
    entries = [{"name": f"db{number}"} for number in range(count)]
    variables = {"postgresql_clusters": entries, "postgresql_storage": "1Gi", "etcd_heartbeat_interval": 100}
    (lab.inventory / "group_vars/all/postgresql.yml").write_text(json.dumps(variables))
    for _first in range(2):
        run(lab, "site", may_change=True)
    print(f"the idle lab with {count} takes {measure_busy_cores():.2f} cores", flush=True)


def measure(lab: Lab, name: str, *words: str) -> dict[str, float]:
    """Run ``site`` and ``status`` several times, print their times, and return the median seconds by playbook.

    ``name`` describes the case in the output, and ``words`` are further arguments for both playbooks.
    """
    seconds = {playbook: [run(lab, playbook, *words) for _run in range(RUNS)] for playbook in PLAYBOOKS}
    for playbook, each in seconds.items():
        print(format_median(f"{playbook} with {name}", each, f" ({machine()})"), flush=True)
    return {playbook: statistics.median(each) for playbook, each in seconds.items()}


def main() -> None:
    """Measure both playbooks on a new lab with one PostgreSQL and then with five, and print the ratios."""
    warn_if_busy()
    with running(make_lab()) as lab:
        install(lab, 1)
        one = measure(lab, "one")
        install(lab, 5)
        five, chosen = measure(lab, "five"), measure(lab, "one of five", "-e", "kubeblocks_database=db0")
    for playbook in PLAYBOOKS:
        alone, beside = (five[playbook] / each[playbook] for each in (one, chosen))
        print(f"{playbook}: five take {alone:.2f} times as long as one alone, and {beside:.2f} as one of the five")


if __name__ == "__main__":
    main()
