"""The faults that the search chooses from, and the events that can set one off."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from enum import Enum, auto
from typing import NamedTuple

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.places import (
    API_PORT,
    GUARD_PORT,
    PORT,
)
from helpers import local_faults as faults
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL


class Target(NamedTuple):
    """A fault hits the cluster ``one``. Some also need ``other``."""

    database: LocalPostgreSQL
    one: LocalCluster
    other: LocalCluster

    @property
    def rest(self) -> faults.Pods:
        return faults.list_other_pods(self.database, self.one)

    @property
    def peers(self) -> faults.Pods:
        return [each.member for each in self.database.clusters if each is not self.one]


class Harm(Enum):
    """What is not sound while a fault lasts."""

    NOTHING = auto()  # it is over at once
    CLUSTER = auto()
    CONTAINER = auto()  # as CLUSTER, and only one such fault fits a member at a time
    LINK = auto()  # between the two clusters
    EVERYTHING = auto()


class Kind(NamedTuple):
    """``weight``: how often it is chosen, compared with the others. ``cause``: returns a context if the fault lasts."""

    weight: int
    harm: Harm
    cause: Callable[[Target], AbstractContextManager[None] | None]


def _freeze(*programs: str) -> Callable[[Target], AbstractContextManager[None]]:
    return lambda target: faults.frozen(target.one.member, *programs)


def _freeze_child(title: str) -> Callable[[Target], AbstractContextManager[None]]:
    return lambda target: faults.frozen_child(target.one.member, title)


def _kill(program: str) -> Callable[[Target], None]:
    return lambda target: faults.kill(target.one.member, program)


def _close_port(port: int) -> Callable[[Target], AbstractContextManager[None]]:
    return lambda target: faults.dropped([target.one.member], [target.other.member], port)


def _close_egress(port: int) -> Callable[[Target], AbstractContextManager[None]]:
    return lambda target: faults.dropped([target.one.member], target.peers, port)


def _cut_all_power(target: Target) -> AbstractContextManager[None]:
    return faults.without_power(*(each.member for each in target.database.clusters))


WIPE, RESTORE = "wipe its volume", "restore etcd"
KINDS = {
    "cut it off": Kind(10, Harm.CLUSTER, lambda t: faults.cut_off(t.database, t.one)),
    "drop what it sends": Kind(1, Harm.CLUSTER, lambda t: faults.dropped(t.one.pods, t.rest)),
    "drop what it gets": Kind(1, Harm.CLUSTER, lambda t: faults.dropped(t.rest, t.one.pods)),
    "lose half of its packets": Kind(1, Harm.CLUSTER, lambda t: faults.cut_off(t.database, t.one, 0.5)),
    "cut one link": Kind(2, Harm.LINK, lambda t: faults.cut(t.one.pods, t.other.pods)),
    "close the WAL port of one member to it": Kind(3, Harm.LINK, _close_port(PORT)),
    "close the port of one guard to it": Kind(1, Harm.LINK, _close_port(GUARD_PORT)),
    "close all WAL ports to it": Kind(4, Harm.CLUSTER, _close_egress(PORT)),
    "close the ports of all guards to it": Kind(2, Harm.CLUSTER, _close_egress(GUARD_PORT)),
    "close the ports of all Patronis to it": Kind(1, Harm.CLUSTER, _close_egress(API_PORT)),
    "close its WAL port": Kind(2, Harm.CLUSTER, lambda t: faults.dropped(t.peers, [t.one.member], PORT)),
    "cut it from etcd": Kind(1, Harm.CLUSTER, lambda t: faults.cut([t.one.member], t.database.etcd.pods)),
    "freeze it": Kind(2, Harm.CLUSTER, _freeze(*faults.MEMBER_PROGRAMS)),
    "freeze its guard": Kind(2, Harm.CLUSTER, _freeze("guard")),
    "freeze its Patroni": Kind(2, Harm.CLUSTER, _freeze("patroni")),
    "freeze its PostgreSQL": Kind(1, Harm.CLUSTER, _freeze("postgres")),
    "freeze its replay": Kind(3, Harm.CLUSTER, _freeze_child("startup")),
    "freeze its WAL receiver": Kind(2, Harm.CLUSTER, _freeze_child("walreceiver")),
    "freeze its WAL senders": Kind(1, Harm.CLUSTER, _freeze_child("walsender")),
    "freeze its checkpointer": Kind(1, Harm.CLUSTER, _freeze_child("checkpointer")),
    "freeze its etcd": Kind(1, Harm.CLUSTER, lambda t: faults.frozen(t.one.etcd, "etcd")),
    "kill its guard": Kind(1, Harm.NOTHING, _kill("guard")),
    "kill its Patroni": Kind(2, Harm.NOTHING, _kill("patroni")),
    "kill its PostgreSQL": Kind(3, Harm.NOTHING, _kill("postgres")),
    "kill one of its backends": Kind(2, Harm.NOTHING, lambda t: faults.kill_child(t.one.member, " postgres postgres ")),
    "kill its etcd": Kind(1, Harm.NOTHING, lambda t: faults.kill(t.one.etcd, "etcd")),
    "stop its Pod": Kind(6, Harm.CONTAINER, lambda t: faults.stopped(t.one.member)),
    "cut its power": Kind(6, Harm.CONTAINER, lambda t: faults.without_power(t.one.member)),
    "let its disk hang": Kind(4, Harm.CONTAINER, lambda t: faults.hanging_disk(t.one.member)),
    "cut the power of all": Kind(3, Harm.EVERYTHING, _cut_all_power),
    "delete the leader key": Kind(1, Harm.NOTHING, lambda t: faults.set_leader_key(t.one, None)),
    "give it the leader key": Kind(4, Harm.NOTHING, lambda t: faults.set_leader_key(t.one, t.one)),
    "switch over": Kind(2, Harm.NOTHING, lambda t: faults.request_switchover(t.one, t.other)),
    WIPE: Kind(2, Harm.NOTHING, lambda t: faults.wipe_disk(t.one.member)),
    RESTORE: Kind(1, Harm.NOTHING, lambda t: faults.restore_etcd(t.database)),
}
# Those that lead to an election if they hit the primary, or at least to a restart of it.
DEPOSING = (
    *("cut it off", "drop what it sends", "freeze it", "close its WAL port", "kill its Patroni", "stop its Pod"),
    *("cut its power", "let its disk hang", "cut the power of all", "switch over", "kill its PostgreSQL"),
)
# Event → how often a fault waits for it, and what a member then writes to its log.
EVENTS = {
    "a vote": (2, "guard: voting for"),
    "an election": (2, "guard: elected for"),
    "a promotion": (4, "selected new timeline ID"),
    "the first WAL of a new timeline": (5, "started .*streaming.* on timeline {}"),
    "a rewind": (2, "running pg_rewind from dbname"),
    "a copy": (1, "trying to bootstrap from leader|replica has been created"),
}
