# Private to this collection.
"""Decide which member gets a new Pod next in a roll.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple


class Action(StrEnum):
    """Name what a roll does next."""

    DONE = "done"  # no member needs a new Pod
    WAIT = "wait"
    REPLACE = "replace"  # delete the Pod of a member, so that it gets a new one
    MOVE_LEADER = "move leader"
    REFUSE = "refuse"


@dataclass(frozen=True)
class RollMember:
    """Describe one member with the facts that decide when a roll replaces its Pod."""

    pod: str
    uid: str = ""  # the UID of its Pod; empty if it has no Pod, or if the Pod is terminating
    reason: str = ""  # why it needs a new Pod; empty if it needs none
    is_healthy: bool = False  # it leads, or could take over
    is_down: bool = False  # its server certainly does not run
    is_leader: bool = False


@dataclass(frozen=True)
class RollView:
    """Describe a database and its clusters at one moment of a roll."""

    members: Sequence[RollMember]  # all members except those in marked clusters
    problems: Sequence[str] = ()  # why the members are not one healthy database
    marked: Sequence[str] = ()  # the clusters that are marked
    unreachable: Sequence[str] = ()  # the clusters that do not respond
    obstacles: Sequence[str] = ()  # other reasons why a member could not get the right Pod now


class Step(NamedTuple):
    """Describe the next step of a roll, and the member that it concerns."""

    kind: Action
    member: RollMember | None = None
    missing: Sequence[str] = ()  # why the roll waits or refuses


def choose_step(view: RollView, stuck: Collection[str]) -> Step:
    """Decide whether a roll replaces a Pod next, moves the leader, waits, refuses or is done.

    While all members are healthy, the next outdated member is replaced. The leader is the last, and hands over first.
    If a cluster is marked, the roll refuses instead. It waits while the database is not healthy, and always while a
    cluster is unreachable or there is an obstacle.

    ``stuck`` names the members that have been unhealthy for a while. An outdated one is replaced without waiting for
    its health if it is certainly down, or if it is the only broken member, no cluster is marked, and another member
    leads or none exists.
    """
    if view.unreachable or view.obstacles:  # the operator would not create the Pod, or not the right one
        return Step(Action.WAIT, missing=[*view.unreachable, *view.obstacles])
    outdated = sorted((each for each in view.members if each.reason and each.uid), key=lambda each: each.is_leader)
    broken = [each for each in view.members if not each.is_healthy]
    for member in outdated:
        # A member that merely does not answer may be the leader.
        may_lead = len(view.members) > 1 and not any(each.is_leader for each in view.members if each != member)
        is_only_one = broken == [member] and not view.marked and not may_lead
        if member.pod in stuck and not member.is_healthy and (member.is_down or is_only_one):
            return Step(Action.REPLACE, member)
    if view.problems or broken:
        return Step(Action.WAIT, missing=view.problems or [f"{each.pod} does not work" for each in broken])
    if not outdated:
        return Step(Action.DONE)
    if view.marked:
        return Step(Action.REFUSE, outdated[0], [f"{', '.join(view.marked)} is marked as unavailable"])
    return Step(Action.MOVE_LEADER if outdated[0].is_leader else Action.REPLACE, outdated[0])
