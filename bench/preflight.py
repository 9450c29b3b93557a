"""Measure the playbook ``preflight`` on the lab of ``make demo``, and with 20 data planes.

On the lab of the demo, it runs without Pods, with Pods, and with an unreachable API server. The 20 data planes are only
API servers with a common etcd. They are compared with 3 of the same kind.

Run: make bench NAME=preflight
"""

import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import yaml

from figures import INVENTORY, RUNS, format_median, machine, warn_if_busy
from lab import lifecycle
from lab.settings import Lab

UNREACHABLE = "k8s-2"
DEADLINE = 30  # the value of preflight_deadline, in seconds
FEW, MANY = 3, 20


def measure_preflight(inventory: Path, *words: str, is_unreachable: bool = False) -> float:
    """Run ``preflight`` once with these further arguments, and return its duration in seconds.

    ``is_unreachable`` says that an API server does not respond, so the playbook must fail with ``api.unreachable``.
    Otherwise it must succeed. Exits after any other result.
    """
    started = time.monotonic()
    command = ["ansible-playbook", "-i", str(inventory), "playbooks/preflight.yml", *words]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    seconds = time.monotonic() - started
    has_finding = "[api.unreachable]" in result.stdout + result.stderr
    if has_finding is not is_unreachable or bool(result.returncode) is not is_unreachable:
        sys.exit(f"bench: unexpected result of preflight:\n{result.stdout}{result.stderr}")
    return seconds


def print_median(name: str, inventory: Path, *words: str, is_unreachable: bool = False, note: str = "") -> float:
    """Run ``preflight`` several times, print the times under this name, and return their median in seconds."""
    seconds = [measure_preflight(inventory, *words, is_unreachable=is_unreachable) for _ in range(RUNS)]
    print(format_median(f"preflight, {name}", seconds, note), flush=True)
    return statistics.median(seconds)


def run_lab(*words: str) -> None:
    """Run the command ``lab`` with these arguments, and raise CalledProcessError if it fails."""
    subprocess.run(["lab", *words], check=True, capture_output=True)


def measure_demo() -> None:
    """Print the times of ``preflight`` on the demo's lab: without Pods, with Pods, and with an API server down."""
    without_pods = "-e", "preflight_in_cluster=never"
    measure_preflight(INVENTORY, *without_pods)  # fills the caches
    print_median("3 data planes, no Pod", INVENTORY, *without_pods)
    print_median("3 data planes, a Pod in each cluster", INVENTORY, "-e", "etcd_name=another")
    run_lab("fail", UNREACHABLE, "--how", "api")
    try:
        note = f", deadline {DEADLINE} s"
        print_median("one of 3 data planes unreachable", INVENTORY, *without_pods, is_unreachable=True, note=note)
    finally:
        run_lab("heal", UNREACHABLE)


def measure_many_clusters() -> None:
    """Start a temporary lab of API servers, and print how long ``preflight`` takes for 3 and for 20 data planes."""
    lab = Lab("tbench", range=5, data_planes=MANY, profile="servers")
    lifecycle.up(lab, lambda _text: None)
    accept = "-e", '{"kubeblocks_accept": ["storage.default_class"]}'
    try:
        with tempfile.TemporaryDirectory() as folder:
            small_inventory = Path(shutil.copytree(lab.inventory, Path(folder) / "few"))
            hosts = yaml.safe_load((small_inventory / "hosts.yml").read_text())
            hosts["data_plane"]["hosts"] = {node.name: None for node in lab.nodes[1 : FEW + 1]}
            (small_inventory / "hosts.yml").write_text(yaml.safe_dump(hosts))
            time.sleep(60)  # until the new API servers are idle
            measure_preflight(small_inventory, *accept)
            few = print_median(f"{FEW} API servers", small_inventory, *accept)
            many = print_median(f"{MANY} API servers", lab.inventory, *accept)
            print(f"preflight, {MANY} against {FEW}: {many / few:.2f} times as long")
    finally:
        lifecycle.down(lab.name, lambda _text: None)


def main() -> None:
    """Print all measurements of ``preflight``, or exit if the lab of ``make demo`` does not exist."""
    if not INVENTORY.exists():
        sys.exit("bench: the lab of make demo is not running: run make demo first")
    warn_if_busy()
    print(machine())
    measure_demo()
    measure_many_clusters()


if __name__ == "__main__":
    main()
