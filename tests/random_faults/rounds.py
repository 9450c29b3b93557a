"""Play one round of the search: set its conditions, and cause each of its faults at the planned moment."""

import re
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import combinations

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import DATA
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from helpers import local_clients as clients
from helpers import local_faults as faults
from helpers.local_postgresql import RETURN_SECONDS, LocalCluster, LocalPostgreSQL
from helpers.waiting import poll
from helpers.written_rows import LOCAL
from lab.settings import LabError
from random_faults.kinds import EVENTS, KINDS, NOT_WRITING, OF_ELECTIONS, RESTORE, Harm, Target
from random_faults.plan import Conditions, Fault

Offsets = dict[LocalCluster, int]  # the sizes of the logs of the members
# How long a fault waits for its event at most. If the event does not come, no more faults follow in that round.
_EVENT_SECONDS = 20.0
# After any wait of this length, the slow connections are made fast, because nothing promises a time for a backlog.
_SLOW_SECONDS = 8.0
_LAGGARD_RATE = "2mbit"


@contextmanager
def under_conditions(
    database: LocalPostgreSQL, clusters: Sequence[LocalCluster], conditions: Conditions
) -> Iterator[ExitStack]:
    """Put the database under the conditions of a round while the block runs, such as slow networks or a load.

    ``clusters`` has all clusters, with that of the primary first. Yields an ExitStack, which can be closed early to
    make the slow connections fast again.
    """
    primary = clusters[0]
    with ExitStack() as stack:
        if conditions.has_savepoints:
            clients.begin_savepoints(primary)
            stack.callback(_end_savepoints, primary)
        if conditions.has_checkpoint:
            clients.make_checkpoints(clusters)
        if conditions.segment_megabytes:
            primary.query("SELECT pg_switch_wal()")
            primary.query(clients.make_wal_statement(conditions.segment_megabytes))
        if conditions.round_trip:
            stack.enter_context(faults.far_away(database, conditions.round_trip))
        links = stack.enter_context(ExitStack())
        for each in clusters:
            rate = _LAGGARD_RATE if conditions.has_laggard and each is clusters[1] else conditions.rate
            if rate:
                links.enter_context(faults.slow_link(database, each, rate))
        if conditions.has_load:
            stack.enter_context(faults.under_load(clusters[1], clients=2, rate=100))
        if conditions.bulk_megabytes:
            clients.start_query(primary, clients.make_wal_statement(conditions.bulk_megabytes))
        yield links


def _end_savepoints(primary: LocalCluster) -> None:
    with suppress(AssertionError, ApiError):  # the transaction has ended with its server
        clients.end_savepoints(primary)


def _is_whole(cluster: LocalCluster) -> bool:
    """Return whether the member in this cluster has complete data, and is not being copied or rewound.

    The answer comes from the member's files and not from its guard, because the guard is what is being tested.
    """
    data = cluster.member.find_volume("data") / DATA.parent.name / DATA.name
    if not data.exists() or (data / "backup_label").exists():
        return False
    try:
        return bool(re.search(r"Backup start location: +0/0\n", cluster.run("pg_controldata", str(DATA))))
    except AssertionError, ApiError:  # the member's container is restarting
        return True


@dataclass
class Caused:
    """Hold a fault that has been caused, with its target and the signals that end it."""

    fault: Fault
    target: Target
    is_ending: threading.Event = field(default_factory=threading.Event)  # set to ask the fault's thread to end it
    is_over: threading.Event = field(default_factory=threading.Event)  # set by that thread when the fault has ended

    @property
    def is_brief(self) -> bool:
        """Return whether the fault has a duration of its own, instead of lasting until the round ends."""
        return bool(self.fault.seconds)


