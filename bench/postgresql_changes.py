"""Measure what clients notice when ``site`` changes a PostgreSQL.

Run: make bench NAME=postgresql_changes
"""

import sys
import time
from collections.abc import Callable
from typing import Any

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.labs import make_lab, running
from helpers.playbooks import kubectl
from helpers.postgresql import MEMBERS, read_rows
from helpers.postgresql_changes import Effect, change, installed, make_resources, watching
from helpers.sized_volumes import GROWING
from lab.build.postgresql import IMAGES, OLDER_IMAGE
from lab.settings import Lab

# Name of a change → a function that returns the PostgreSQL's new options for the run with this number.
CHANGES: dict[str, Callable[[int], dict[str, Any]]] = {
    "memory": lambda run: {"resources": make_resources(f"{3 + run}Gi")},
    "image": lambda run: {"image": (OLDER_IMAGE, IMAGES[0])[run % 2].reference},
    "higher-limit": lambda run: {"parameters": {"max_connections": 250 + run}},
    "growth": lambda run: {"storage": f"{2 + run}Gi"},
    "new-volumes": lambda run: {"storage": f"{2 + RUNS + run}Gi"},
    "lower-limit": lambda run: {"parameters": {"max_connections": 190 - run}},
}


def forbid_growth(lab: Lab) -> None:
    """Forbid volume expansion in the StorageClass of each data plane, so that more storage needs new volumes."""
    for context in MEMBERS:
        kubectl(lab, context, "patch", "storageclass", GROWING, "--patch", '{"allowVolumeExpansion": false}')


def measure(lab: Lab, name: str) -> None:
    """Make the change with this name in ``CHANGES`` several times, and print its duration and effect on writes.

    Fails if an acknowledged row is lost.
    """
    effects, durations = list[Effect](), []
    for run in range(RUNS):
        options = CHANGES[name](run)
        with watching(lab) as effect:  # this fails if a row is lost
            began = time.monotonic()
            change(lab, [f"postgresql.new_volumes=postgresql/db:{options.get('storage')}"], **options)
            durations.append(time.monotonic() - began)
        effects.append(effect)
    failures = f", failed on 5432: {[each.direct for each in effects]}, on 6432: {[each.pooled for each in effects]}"
    print(format_median(f"== {name}: longest gap", [each.gap for each in effects], failures))
    print(
        format_median(f"== {name}: the change", durations, f", {len(read_rows(lab))} rows so far, 0 lost"), flush=True
    )


def main() -> None:
    """Install a PostgreSQL on a new lab, and measure the changes that the command line names, or else all."""
    warn_if_busy()
    print("==", machine(), flush=True)
    with running(make_lab()) as lab, installed(lab, pause=0.1, storage_class=GROWING):
        for name in (name for name in CHANGES if name in (sys.argv[1:] or CHANGES)):
            if name == "new-volumes":
                forbid_growth(lab)
            measure(lab, name)


if __name__ == "__main__":
    main()
