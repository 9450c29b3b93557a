"""Nights of a PostgreSQL in a lab, and what its clients notice of them. Tests and the benchmark use them."""

from __future__ import annotations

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
    read_pod,
    read_uid,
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
    """Create an etcd, a PostgreSQL and its writers. ``pause``: seconds between two rows of each."""
    add_postgresql(lab, load_balancer_addresses=[], postgresql_client_exposure="none")
    set_options(lab, drain_seconds=DRAIN_SECONDS)
    succeed(lab, "site")
    start_writers(lab, pause)


def _measure(lab: Lab, name: str, contexts: Collection[str], since: float) -> Effect:
    effect = measure_effect(lab, contexts, since)
    print(f"{name}: {effect}", flush=True)
    return effect


def drain_while_a_cluster_is_dead(lab: Lab, dead: str) -> list[Effect]:
    """Drain each of the two other clusters in turn. Nobody marks the dead one."""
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
    """Drain all clusters while the control plane is down. Each drain begins as soon as the one before has ended."""
    await_leader(lab)
    since = time.time()
    with inject_faults(lab, CONTROL_PLANE_DOWN):
        for context in MEMBERS:
            drain(lab, context)
        await_ready_members(lab)
    check_rows(lab)
    return _measure(lab, "three drains in a row", MEMBERS, since)


def drain_all_at_once(lab: Lab) -> Effect:
    """Drain all clusters at the same moment, while the control plane is down."""
    await_leader(lab)
    since = time.time()
    with inject_faults(lab, CONTROL_PLANE_DOWN):
        with ThreadPoolExecutor(len(MEMBERS)) as pool:
            list(pool.map(lambda context: drain(lab, context), MEMBERS))
        await_ready_members(lab)
    check_rows(lab)
    return _measure(lab, "three drains at once", MEMBERS, since)


def evict_primary_while_a_replica_is_away(lab: Lab) -> None:
    """Check that a Pod which is Terminating is reached by new connections from other clusters, until its turn comes."""
    leader = await_leader(lab)
    away, staying = sorted(MEMBERS.keys() - {leader})
    primary, replica = (list_members(context)[1] for context in (leader, away))
    uids = {pod: read_uid(lab, pod) for pod in (primary, replica)}
    with cordoned(lab, away):
        evict(lab, replica)
        await_new_pod(lab, replica, uids[replica])
        evict(lab, primary)
        time.sleep(15)  # in which Cilium, kube-proxy and MetalLB learn of the eviction
        query(lab, leader, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
        await_writes(lab, MEMBERS)
        assert list_keys(lab, staying) and read_uid(lab, primary) == uids[primary]
    await_new_pod(lab, primary, uids[primary])
    check_rows(lab)


class Night:
    """Random events, after each of which writes must return by themselves. At most one cluster is lost at a time."""

    def __init__(self, lab: Lab, seed: int) -> None:
        self._lab, self._random = lab, random.Random(seed)  # noqa: S311 - not for cryptography
        self._lost = ""  # a data plane
        self._returned = ""  # the one that was lost before
        self.effects: list[Effect] = []

    @property
    def _alive(self) -> list[str]:
        return sorted(MEMBERS.keys() - {self._lost})

    def drain_a_cluster(self) -> None:
        context = self._random.choice(self._alive)
        with cordoned(self._lab, context) if self._random.random() < 0.5 else nullcontext():
            drain(self._lab, context)

    def end_a_pod(self) -> None:
        pod = self._random.choice(list_members(self._random.choice(self._alive)))
        if read_pod(self._lab, pod):
            end_pod(self._lab, pod)
            time.sleep(5)  # in which the kubelet notices that

    def restart_the_control_plane(self) -> None:
        faults.fail(self._lab, CONTROL_PLANE_DOWN, print)
        self.drain_a_cluster()
        faults.heal(self._lab, CONTROL_PLANE_DOWN.context, print)
        delete_operator_pods(self._lab)

    def _can_be_spared(self, context: str) -> bool:
        """Check that the member which has returned is not being rewound from the one in this cluster.

        Only one member would have data after that. The story postgresql_elections shows the ways out of this state.
        """
        if self._returned in ("", context):
            return True
        members = call_module("database_members_info", {"contexts": make_contexts(self._lab), **DATABASE})["members"]
        working = {each["context"]: each for each in members if each["linearizable"]}
        is_replica = context in working and working[context]["member_id"] != working[context]["leader_id"]
        return is_replica or self._returned in working

    def lose_a_cluster_or_get_it_back(self) -> None:
        if self._lost:
            faults.heal(self._lab, self._lost, print)
            self._returned, self._lost = self._lost, ""
        else:
            self._lost = self._random.choice(self._alive)
            wait_until(lambda: self._can_be_spared(self._lost), f"the member in {self._returned} streams again")
            faults.fail(self._lab, Fault(self._lost, "partition"), print)

    def run(self, minutes: float) -> None:
        """Let events happen for this long. It ends with a cluster that is lost, so that the morning has work to do."""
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
    """Run the playbook that status names first, once and with its defaults. Return its name."""
    advice = re.search(r"\b[Rr]un (failover|failback|repair|site)\b", run(lab, "playbooks/status.yml").output)
    assert advice, "status advises nothing"
    succeed(lab, advice[1])
    return advice[1]
