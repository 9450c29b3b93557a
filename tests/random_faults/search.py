"""Rounds of up to three random faults at once, in a PostgreSQL of plain processes with real disks.

Run: make random-faults. A seed repeats the faults and their times. Who is the primary then is up to the programs.
"""

from __future__ import annotations

import argparse
import random
import shutil
import statistics
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.places import GUARD_PORT, PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import read_programs
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from helpers import local_faults as faults
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL, make_postgresql

Cause = Callable[[LocalPostgreSQL, LocalCluster, LocalCluster], AbstractContextManager[None] | None]
WIPE, RESTORE = "wipe its volume", "restore etcd"
# What is done to one cluster, perhaps with another one → how often, compared with the others, and how.
KINDS: dict[str, tuple[int, Cause]] = {
    "cut it off": (6, lambda database, one, _other: faults.cut_off(database, one)),
    "drop what it sends": (
        2,
        lambda database, one, _other: faults.dropped(one.pods, faults.list_other_pods(database, one)),
    ),
    "drop what it gets": (
        2,
        lambda database, one, _other: faults.dropped(faults.list_other_pods(database, one), one.pods),
    ),
    "lose half of its packets": (2, lambda database, one, _other: faults.cut_off(database, one, 0.5)),
    "cut one link": (3, lambda _database, one, other: faults.cut(one.pods, other.pods)),
    "block the WAL from it": (4, lambda _database, one, other: faults.dropped([other.member], [one.member], PORT)),
    "block its guard": (2, lambda _database, one, other: faults.dropped([other.member], [one.member], GUARD_PORT)),
    "cut it from etcd": (2, lambda database, one, _other: faults.cut([one.member], database.etcd.pods)),
    "freeze it": (3, lambda _database, one, _other: faults.frozen(one.member, *faults.MEMBER_PROGRAMS)),
    "freeze its guard": (2, lambda _database, one, _other: faults.frozen(one.member, "guard")),
    "freeze its Patroni": (2, lambda _database, one, _other: faults.frozen(one.member, "patroni")),
    "freeze its PostgreSQL": (2, lambda _database, one, _other: faults.frozen(one.member, "postgres")),
    "freeze its replay": (3, lambda _database, _one, other: faults.frozen_child(other.member, "startup")),
    "freeze its WAL receiver": (2, lambda _database, _one, other: faults.frozen_child(other.member, "walreceiver")),
    "freeze its WAL senders": (1, lambda _database, one, _other: faults.frozen_child(one.member, "walsender")),
    "freeze its checkpointer": (1, lambda _database, one, _other: faults.frozen_child(one.member, "checkpointer")),
    "freeze its etcd": (1, lambda _database, one, _other: faults.frozen(one.etcd, "etcd")),
    "kill its guard": (2, lambda _database, one, _other: faults.kill(one.member, "guard")),
    "kill its Patroni": (2, lambda _database, one, _other: faults.kill(one.member, "patroni")),
    "kill its PostgreSQL": (2, lambda _database, one, _other: faults.kill(one.member, "postgres")),
    "kill its etcd": (1, lambda _database, one, _other: faults.kill(one.etcd, "etcd")),
    "stop its Pod": (5, lambda _database, one, _other: faults.stopped(one.member)),
    "delete the leader key": (2, lambda _database, one, _other: faults.set_leader_key(one, None)),
    "give the leader key away": (4, lambda _database, _one, other: faults.set_leader_key(other, other)),
    "switch over": (2, lambda _database, one, other: faults.request_switchover(one, other)),
    WIPE: (2, lambda _database, one, _other: faults.wipe_disk(one.member)),
    RESTORE: (1, lambda database, _one, _other: faults.restore_etcd(database)),
}
_ROUNDS_PER_CHECK = 10  # a check waits until all members work
_WITH_RESTORE = ("freeze it", "stop its Pod", "freeze its Patroni", "block the WAL from it")  # it needs etcd's members


class Fault(NamedTuple):
    """``one`` and ``other``: 0 is the cluster of the primary when the round begins. Times are seconds in the round."""

    kind: str
    one: int
    other: int
    begin: float
    end: float


@dataclass
class Tally:
    """``recoveries``: for each round, the seconds from the end of its faults until all clusters wrote."""

    kinds: Counter[str] = field(default_factory=Counter)
    under_load: int = 0
    transactions: int = 0
    recoveries: list[float] = field(default_factory=list)


def plan_round(generator: random.Random) -> list[Fault]:
    kinds = generator.choices(
        [*KINDS], [weight for weight, _cause in KINDS.values()], k=generator.choice([1, 2, 3, 3, 3])
    )
    if RESTORE in kinds:
        kinds = [*generator.choices(_WITH_RESTORE, k=len(kinds) - 1), RESTORE]
    plan = []
    for kind in [each for number, each in enumerate(kinds) if each != WIPE or WIPE not in kinds[:number]]:
        one, begin = generator.choice([0, 0, 1, 2]), round(generator.uniform(0, 5), 1)
        other = generator.choice([each for each in range(3) if each != one])
        plan.append(Fault(kind, one, other, begin, round(begin + generator.uniform(0.5, 8), 1)))
    return plan


