"""Measure what the clients of a PostgreSQL notice when clusters are drained and no playbook runs.

Run: make bench NAME=night
To measure only one case: make bench NAME=night MORE=in_a_row
"""

import argparse
from collections.abc import Sequence

from figures import RUNS, format_median, machine, warn_if_busy
from helpers import nights
from helpers.labs import make_lab, running
from helpers.postgresql import await_leader, read_rows
from helpers.postgresql_changes import Effect

CASES = ("in_a_row", "at_once", "dead_cluster")


def report(name: str, effects: Sequence[Effect]) -> None:
    """Print the median of the longest gaps between writes, and each run's failed writes on ports 5432 and 6432."""
    failures = f", failed on 5432: {[each.direct for each in effects]}, on 6432: {[each.pooled for each in effects]}"
    print(format_median(f"== {name}: longest gap", [each.gap for each in effects], failures), flush=True)


def main() -> None:
    """Drain the clusters of a new lab in three ways, and print what the clients noticed.

    The clusters are drained one after the other, all at once, and while one of them is dead. Each run fails if a row is
    lost.
    """
    parser = argparse.ArgumentParser(description="Measure what clients notice of drains.")
    parser.add_argument("cases", nargs="*", choices=CASES, help="the cases to measure, by default all")
    cases = parser.parse_args().cases or CASES
    warn_if_busy()
    print("==", machine(), flush=True)
    with running(make_lab()) as lab:
        nights.install_for_nights(lab, pause=0.1)
        if "in_a_row" in cases:
            report("three drains in a row", [nights.drain_one_after_the_other(lab) for _run in range(RUNS)])
        if "at_once" in cases:
            report("three drains at once", [nights.drain_all_at_once(lab) for _run in range(RUNS)])
        if "dead_cluster" in cases:
            pairs = [nights.drain_while_a_cluster_is_dead(lab, await_leader(lab)) for _run in range(RUNS)]
            report("a drain while a cluster is dead", [effect for pair in pairs for effect in pair])
        print(f"== {len(read_rows(lab))} rows, 0 lost")


if __name__ == "__main__":
    main()
