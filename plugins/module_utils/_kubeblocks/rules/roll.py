# Private to this collection.
"""Which member gets a new Pod next. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import NamedTuple

DONE, WAIT, REPLACE, MOVE_LEADER, REFUSE = "done", "wait", "replace", "move leader", "refuse"


@dataclass(frozen=True)
class RollMember:
    """``uid``: of its Pod, empty if it has none or that is ending. ``reason``: why it needs a new one, or empty.
    ``is_healthy``: it leads, or could take over. ``is_down``: its server certainly does not run."""

    pod: str
    uid: str = ""
    reason: str = ""
    is_healthy: bool = False
    is_down: bool = False
    is_leader: bool = False


@dataclass(frozen=True)
class RollView:
    """``members``: all but those in ``marked`` clusters. ``problems``: why they are not one healthy database.
    ``unreachable``: clusters that do not respond. ``obstacles``: why else a new Pod could not be had now."""

    members: Sequence[RollMember]
    problems: Sequence[str] = ()
    marked: Sequence[str] = ()
    unreachable: Sequence[str] = ()
    obstacles: Sequence[str] = ()


class Step(NamedTuple):
    """``missing``: why it waits or refuses."""

    kind: str
    member: RollMember | None = None
    missing: Sequence[str] = ()


def choose_step(view: RollView, stuck: Collection[str]) -> Step:
    """``stuck``: the members that have not been healthy for a while. The others may be about to return."""
    if view.unreachable or view.obstacles:  # the operator would not create the Pod, or not the right one
        return Step(WAIT, missing=[*view.unreachable, *view.obstacles])
    outdated = sorted((each for each in view.members if each.reason and each.uid), key=lambda each: each.is_leader)
    broken = [each for each in view.members if not each.is_healthy]
    for member in outdated:
        # One that only does not answer may be the leader.
        may_lead = len(view.members) > 1 and not any(each.is_leader for each in view.members if each != member)
        is_only_one = broken == [member] and not view.marked and not may_lead
        if member.pod in stuck and not member.is_healthy and (member.is_down or is_only_one):
            return Step(REPLACE, member)
    if view.problems or broken:
        return Step(WAIT, missing=view.problems or [f"{each.pod} does not work" for each in broken])
    if not outdated:
        return Step(DONE)
    if view.marked:
        return Step(REFUSE, outdated[0], [f"{', '.join(view.marked)} is marked as unavailable"])
    return Step(MOVE_LEADER if outdated[0].is_leader else REPLACE, outdated[0])
