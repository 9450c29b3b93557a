# Private to this collection.
"""Decide what to do next to repair an etcd.

The next step depends only on the observed state, so a run that was killed is continued by the next run. The order is:
remove the members that cannot return, then add one learner, empty its disk, start it, and promote it. The functions are
pure.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from ...._kubeblocks.rules.leader import MARKED
from ...._kubeblocks.rules.members import ListedMember
from .state import (
    COPIED,
    FINE,
    NO_DATA,
    UNAVAILABLE,
    EtcdFacts,
    MemberFacts,
    describe_member,
    has_quorum,
    is_promotion_safe,
    is_removal_safe,
)

REMOVE = "remove"
ADD = "add"
EMPTY = "empty"
START = "start"
PROMOTE = "promote"
PROTECT = "protect"
DISARM = "disarm"
DESCRIPTIONS = {
    REMOVE: "remove it from the member list",
    ADD: "add it as a learner",
    EMPTY: "empty its disk",
    START: "start it, so that it joins the others",
    PROMOTE: "make it a voter when it has caught up",
    PROTECT: "do not let it start with an empty disk again",
    DISARM: "clear the alarm CORRUPT",
}
_PREDICTED = "new"  # ID of a member that a plan adds
_MAX_STEPS = 200  # a plan for nine members needs less than fifty


@dataclass(frozen=True)
class Step:
    """Describe one action of a repair, and the member that it concerns."""

    action: str  # a key of DESCRIPTIONS
    pod: str = ""  # empty if the step concerns the whole etcd
    member_id: str = ""  # the entry of the member list that the step changes, or empty if it changes none


def find_next_step(facts: EtcdFacts) -> Step | None:
    """Return the next step of a repair, or None if nothing has to be done or nothing can be done safely.

    The first that applies is chosen: PROTECT a voter from an empty start, REMOVE an entry whose data is gone or
    damaged, EMPTY, START or PROMOTE the learner, ADD a missing member, DISARM the alarm CORRUPT. Nothing is done
    without a quorum. Members that are unavailable, or have a copy of another member's data, are not repaired.
    """
    if not has_quorum(facts):
        return None
    available = [member for member in facts.members if describe_member(facts, member) not in (UNAVAILABLE, COPIED)]
    return next(
        (
            step
            for steps in (
                _protect(facts, available),
                _remove(facts, available),
                _join(facts, available),
                _add(facts, available),
                _disarm(facts),
            )
            for step in steps
        ),
        None,
    )


def _protect(facts: EtcdFacts, available: list[MemberFacts]) -> Iterator[Step]:
    """Yield a PROTECT step for each healthy voter that would still join the others with an empty disk.

    A voter with an empty disk must never start by itself, because it has acknowledged entries of the log.
    """
    for member in available:
        if member.may_join and describe_member(facts, member) == FINE:
            yield Step(PROTECT, member.pod)


def _remove(facts: EtcdFacts, available: list[MemberFacts]) -> Iterator[Step]:
    """Yield a REMOVE step for each entry of the member list whose data is gone or damaged, if that is safe."""
    for member in available:
        for entry in facts.list_entries(member):
            if _is_dead_entry(facts, member, entry) and is_removal_safe(facts, entry):
                yield Step(REMOVE, member.pod, entry["id"])


def _is_dead_entry(facts: EtcdFacts, member: MemberFacts, entry: ListedMember) -> bool:
    """Check whether a member can never serve one of its entries again, because that data is damaged or gone.

    An entry with the ID of the member's data is dead if that data is damaged. Any other entry is dead too, except that
    the entry of a learner that has not started yet is still usable, unless the member has another entry with its data.
    """
    if entry["id"] == member.data_id:
        return member.is_damaged
    is_free = entry["learner"] and not entry["name"]  # its data is still to be written
    return not is_free or facts.find_own_entry(member) is not None


def _join(facts: EtcdFacts, available: list[MemberFacts]) -> Iterator[Step]:
    """Yield the next step for the existing learner: empty its disk, start it, promote it, or remove it.

    That learner is finished before another is added, because etcd allows only one. Nothing is yielded for a learner
    that is no member of the Cluster, or whose promotion is not safe yet. A learner that is not ``available`` is only
    removed if another member waits to be added.
    """
    for entry in facts.learners:
        owner = facts.find_owner(entry)
        if owner is None:
            continue
        if owner not in available:
            # It cannot continue now. If others wait for its place, it is removed, which never costs the quorum.
            if any(not facts.list_entries(member) for member in available):
                yield Step(REMOVE, owner.pod, entry["id"])
        elif owner.data_id == entry["id"]:
            if is_promotion_safe(facts):
                yield Step(PROMOTE, owner.pod, entry["id"])
        elif owner.data_id == NO_DATA:
            yield Step(START, owner.pod, entry["id"])
        else:  # the data is that of a removed member, because no available member has a copy of another's data
            yield Step(EMPTY, owner.pod, entry["id"])


def _add(facts: EtcdFacts, available: list[MemberFacts]) -> Iterator[Step]:
    """Yield an ADD step for each available member that the member list lacks, unless there is a learner."""
    if facts.learners:
        return
    for member in available:
        if not facts.list_entries(member):
            yield Step(ADD, member.pod)


def _disarm(facts: EtcdFacts) -> Iterator[Step]:
    """Yield the step that clears the alarm CORRUPT, if all members are healthy voters with the right data.

    The alarm of a member that was replaced remains. It is cleared last, when all data is known to be right. Only
    members in marked clusters are left out.
    """
    members = [member for member in facts.members if member.obstacle != MARKED]
    if facts.is_corrupt and not facts.is_undecided and all(describe_member(facts, each) == FINE for each in members):
        yield Step(DISARM)


def plan_steps(facts: EtcdFacts) -> tuple[list[Step], EtcdFacts]:
    """Return all steps of a repair and the state after them, if each step succeeds and nothing else changes.

    Nothing is carried out. The list is empty if nothing has to be done or nothing can be done safely, as without a
    quorum. Members that the plan adds have invented IDs.
    """
    steps: list[Step] = []
    while len(steps) < _MAX_STEPS and (step := find_next_step(facts)):
        steps.append(step)
        facts = predict(facts, step, f"{_PREDICTED}-{len(steps)}")
    return steps, facts


def predict(facts: EtcdFacts, step: Step, new_id: str) -> EtcdFacts:
    """Return the state that an etcd would have after one successful step of a repair.

    ``new_id`` stands for the ID that etcd gives to a member that the step adds.
    """
    listed = list(facts.listed)
    member = next((each for each in facts.members if each.pod == step.pod), None)
    if step.action == DISARM or member is None:
        return replace(facts, is_corrupt=False)
    if step.action == REMOVE:
        listed = [entry for entry in listed if entry["id"] != step.member_id]
        member = replace(member, is_healthy=member.is_healthy and member.data_id != step.member_id)
    elif step.action == ADD:
        entry: ListedMember = {
            "id": new_id,
            "name": "",
            "learner": True,
            "peer_urls": [member.peer_url],
            "client_urls": [],
        }
        listed.append(entry)
    elif step.action == EMPTY:
        member = replace(member, data_id=NO_DATA, is_healthy=False, is_damaged=False)
    elif step.action == START:
        member = replace(member, data_id=step.member_id, is_healthy=True, is_damaged=False, may_join=True)
        listed = [{**entry, "name": step.pod} if entry["id"] == step.member_id else entry for entry in listed]
    elif step.action == PROTECT:
        member = replace(member, may_join=False)
    elif step.action == PROMOTE:
        listed = [{**entry, "learner": False} if entry["id"] == step.member_id else entry for entry in listed]
    return replace(facts, listed=listed, members=[member if each.pod == step.pod else each for each in facts.members])
