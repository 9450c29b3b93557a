"""Measure the playbook ``endpoints`` on the lab of ``make demo``, also with one context disconnected.

Run: make bench NAME=endpoints
"""

import subprocess
import sys
import time

from figures import INVENTORY, RUNS, format_median, machine, warn_if_busy

DISCONNECTED = "k8s-2"
LIMIT = 5


def measure_endpoints(*, is_disconnected: bool) -> float:
    """Run the playbook ``endpoints`` once, and return its duration in seconds.

    Exits if the playbook fails, or if ``is_disconnected`` does not match whether it reports k8s-2 as not tested.
    """
    started = time.monotonic()
    command = ["ansible-playbook", "-i", str(INVENTORY), "playbooks/endpoints.yml"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    seconds = time.monotonic() - started
    if result.returncode or (f"{DISCONNECTED}: not tested from there" in result.stdout) is not is_disconnected:
        sys.exit(f"bench: unexpected result of endpoints:\n{result.stdout}{result.stderr}")
    return seconds


def run_lab(*words: str) -> None:
    """Run the command ``lab`` with these arguments, and raise CalledProcessError if it fails."""
    subprocess.run(["lab", *words], check=True, capture_output=True)


def main() -> None:
    """Print the median time of ``endpoints`` on a healthy lab, and with one data plane cut off."""
    print(machine())
    warn_if_busy()
    measure_endpoints(is_disconnected=False)  # fills the caches
    healthy = [measure_endpoints(is_disconnected=False) for _ in range(RUNS)]
    print(format_median("endpoints, 3 data planes", healthy, f", limit {LIMIT} s"))
    run_lab("fail", DISCONNECTED, "--how", "partition")
    try:
        time.sleep(5)  # there is an election if the leader was in this cluster
        disconnected = [measure_endpoints(is_disconnected=True) for _ in range(RUNS)]
        print(format_median("endpoints, one of them disconnected", disconnected, f", limit {LIMIT} s"))
    finally:
        run_lab("heal", DISCONNECTED)


if __name__ == "__main__":
    main()
