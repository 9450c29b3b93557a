"""Play rounds of faults on a PostgreSQL of plain processes, and check its promises during and after each."""

import re
import threading
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import find_alarms
from helpers import local_faults as faults
from helpers.disks import DEVICE
from helpers.local_backups import run_archived
from helpers.local_changes import repair
from helpers.local_clients import read_metrics
from helpers.local_postgresql import RETURN_SECONDS, LocalPostgreSQL, make_postgresql
from helpers.written_rows import CANCELLED, LIST_KEYS
from random_faults.kinds import RESTORE
from random_faults.plan import Round
from random_faults.rounds import Faults, under_conditions

_HONEST_SECONDS = 25  # after this long without a commit, nothing may report the database as writable


@dataclass
class Tally:
    """Count the faults, rounds and times of recovery that a search has had so far."""

    kinds: Counter[str] = field(default_factory=Counter)  # how often each kind of fault was caused
    set_off: int = 0  # the faults that an event has set off
    recoveries: list[float] = field(default_factory=list)  # for each round, seconds from its end until all wrote
    survived: int = 0  # the rounds in which two sound members had to write while the faults lasted


@contextmanager
def start_database(folder: Path, programs: Mapping[str, str], *, has_backups: bool) -> Iterator[LocalPostgreSQL]:
    """Run a PostgreSQL of plain processes for the block, and yield it when it is healthy.

    Its members run ``programs``, which has their source texts by file name. Its disks can hang and lose power, and some
    of its clients cancel slow commits. With ``has_backups``, it archives to a store.
    """
    options = {
        "storage_class": DEVICE,
        "storage": "2Gi",
        "parameters": {"max_wal_size": "96MB", "min_wal_size": "32MB"},
    }
    with ExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).setattr(objects, "read_programs", lambda: programs)
        if has_backups:
            database = stack.enter_context(run_archived(folder, has_timeouts=True, **options)).database
        else:
            database = stack.enter_context(make_postgresql(folder, has_timeouts=True, **options))
            database.start()
        faults.create_load_tables(database.await_healthy()[0])
        yield database


def play(database: LocalPostgreSQL, plan: Round, tally: Tally) -> None:
    """Play one round of faults on a healthy PostgreSQL, check its promises, and add the round to the tally.

    Raises AssertionError if writes do not go on or return in time, if an acknowledged row is lost, if a member needs a
    repair, or if ``status`` or the metrics wrongly report the database as writable.
    """
    clusters = database.await_healthy()
    if any(each.kind == RESTORE for each in plan.faults):
        faults.back_up_etcd(database)
    timeline = clusters[0].await_role("primary").number
    with (
        under_conditions(database, clusters, plan.conditions) as links,
        _watching_reports(database),
        closing(Faults(database, clusters, timeline, links)) as caused,
    ):
        caused.cause_all(plan.faults)
        if caused.require_writes():
            tally.survived += 1
        else:
            time.sleep(plan.seconds)
    tally.kinds.update(each.fault.kind for each in caused.caused)
    tally.set_off += sum(bool(each.fault.event) for each in caused.caused)
    ended = time.monotonic()
    database.await_writes(timeout=RETURN_SECONDS)
    tally.recoveries.append(time.monotonic() - ended)
    _check_members(database)


@contextmanager
def _watching_reports(database: LocalPostgreSQL) -> Iterator[None]:
    """Fail after the block if ``status`` or the metrics called the database writable long after its last commit."""
    is_over = threading.Event()
    lies = list[str]()
    last_commit = time.time()

    def count_stopped() -> float:
        nonlocal last_commit
        last_commit = max([last_commit, *(row.ended for row in database.read_rows(last=30))])
        return time.time() - last_commit

    def watch() -> None:
        earlier = set[str]()
        while not is_over.wait(5):
            claims = _list_claims(database) if count_stopped() > _HONEST_SECONDS else set()
            # One claim may be just ahead of the first commit.
            lies.extend(claims & earlier if count_stopped() > _HONEST_SECONDS else ())
            earlier = claims

    with ThreadPoolExecutor(1) as pool:
        watching = pool.submit(watch)
        try:
            yield
        finally:
            is_over.set()
    watching.result()
    assert not lies, f"{lies[0]} said writable after {_HONEST_SECONDS} s without a commit"


def _list_claims(database: LocalPostgreSQL) -> set[str]:
    """Return the names of the sources that report the database as writable: ``status``, or a member's metrics."""
    claims, samples = set(), []
    for cluster in database.clusters:
        with suppress(AssertionError, ApiError):  # the member is stopped or frozen
            if read_metrics(cluster)["writable"]:
                claims.add(f"the metrics in {cluster.context}")
        with suppress(ApiError):
            samples += database.read_samples(cluster)
    if any(each["linearizable"] for each in samples) and not find_alarms("", samples):
        claims.add("status")
    return claims


def _check_members(database: LocalPostgreSQL) -> None:
    """Fail unless each member becomes healthy again by itself, and has each acknowledged row.

    If a member does not come back, the rows are still checked after a repair, because a lost row would be the worse
    result.
    """
    try:
        members = database.await_healthy(timeout=RETURN_SECONDS)
    except AssertionError as problem:
        print(time.strftime("%T"), "  repair", flush=True)
        accepted = list[str]()
        while offers := _try_repair(database, accepted):
            accepted += offers
        database.check_rows()
        raise AssertionError(f"a member has needed repair: {problem}") from problem
    database.check_rows(*members)


def _try_repair(database: LocalPostgreSQL, accepted: Sequence[str]) -> list[str]:
    """Run a repair with these accepted risks, and return the further risks that it asks for, or none if it worked.

    A person would have to accept these risks. The search accepts them itself, because no row is known to be missing
    yet.
    """
    try:
        repair(database, *accepted)
    except ModuleError as refusal:
        offers = re.findall(r"\[(postgresql.own_wal=.*)\]", str(refusal))
        assert offers and offers[0] not in accepted, f"repair has failed: {refusal}"
        return offers
    return []


def count_cancelled(database: LocalPostgreSQL) -> tuple[int, list[float]]:
    """Return how many commits were cancelled and still reported as done, and when the lost ones of them began.

    The times are sorted, and are seconds since the epoch.
    """
    logs = "".join(each.writer.containers["writer"].log.read_text() for each in database.clusters)
    began = dict(re.findall(rf"(?m)^{CANCELLED}(\w+) (\S+)$", logs))
    lost = {*began} - {*database.await_healthy()[0].query(LIST_KEYS).split()}
    return len(began), sorted(float(began[key]) for key in lost)
