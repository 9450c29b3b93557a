# Private to this collection.
"""Describe what is wrong with the members of an etcd, what a repair does, and what it cannot do.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...._kubeblocks.rules.leader import MARKED
from ...._report import format_table
from .state import CATCHING_UP, COPIED, FINE, UNAVAILABLE, UNRESPONSIVE, EtcdFacts, describe_member, is_promotion_safe
from .steps import DESCRIPTIONS, Step

_NEW_VOLUME = " If its volume is full, broken or on a lost node, run repair -e repair_new_volumes={pod}"
_ADVICE = {
    COPIED: "Two disks have the same data. Find out which is the copy, and delete its Pod and PersistentVolumeClaim",
    UNAVAILABLE: "Repair its Pod or its cluster, or mark the cluster with failover. Then run again",
    UNRESPONSIVE: "It may need more time. If it does not recover, check the log of its Pod, and the network",
}


def format_members(facts: EtcdFacts) -> list[str]:
    """Return the lines of a table with the Pod, the context and the state of each member."""
    rows = [("MEMBER", "CONTEXT", "STATE")]
    for member in facts.members:
        state = describe_member(facts, member)
        rows.append((member.pod, member.context, f"{state}: {member.obstacle}" if member.obstacle else state))
    return format_table(rows)


def describe_step(step: Step) -> str:
    """Return a repair step in words, such as "db-etcd-1: add it as a learner"."""
    return f"{step.pod}: {DESCRIPTIONS[step.action]}" if step.pod else DESCRIPTIONS[step.action]


def format_steps(steps: Sequence[Step]) -> list[str]:
    """Return the lines of a table with the number, member and action of each step, or no lines without steps."""
    if not steps:
        return []
    rows = [(str(number), step.pod or "all", DESCRIPTIONS[step.action]) for number, step in enumerate(steps, 1)]
    return format_table([("STEP", "MEMBER", "ACTION"), *rows])


def list_states(facts: EtcdFacts) -> list[str]:
    """Return a line for each member that is not a healthy voter, with its Pod and what is wrong with it."""
    states = {member: describe_member(facts, member) for member in facts.members}
    return [f"{member.pod}: {member.obstacle or state}" for member, state in states.items() if state != FINE]


def find_open_problems(facts: EtcdFacts) -> list[str]:
    """Return a line with advice for each member that is not a healthy voter when no repair step is left.

    Members in marked clusters are left out. One more line is added if the alarm CORRUPT is set, and it is unknown which
    members have the right data.
    """
    lines = [
        f"{member.pod} ({member.context}): {member.obstacle or state}. {_explain(facts, state)}."
        + (_NEW_VOLUME.format(pod=member.pod) if state in (UNAVAILABLE, UNRESPONSIVE) else "")
        for member in facts.members
        if (state := describe_member(facts, member)) != FINE and member.obstacle != MARKED
    ]
    if facts.is_corrupt and facts.is_undecided:
        lines.append(
            "it is not known which members have the right data: no majority agrees, or not all could be compared. Run "
            "again. If this remains, compare them (etcdctl endpoint hashkv), and restore a backup if necessary."
        )
    return lines


def _explain(facts: EtcdFacts, state: str) -> str:
    """Return why a member in this state cannot be repaired now, or what a person can do about it.

    ``state`` is a phrase from ``describe_member``. COPIED, UNAVAILABLE and UNRESPONSIVE have a fixed advice. For the
    others, the text says that too few voters are healthy, or that etcd has another learner.
    """
    if state in _ADVICE:
        return _ADVICE[state]
    healthy = facts.count_healthy()
    voters = len(facts.voters)
    counts = f"only {healthy} of {voters} voters are healthy"
    if marked := list_marked(facts):
        counts += f" (without {', '.join(marked)}: if its cluster responds, name the cluster in repair_marked)"
    if state == CATCHING_UP and not is_promotion_safe(facts):
        return f"It cannot become a voter yet, because {counts}. Repair the others first, or wait until they return"
    if any(facts.find_owner(entry) is None for entry in facts.learners):
        return "etcd has another learner, and allows only one. If nobody needs it, remove it (etcdctl member remove)"
    return f"It cannot be replaced now, because {counts}, and the others need a quorum of their own"


def list_marked(facts: EtcdFacts) -> list[str]:
    """List the Pods of the members that a repair leaves out because their clusters are marked."""
    return [member.pod for member in facts.members if member.obstacle == MARKED]
