"""Measures what clients notice when site changes a PostgreSQL. Run: make bench-changes"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from typing import Any

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.labs import make_lab, running
from helpers.postgresql import read_rows
from helpers.postgresql_changes import Effect, change, installed, make_resources, watching
from helpers.sized_volumes import FIXED, GROWING
from lab.build.postgresql import IMAGES, OLDER_IMAGE
from lab.settings import Lab

# Name → the StorageClass, and the options of each run.
CHANGES: dict[str, tuple[str, Callable[[int], dict[str, Any]]]] = {
    "memory": (GROWING, lambda run: {"resources": make_resources(f"{3 + run}Gi")}),
    "image": (GROWING, lambda run: {"image": (OLDER_IMAGE, IMAGES[0])[run % 2].reference}),
    "higher-limit": (GROWING, lambda run: {"parameters": {"max_connections": 150 + run}}),
    "lower-limit": (GROWING, lambda run: {"parameters": {"max_connections": 90 - run}}),
    "growth": (GROWING, lambda run: {"storage": f"{2 + run}Gi"}),
    "new-volumes": (FIXED, lambda run: {"storage": f"{2 + run}Gi"}),
}


def measure(lab: Lab, name: str) -> None:
    effects, durations = list[Effect](), []
    for run in range(RUNS):
        options = CHANGES[name][1](run)
        with watching(lab) as effect:  # which fails if a row is lost
            began = time.monotonic()
            change(lab, [f"postgresql.new_volumes={options.get('storage')}"], **options)
            durations.append(time.monotonic() - began)
        effects.append(effect)
    failures = f", failed on 5432: {[each.direct for each in effects]}, on 6432: {[each.pooled for each in effects]}"
    print(format_median(f"== {name}: longest gap", [each.gap for each in effects], failures))
    print(
        format_median(f"== {name}: the change", durations, f", {len(read_rows(lab))} rows so far, 0 lost"), flush=True
    )


def main() -> None:
    warn_if_busy()
    print("==", machine(), flush=True)
    for storage_class in (GROWING, FIXED):
        if names := [name for name in sys.argv[1:] or CHANGES if CHANGES[name][0] == storage_class]:
            with running(make_lab()) as lab, installed(lab, pause=0.1, storage_class=storage_class):
                for name in names:
                    measure(lab, name)


if __name__ == "__main__":
    main()
