"""Let drains and failures happen to a PostgreSQL in a lab, and measure what its clients notice.

As in a night, nobody runs a playbook meanwhile. Both the tests and the benchmark use these events.
"""

import random
import re
import time
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

from helpers.drains import (
    DRAIN_SECONDS,
    await_new_pod,
    await_ready_members,
    cordoned,
    drain,
    end_pod,
    evict,
    list_members,
    read_uid,
    unless_gone,
)
from helpers.etcd_repairs import run, succeed
from helpers.failover import delete_operator_pods
from helpers.labs import inject_faults
from helpers.playbooks import call_module, make_contexts
from helpers.postgresql import (
    DATABASE,
    MEMBERS,
    add_postgresql,
    await_leader,
    await_writes,
    check_rows,
    list_keys,
    query,
    set_options,
    start_writers,
)
from helpers.postgresql_changes import Effect, measure_effect
from helpers.waiting import wait_until
from lab import faults
from lab.faults import Fault
from lab.settings import Lab

CONTROL_PLANE_DOWN = Fault("control", "partition")


def install_for_nights(lab: Lab, pause: float = 0.5) -> None:
    """Create an etcd and a PostgreSQL with site, and start the writers.

    ``pause`` is the seconds between two rows of each writer.
    """
    add_postgresql(lab, load_balancer_addresses=[], postgresql_client_exposure="none")
    set_options(lab, drain_seconds=DRAIN_SECONDS)
    succeed(lab, "site")
    start_writers(lab, pause)


def _measure(lab: Lab, name: str, contexts: Collection[str], since: float) -> Effect:
    effect = measure_effect(lab, contexts, since)
    print(f"{name}: {effect}", flush=True)
    return effect


def drain_while_a_cluster_is_dead(lab: Lab, dead: str) -> list[Effect]:
    """Cut one cluster off without marking it, and drain each of the two other clusters in turn.

    Returns what the clients noticed of each drain. Fails if an acknowledged row is lost.
    """
    others, effects = sorted(MEMBERS.keys() - {dead}), []
    with inject_faults(lab, Fault(dead, "partition")):
        await_writes(lab, others)
        for context in others:
            since = time.time()
            drain(lab, context)
            effects.append(_measure(lab, f"{dead} is dead, and {context} is drained", others, since))
    check_rows(lab)
    return effects


def drain_one_after_the_other(lab: Lab) -> Effect:
    """Drain all data planes in turn while the control plane is down, and return what the clients noticed.

    Each drain begins as soon as the one before has ended. Fails if an acknowledged row is lost.
    """
    await_leader(lab)
    since = time.time()
    with inject_faults(lab, CONTROL_PLANE_DOWN):
        for context in MEMBERS:
            drain(lab, context)
        await_ready_members(lab)
    check_rows(lab)
    return _measure(lab, "three drains in a row", MEMBERS, since)


def drain_all_at_once(lab: Lab) -> Effect:
    """Drain all data planes at once while the control plane is down, and return what the clients noticed.

    Fails if an acknowledged row is lost.
    """
    await_leader(lab)
    since = time.time()
    with inject_faults(lab, CONTROL_PLANE_DOWN):
        with ThreadPoolExecutor(len(MEMBERS)) as pool:
            list(pool.map(lambda context: drain(lab, context), MEMBERS))
        await_ready_members(lab)
    check_rows(lab)
    return _measure(lab, "three drains at once", MEMBERS, since)


