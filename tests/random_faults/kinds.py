"""Define the faults that the search chooses from, and the events that can set a fault off."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from enum import Enum, auto
from typing import NamedTuple

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import API_PORT, GUARD_PORT, PORT
from helpers import local_faults as faults
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL


class Target(NamedTuple):
    """Name the cluster that a fault hits, and a second cluster for the faults that need two."""

    database: LocalPostgreSQL
    one: LocalCluster  # the cluster that the fault hits
    other: LocalCluster  # for example the other end of a connection that is cut

    @property
    def rest(self) -> faults.Pods:
        """Return the Pods of the database that are not in the cluster which the fault hits."""
        return faults.list_other_pods(self.database, self.one)

    @property
    def peers(self) -> faults.Pods:
        """Return the Pods of the two PostgreSQL members outside the cluster which the fault hits."""
        return [each.member for each in self.database.clusters if each is not self.one]


class Harm(Enum):
    """Name the part of the database that cannot be expected to work while a fault lasts."""

    NOTHING = auto()  # the fault is over at once
    CLUSTER = auto()
    CONTAINER = auto()  # like CLUSTER, but a member can only have one such fault at a time
    LINK = auto()  # the connection between the two clusters of the Target
    EVERYTHING = auto()


class Kind(NamedTuple):
    """Describe one kind of fault: how often it is chosen, what it harms, and how it is caused."""

    weight: int  # how often this kind is chosen, compared with the others
    harm: Harm
    # Causes a fault that is over at once and returns None, or returns a context manager in which the fault lasts.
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


WIPE, RESTORE, GIVE_KEY = "wipe its volume", "restore etcd", "give it the leader key"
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
    "freeze its guard and its Patroni": Kind(5, Harm.CLUSTER, _freeze("guard", "patroni")),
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
    GIVE_KEY: Kind(2, Harm.NOTHING, lambda t: faults.set_leader_key(t.one, t.one)),
    "switch over": Kind(2, Harm.NOTHING, lambda t: faults.request_switchover(t.one, t.other)),
    WIPE: Kind(2, Harm.NOTHING, lambda t: faults.wipe_disk(t.one.member)),
    RESTORE: Kind(1, Harm.NOTHING, lambda t: faults.restore_etcd(t.database)),
}
# Each group has the kinds with the same effect. A round first draws an effect and then one of its kinds, because the
# effects that only few kinds have would be rare otherwise.
RESTARTING = ("stop its Pod", "cut its power", "kill its Patroni", "kill its PostgreSQL", "kill one of its backends")
CUTTING = ("cut it off", "drop what it sends", "freeze it", "stop its Pod", "cut its power")
NOT_SENDING = ("close its WAL port", "freeze its PostgreSQL", "freeze its WAL senders")
UNWATCHING = ("freeze its guard and its Patroni", "freeze its Patroni", "cut it from etcd")  # PostgreSQL goes on
NOT_RECEIVING = ("close all WAL ports to it",)
NOT_FOLLOWING = ("freeze its Patroni", "cut it from etcd")  # a replica does not learn who has the key
NOT_REPLAYING = ("freeze its replay",)
NOT_WRITING = ("let its disk hang",)
BLACKOUT = ("cut the power of all",)
# Only one volume may be lost at a time, and a restore needs all members of etcd. So these two faults can only
# be the first of a round.
ANY = tuple(name for name in KINDS if name not in (WIPE, RESTORE))
VOTE, ELECTION, PROMOTION, FIRST_WAL = "a vote", "an election", "a promotion", "the first WAL of a new timeline"
REWIND, REWOUND, COPY, COPIED = "a rewind", "the end of a rewind", "a copy", "the end of a copy"
OF_ELECTIONS = (VOTE, ELECTION, PROMOTION, FIRST_WAL)
# Event → a regular expression for what a member then writes to its log. {} stands for a new timeline.
EVENTS = {
    VOTE: "guard: voting for",
    ELECTION: "guard: elected for",
    PROMOTION: "archive recovery complete",
    FIRST_WAL: "started .*streaming.* on timeline {}",
    REWIND: "running pg_rewind from dbname",
    REWOUND: "pg_rewind: Done",
    COPY: "trying to bootstrap from leader",
    COPIED: "replica has been created",
}