def _cause(fault: Fault, database: LocalPostgreSQL, clusters: Sequence[LocalCluster], stack: ExitStack) -> bool:
    """False if another fault has left nothing to do this to. Such a fault is not counted."""
    one, other = clusters[fault.one], clusters[fault.other]
    if fault.kind in (WIPE, "stop its Pod") and not one.member.containers[POSTGRESQL].is_started:
        return False
    try:
        if lasting := KINDS[fault.kind][1](database, one, other):
            stack.enter_context(lasting)
    except (AssertionError, ApiError):
        if fault.kind == RESTORE:
            raise
        return False
    return True


def run_round(database: LocalPostgreSQL, plan: Sequence[Fault], tally: Tally, *, has_load: bool) -> None:
    """It begins while the members may still be recovering, unless a volume is wiped: only one may be lost at a time."""
    kinds = {each.kind for each in plan}
    clusters = database.await_healthy() if WIPE in kinds else _sort_by_role(database)
    if RESTORE in kinds:
        faults.back_up_etcd(database)
    events = sorted((moment, number) for number, each in enumerate(plan) for moment in (each.begin, each.end))
    with ExitStack() as everything:
        if has_load:
            everything.enter_context(faults.under_load(clusters[1], clients=2))
        stacks, began = [everything.enter_context(ExitStack()) for _fault in plan], time.monotonic()
        for moment, number in events:
            time.sleep(max(0, began + moment - time.monotonic()))
            if moment == plan[number].end:
                stacks[number].close()
            elif _cause(plan[number], database, clusters, stacks[number]):
                tally.kinds[plan[number].kind] += 1
                tally.under_load += has_load
    ended = time.monotonic()
    database.await_writes()
    tally.recoveries.append(time.monotonic() - ended)


def _sort_by_role(database: LocalPostgreSQL) -> list[LocalCluster]:
    server = max(database.read_rows(last=30), key=lambda row: row.ended).server
    return sorted(database.clusters, key=lambda each: each.member.network.address != server)


def run_faults(database: LocalPostgreSQL, seed: int, number: int) -> Tally:
    """Raises AssertionError if a row is lost, if writes do not return, or if a member does not."""
    generator, tally = random.Random(seed), Tally()  # noqa: S311 - not for cryptography
    faults.create_load_tables(database.await_healthy()[0])
    while tally.kinds.total() < number:
        plan, has_load = plan_round(generator), generator.random() < 0.2
        print(time.strftime("%T"), tally.kinds.total(), "with load" if has_load else "", *map(tuple, plan), flush=True)
        run_round(database, plan, tally, has_load=has_load)
        if len(tally.recoveries) % _ROUNDS_PER_CHECK == 0:
            database.check_rows()
    database.check_rows()
    tally.transactions = int(database.await_healthy()[0].query("SELECT count(*) FROM pgbench_history"))
    assert tally.transactions or not tally.under_load, "pgbench has not run"
    return tally


@contextmanager
def start_on_disks(folder: Path, *, is_control: bool = False) -> Iterator[LocalPostgreSQL]:
    """``is_control``: the winner of an election need not have the WAL of its voter, so rows must get lost."""
    programs, rule = read_programs(), " and own.position >= voter"
    assert rule in programs["election.py"]
    options = {"storage_class": "disk", "storage": "4Gi", "parameters": {"max_wal_size": "256MB"}}
    with ExitStack() as stack:
        if is_control:
            changed = programs | {"election.py": programs["election.py"].replace(rule, "")}
            stack.enter_context(pytest.MonkeyPatch.context()).setattr(objects, "read_programs", lambda: changed)
        database = stack.enter_context(make_postgresql(folder, **options))
        database.start()
        yield database


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--faults", type=int, default=250, help="about ten in a minute; at most 500")
    parser.add_argument("--control", action="store_true", help="take a rule out of the guard: it must then fail")
    options, folder = parser.parse_args(), Path(tempfile.mkdtemp(prefix="random-faults-"))
    print(f"seed {options.seed}. If it fails, the logs stay in {folder}", flush=True)
    with start_on_disks(folder, is_control=options.control) as database:
        tally = run_faults(database, options.seed, options.faults)
        rows, timeline = len(database.read_rows()), database.await_healthy()[0].await_role("primary").number
    shutil.rmtree(folder)
    print(", ".join(f"{kind} {count}" for kind, count in tally.kinds.most_common()))
    print(
        f"{tally.kinds.total()} faults in {len(tally.recoveries)} rounds, {tally.under_load} of the faults during "
        f"{tally.transactions} transactions of pgbench, up to "
        f"timeline {timeline}. {rows} rows acknowledged, and each member has all. Writes returned after a median of "
        f"{statistics.median(tally.recoveries):.1f} s, at most {max(tally.recoveries):.1f} s."
    )


if __name__ == "__main__":
    main()