def evict_primary_while_a_replica_is_away(lab: Lab) -> None:
    """Check that an evicted primary takes new connections from other clusters until its turn comes.

    One replica is evicted first, and its node is cordoned, so that the primary's Pod stays ``Terminating``.
    """
    leader = await_leader(lab)
    away, staying = sorted(MEMBERS.keys() - {leader})
    primary, replica = (list_members(context)[1] for context in (leader, away))
    uids = {pod: read_uid(lab, pod) for pod in (primary, replica)}
    with cordoned(lab, away):
        evict(lab, replica)
        await_new_pod(lab, replica, uids[replica])
        evict(lab, primary)
        time.sleep(15)  # Cilium, kube-proxy and MetalLB learn of the eviction in this time
        query(lab, leader, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
        await_writes(lab, MEMBERS)
        assert list_keys(lab, staying) and read_uid(lab, primary) == uids[primary]
    await_new_pod(lab, primary, uids[primary])
    check_rows(lab)


class Night:
    """Cause random events in a lab, after each of which writes must return by themselves.

    At most one data plane is lost at a time. ``effects`` has what the clients noticed of each event.
    """

    def __init__(self, lab: Lab, seed: int) -> None:
        self._lab, self._random = lab, random.Random(seed)  # noqa: S311 - not for cryptography
        self._lost = ""  # the data plane that is lost now, if any
        self._returned = ""  # the data plane that was lost before, and has returned
        self.effects: list[Effect] = []

    @property
    def _alive(self) -> list[str]:
        return sorted(MEMBERS.keys() - {self._lost})

    def drain_a_cluster(self) -> None:
        """Drain a random data plane that is not lost, and cordon its node meanwhile in half of the cases."""
        context = self._random.choice(self._alive)
        with cordoned(self._lab, context) if self._random.random() < 0.5 else nullcontext():
            drain(self._lab, context)

    def end_a_pod(self) -> None:
        """Let the Pod of a random member of etcd or PostgreSQL fail, in a data plane that is not lost."""
        pod = self._random.choice(list_members(self._random.choice(self._alive)))
        with unless_gone():
            end_pod(self._lab, pod)
            time.sleep(5)  # the kubelet notices the Pod's deadline in this time

    def restart_the_control_plane(self) -> None:
        """Cut off the control plane, drain a data plane meanwhile, and then heal it and restart the operator."""
        faults.fail(self._lab, CONTROL_PLANE_DOWN, print)
        self.drain_a_cluster()
        faults.heal(self._lab, CONTROL_PLANE_DOWN.context, print)
        delete_operator_pods(self._lab)

    def _can_be_spared(self, context: str) -> bool:
        """Return whether this cluster can be lost, because the returned member is not being rewound from it.

        Otherwise only one member would have data after the loss. The story postgresql_elections shows the ways out of
        that state.
        """
        if self._returned in ("", context):
            return True
        members = call_module("database_members_info", {"contexts": make_contexts(self._lab), **DATABASE})["members"]
        working = {each["context"]: each for each in members if each["linearizable"]}
        is_replica = context in working and working[context]["member_id"] != working[context]["leader_id"]
        return is_replica or self._returned in working

    def lose_a_cluster_or_get_it_back(self) -> None:
        """Heal the lost data plane, or cut off a random data plane if none is lost.

        Before a cluster is cut off, this waits until no member can depend on it for a rewind.
        """
        if self._lost:
            faults.heal(self._lab, self._lost, print)
            self._returned, self._lost = self._lost, ""
        else:
            self._lost = self._random.choice(self._alive)
            wait_until(lambda: self._can_be_spared(self._lost), f"the member in {self._returned} streams again")
            faults.fail(self._lab, Fault(self._lost, "partition"), print)

    def run(self, minutes: float) -> None:
        """Cause random events for so many minutes, and wait after each event until writes have returned.

        The night ends with a cluster that is lost, so that the morning has work to do.
        """
        events = [self.drain_a_cluster, self.end_a_pod, self.restart_the_control_plane]
        events.append(self.lose_a_cluster_or_get_it_back)
        end = time.monotonic() + 60 * minutes
        while time.monotonic() < end or not self._lost:
            event = self._random.choice(events) if time.monotonic() < end else self.lose_a_cluster_or_get_it_back
            before, since = {*self._alive}, time.time()
            event()
            await_writes(self._lab, self._alive)
            self.effects.append(_measure(self._lab, event.__name__, before & {*self._alive}, since))


def follow_status(lab: Lab) -> str:
    """Run status, and then the first playbook that status advises, and return the name of that playbook.

    The playbook runs once, with its defaults. Fails if status advises nothing, or if the playbook fails.
    """
    advice = re.search(r"\b[Rr]un (failover|failback|repair|site)\b", run(lab, "playbooks/status.yml").output)
    assert advice, "status advises nothing"
    succeed(lab, advice[1])
    return advice[1]
