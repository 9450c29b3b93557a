"""Measure how long clients must not write while the data of an etcd moves into a new etcd with five members.

Run: make bench NAME=move
"""

import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.etcd_repairs import run, run_in_member
from helpers.labs import running
from lab.settings import Lab

LAB = Lab("tmove", range=7)
KEYS = 80  # of 128 kB each


def succeed(playbook: str, *words: str, **variables: Any) -> None:
    """Run the named playbook on the lab with these arguments and variables, and exit if it fails."""
    result = run(LAB, f"playbooks/{playbook}.yml", *words, **variables)
    if result.code:
        sys.exit(f"bench: {playbook} failed:\n{result.output}")


def move(name: str) -> float:
    """Copy the lab's etcd into a new etcd of this name, and return the seconds of the backup and the restore.

    These are the steps of docs/etcd/use.md. The new etcd has five members, and is uninstalled at the end. Exits if it
    lacks keys.
    """
    succeed("site", "--tags", "etcd", etcd_name=name, etcd_replicas=5)
    with tempfile.TemporaryDirectory() as folder:
        began = time.monotonic()
        succeed("backup", backup_folder=folder)
        (backup,) = Path(folder).glob("*.db")
        succeed("restore", backup_folder=folder, kubeblocks_database=f"etcd/{name}", restore_backup=backup.stem)
        seconds = time.monotonic() - began
    if (
        len(run_in_member(LAB, "k8s-2", f"{name}-etcd-4", "etcdctl", "get", "", "--prefix", "--keys-only").split())
        != KEYS
    ):
        sys.exit("bench: keys are missing")
    succeed("uninstall", uninstall_level="databases", uninstall_databases=f"etcd/{name}")
    return seconds


def main() -> None:
    """Start a lab, write 10 MB into its etcd, and print the median time of several moves of that data."""
    warn_if_busy()
    print(machine(), flush=True)
    with running(LAB):
        succeed("site")
        fill = f"for i in $(seq {KEYS}); do head -c 96000 /dev/urandom | base64 -w 0 | etcdctl put $i; done"
        run_in_member(LAB, "k8s-1", "etcd-etcd-0", "bash", "-c", fill)
        print(
            format_median("10 MB from 3 to 5 members, without writes", [move(f"new{number}") for number in range(RUNS)])
        )


if __name__ == "__main__":
    main()