class Faults:
    """Cause and end the faults of one round.

    Each fault has a thread, because one fault can block another: a disk that hangs does not let a process end.
    ``clusters`` has that of the primary first, ``timeline`` is the primary's timeline before the round, and ``links``
    is what ``under_conditions`` yields.
    """

    def __init__(
        self, database: LocalPostgreSQL, clusters: Sequence[LocalCluster], timeline: int, links: ExitStack
    ) -> None:
        self._links = links
        self.caused: list[Caused] = []
        self._database, self._clusters = database, clusters
        self._new_timelines = "(" + "|".join(str(timeline + step) for step in range(1, 20)) + r")\b"
        self._logs = {each: each.member.containers[POSTGRESQL].log for each in clusters}
        self._pool = ThreadPoolExecutor(8)
        self._threads: list[Future[None]] = []

    def cause_all(self, plan: Sequence[Fault]) -> None:
        """Cause the planned faults in their order, each after its event and its delay.

        If an event does not come, the remaining faults are left out. The call then waits up to 20 seconds for each
        fault that has a duration of its own. The other faults can last until ``close``.
        """
        offsets = self._measure_logs()
        for fault in plan:
            order = self._clusters
            if fault.event:
                place = self._await_event(fault.event, offsets)
                if place is None:
                    break
                order = self._order_around(place)
            time.sleep(fault.delay)
            offsets = self._measure_logs()
            earlier = [*self.caused]
            self._cause(fault, Target(self._database, order[fault.one], order[fault.other]))
            for each in earlier if fault.relieves else ():
                each.is_ending.set()
        for each in self.caused:
            if each.is_brief or each.is_ending.is_set():
                each.is_over.wait(20)  # unless another fault blocks its end

    def _order_around(self, place: LocalCluster) -> Sequence[LocalCluster]:
        """Return the cluster in which an event has happened, its probable partner, and the third one."""
        lost = [each.target.one for each in self._list_lasting(Harm.CLUSTER, Harm.CONTAINER) if not each.is_brief]
        # A read of a disk that hangs can wait for the end of that fault, and only this thread would end it.
        hanging = [each.target.one for each in self._list_lasting(Harm.CONTAINER) if each.fault.kind in NOT_WRITING]

        def rank(cluster: LocalCluster) -> tuple[bool, bool, int, bool]:
            timelines = 0 if cluster in hanging else len(cluster.list_wal("*.history"))
            return cluster is not place, cluster in lost, -timelines, cluster is self._clusters[0]

        return sorted(self._clusters, key=rank)

    def _measure_logs(self) -> Offsets:
        return {each: log.stat().st_size for each, log in self._logs.items()}

    def _find_event(self, event: str, offsets: Offsets) -> LocalCluster | None:
        """Return the cluster in which this event has been logged since the logs had these sizes, or None."""
        line = re.compile(EVENTS[event].format(self._new_timelines).encode())
        for cluster, path in self._logs.items():
            with path.open("rb") as log:
                log.seek(offsets[cluster])
                if line.search(log.read()):
                    return cluster
        return None

    def _await_event(self, event: str, offsets: Offsets) -> LocalCluster | None:
        find = partial(self._find_event, event, offsets)
        began = time.time()
        while not (place := poll(find, timeout=1, pause=0.025)) and time.time() - began < _EVENT_SECONDS:
            is_over = any(row.began > began + 2 for row in self._database.read_rows(last=5))
            lasting = self._list_lasting(Harm.CLUSTER, Harm.CONTAINER, Harm.LINK)
            self._limit_slowness(began)
            if any(each.is_brief for each in lasting) and not is_over:
                continue
            # End the oldest fault if it prevents the event: an election needs two members, and the member that was lost
            # must be back before it can be rewound or copied.
            if lasting and (not self._can_elect() or (is_over and event not in OF_ELECTIONS)):
                lasting[0].is_ending.set()
                lasting[0].is_over.wait(5)
                began = time.time()
            elif is_over and self._is_event_over(event):
                break
        return place

    def _limit_slowness(self, began: float) -> None:
        """Make the slow connections fast if the wait that began at this time has lasted too long."""
        if time.time() - began > _SLOW_SECONDS:
            self._links.close()

    def _is_event_over(self, event: str) -> bool:
        """Return whether all members that could still cause this event are serving, so that it will not come."""
        is_election = event in OF_ELECTIONS
        members = {each for pair in self._list_sound_pairs() for each in pair} if is_election else self._clusters
        return all(each.is_serving() for each in members)

    def _cause(self, fault: Fault, target: Target) -> None:
        harm = KINDS[fault.kind].harm
        taken = [each.target.one for each in self._list_lasting(Harm.CONTAINER)]
        is_taken = (harm is Harm.CONTAINER and target.one in taken) or (harm is Harm.EVERYTHING and taken)
        if is_taken or (harm in (Harm.CONTAINER, Harm.EVERYTHING) and self._list_lasting(Harm.EVERYTHING)):
            return
        caused, has_begun = Caused(fault, target), threading.Event()
        self.caused.append(caused)
        self._threads.append(self._pool.submit(self._hold, caused, has_begun))
        has_begun.wait(120 if fault.kind == RESTORE else 10)

    def _hold(self, caused: Caused, has_begun: threading.Event) -> None:
        fault = caused.fault
        name = f"{fault.kind}: {caused.target.one.context}"
        duration = f" for {fault.seconds:g} s" if fault.seconds and KINDS[fault.kind].harm is not Harm.NOTHING else ""
        moment = f", at {fault.event}" if fault.event else ""
        try:
            with ExitStack() as stack:
                try:
                    if lasting := KINDS[fault.kind].cause(caused.target):
                        stack.enter_context(lasting)
                except AssertionError, ApiError, LabError:
                    if fault.kind == RESTORE or KINDS[fault.kind].harm in (Harm.CONTAINER, Harm.EVERYTHING):
                        raise
                    self.caused.remove(caused)  # another fault has left nothing to do this to
                    return
                print(time.strftime("%T"), f"  {name}{duration}{moment}", flush=True)
                has_begun.set()
                if lasting:
                    self._await_end(caused)
        finally:
            caused.is_over.set()
            has_begun.set()

    def _await_end(self, caused: Caused) -> None:
        fault = caused.fault
        if fault.until:
            offsets = self._measure_logs()
            poll(
                lambda: caused.is_ending.is_set() or self._find_event(fault.until, offsets),
                timeout=fault.seconds,
                pause=0.2,
            )
        else:
            caused.is_ending.wait(fault.seconds or None)

    def _list_lasting(self, *harms: Harm) -> list[Caused]:
        return [each for each in self.caused if KINDS[each.fault.kind].harm in harms and not each.is_over.is_set()]

    def require_writes(self) -> bool:
        """Wait until a write succeeds in a cluster that no fault touches, if two such clusters reach each other.

        Returns True after such a write. Returns False if there is no such pair of clusters, or none in which both
        members have complete data. Raises AssertionError if there is no write within ``RETURN_SECONDS``.
        """
        sound = {each for pair in self._list_sound_pairs() for each in pair}
        began = time.time()

        def has_written() -> bool:
            return any(row.address == LOCAL and row.began > began for row in self._database.read_rows(sound, 30))

        while sound and not poll(has_written, timeout=3):
            if not self._can_elect():  # the copying or rewinding of a member has lost its source, or is slow
                return False
            self._limit_slowness(began)
            names = sorted(each.context for each in sound)
            assert time.time() - began < RETURN_SECONDS, f"no writes for {RETURN_SECONDS} s in the clusters {names}"
        return bool(sound)

    def _list_sound_pairs(self) -> list[tuple[LocalCluster, LocalCluster]]:
        """Return the pairs of clusters that no fault touches now, and that reach each other."""
        if self._list_lasting(Harm.EVERYTHING):
            return []
        broken = [each.target.one for each in self._list_lasting(Harm.CLUSTER, Harm.CONTAINER)]
        links = [{each.target.one, each.target.other} for each in self._list_lasting(Harm.LINK)]
        sound = [each for each in self._clusters if each not in broken]
        return [pair for pair in combinations(sound, 2) if {*pair} not in links]

    def _can_elect(self) -> bool:
        """Return whether two members with complete data are untouched by faults and reach each other."""
        return any(all(map(_is_whole, pair)) for pair in self._list_sound_pairs())

    def close(self) -> None:
        """End all faults, wait for their threads, and raise the error of a thread that has failed."""
        for each in self.caused:
            each.is_ending.set()
        self._pool.shutdown()
        for thread in self._threads:
            thread.result()
