"""Measures what a commit takes, and how long PostgreSQL accepts no writes when a cluster is lost, and in a switchover.

Run: make bench-postgresql
"""

from __future__ import annotations

import os
import secrets
import statistics
import sys
import time
from collections.abc import Collection

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.etcd_repairs import run
from helpers.labs import inject_faults, running
from helpers.load_balancers import ETCD
from helpers.playbooks import SITE
from helpers.postgresql import (
    LOCAL,
    MEMBERS,
    POOL,
    VARIABLES,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    find_lost_rows,
    move_leader,
    read_rows,
    start_writers,
)
from helpers.written_rows import find_longest_gap
from lab import faults
from lab.settings import Lab

LAB = Lab("tpg", range=5)
LOSS_TARGET, SWITCHOVER_TARGET = 6, 4  # seconds


def measure_gap(contexts: Collection[str], since: float, address: str = LOCAL) -> float:
    return find_longest_gap(read_rows(LAB, contexts, 3000), since, address)


def measure_commits() -> tuple[float, ...]:
    """The median of ten seconds in milliseconds, without and with PgBouncer."""
    began = time.time()
    time.sleep(10)
    rows = [row for row in read_rows(LAB, MEMBERS, 1000) if row.began > began]
    seconds = [[row.ended - row.began for row in rows if row.address == address] for address in (LOCAL, POOL)]
    return tuple(1000 * statistics.median(each) for each in seconds)


def lose_cluster(*, with_leader_of_etcd: bool) -> float:
    lost = await_leader(LAB)
    others = [context for context in MEMBERS if context != lost]
    move_leader(LAB, lost if with_leader_of_etcd else others[0], ETCD)
    time.sleep(5 + secrets.randbelow(50) / 10)  # any moment between two heartbeats of Patroni
    began = time.time()
    with inject_faults(LAB, faults.Fault("control", "partition"), faults.Fault(lost, "partition")):
        await_writes(LAB, others)
        gap = measure_gap(others, began)
    time.sleep(time.time() - began)
    await_writes(LAB, MEMBERS)
    print(f"  {lost}, {'with' if with_leader_of_etcd else 'without'} the leader of etcd: {gap:.1f} s", flush=True)
    return gap


def switch_over() -> tuple[float, float]:
    """The gap without and with PgBouncer."""
    primary, began = await_leader(LAB), time.time()
    moved = call_for(LAB, "database_leader", avoid=[primary])
    if not moved["changed"]:
        sys.exit(f"bench: no switchover: {moved}")
    await_writes(LAB, MEMBERS)
    await_leader(LAB)
    return measure_gap(MEMBERS, began), measure_gap(MEMBERS, began, POOL)


def main() -> None:
    warn_if_busy()
    print(machine(), flush=True)
    with running(LAB, keep=bool(os.environ.get("KUBEBLOCKS_LAB_KEEP"))):
        site = run(LAB, SITE, **VARIABLES)
        if site.code:
            sys.exit(f"bench: site failed:\n{site.output}")
        start_writers(LAB, pause=0.1)
        direct, pooled = zip(*(measure_commits() for _run in range(RUNS)), strict=True)
        print(format_median("a commit", direct, unit="ms"))
        print(format_median("the same through PgBouncer", pooled, unit="ms"), flush=True)
        direct, pooled = zip(*(switch_over() for _run in range(RUNS)), strict=True)
        print(format_median("switchover, longest gap", direct, f", target {SWITCHOVER_TARGET} s"))
        print(format_median("the same through PgBouncer", pooled), flush=True)
        gaps = [lose_cluster(with_leader_of_etcd=bool(number % 2)) for number in range(2 * RUNS)]
        print(format_median("cluster of the primary and control plane lost", gaps, f", target {LOSS_TARGET} s"))
        print(format_median("of these, the leader of etcd elsewhere", gaps[::2]))
        print(format_median("of these, the leader of etcd lost too", gaps[1::2]))
        rows = read_rows(LAB)
        print(f"{len(rows)} rows acknowledged, {len(find_lost_rows(LAB, rows))} lost")
        check_rows(LAB)


if __name__ == "__main__":
    main()
