# Private to this collection.
"""Decide whether an etcd without a quorum may be continued from one member, and from which member.

This gives up the other members, with all writes that only they have. It is refused if they could still be working. The
functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from ...._findings.finding import Finding
from ...._kubeblocks.rules.quorum import quorum


class MemberCondition(StrEnum):
    """Name the state of a member of an etcd that may have lost its quorum."""

    QUORUM = "quorum"  # it reads with a quorum
    ALONE = "alone"  # it responds, and has no quorum
    UNCLEAR = "unclear"  # it responds, but it is not clear whether it has a quorum
    LEARNER = "learner"  # it is a learner, which has no vote
    LOST = "lost"  # it does not respond


@dataclass(frozen=True)
class Voter:
    """Describe one member of an etcd for the decisions of a restore, also a learner or a lost member."""

    pod: str
    context: str
    state: MemberCondition
    reason: str = ""  # why it has no quorum, why its state is unclear, or why it does not respond
    revision: int = 0  # the revision up to which it has all writes
    cluster_id: str = ""  # the ID of the etcd whose data it uses
    peers: Collection[str] = ()  # the voters of that etcd as this member knows them, with itself. Empty if unknown
    is_cut_off: bool = True  # for a lost member: whether its cluster is marked, or its API server responds
    # For a lost member: whether it can start with its data at any time. That is so if its cluster responds and is not
    # marked, and its data cannot be set aside now.
    may_start: bool = False

    def __str__(self) -> str:
        return f"{self.pod} ({self.context})"


def find_lost(voters: Sequence[Voter]) -> list[str]:
    """Return the sorted Pods of the lost members, which are given up if the etcd is continued from another member."""
    return sorted(voter.pod for voter in voters if voter.state == MemberCondition.LOST)


def choose_survivor(voters: Sequence[Voter]) -> Voter | None:
    """Return the member with the highest revision among those that respond without a quorum, or None.

    Members apply only what the quorum has committed, all in the same order. So the member with the highest revision has
    everything that the others have.
    """
    alone = [voter for voter in voters if voter.state == MemberCondition.ALONE]
    return max(alone, key=lambda voter: (voter.revision, voter.pod), default=None)


def give_up_others(members: Sequence[Voter]) -> list[Voter]:
    """Return the members, with the state LOST for those that have the data of another etcd than the survivor.

    They can never form a quorum with the survivor, which is the member with the latest data. Nothing changes if there
    is no survivor, or if any member has a quorum.
    """
    survivor = choose_survivor(members)
    if survivor is None or any(member.state == MemberCondition.QUORUM for member in members):
        return list(members)
    return [
        replace(member, state=MemberCondition.LOST, reason="it has the data of another etcd")
        if member.state in (MemberCondition.ALONE, MemberCondition.LEARNER) and member.cluster_id != survivor.cluster_id
        else member
        for member in members
    ]


def check_restore(
    database: str, members: Sequence[Voter], given_up: Collection[str], former: Collection[str] = ()
) -> list[Finding]:
    """Return a fatal finding for each reason why an etcd must not be continued from one member.

    It is refused if the etcd has or could get a quorum, if a voter's state is unclear, if no member runs, or if lost
    members could answer clients with old data later. ``given_up`` has the members that a person has named, which must
    be exactly the lost members.

    ``former`` has the members that an earlier restore has given up. If the survivor does not know the voters, all
    members but these count as voters.
    """
    survivor = choose_survivor(members)
    known = (survivor.peers if survivor else ()) or [member.pod for member in members if member.pod not in former]
    voters = [member for member in members if member.state != MemberCondition.LEARNER and member.pod in known]
    findings = [_report_unclear(voter) for voter in voters if voter.state == MemberCondition.UNCLEAR]
    responding = [voter for voter in voters if voter.state != MemberCondition.LOST]
    if any(member.state == MemberCondition.QUORUM for member in members):
        return [_report_quorum(database, members)]
    if len(responding) >= quorum(len(voters)):
        findings.append(_report_majority(database, responding, voters))
    elif survivor is None and not findings:
        findings.append(_report_no_survivor(database, members))
    lost = find_lost(members)
    if sorted(given_up) != lost:
        findings.append(_report_names(database, lost, given_up))
    findings += [
        _report_connected(member)
        for member in members
        if member.state == MemberCondition.LOST and not member.is_cut_off
    ]
    return findings + [_report_start(member) for member in _find_dangerous(members, len(voters))]


def _find_dangerous(members: Sequence[Voter], voters: int) -> list[Voter]:
    """Return the lost members that could start with old data, if they are enough for a quorum of ``voters`` voters.

    These are the members with ``may_start``, whose clusters must be marked first. Fewer than a quorum answer no client,
    so the list is then empty. A member that shares its cluster with a remaining member is counted but not returned,
    because that cluster cannot be marked.
    """
    may_start = [member for member in members if member.state == MemberCondition.LOST and member.may_start]
    used = {member.context for member in members if member.state != MemberCondition.LOST}
    return [member for member in may_start if member.context not in used and len(may_start) >= quorum(voters)]


def _report_quorum(database: str, voters: Sequence[Voter]) -> Finding:
    """Return the finding that refuses to restore an etcd that still has a quorum."""
    members = ", ".join(str(voter) for voter in voters if voter.state == MemberCondition.QUORUM)
    return Finding(
        "restore.quorum",
        database,
        f"it has a quorum: {members} can read and write",
        "restoring it would lose writes",
        "Run repair to replace single members",
    )


def _report_unclear(voter: Voter) -> Finding:
    """Return the finding that refuses to restore an etcd while it is unclear whether this member has a quorum."""
    return Finding(
        "restore.unclear",
        voter.context,
        f"the state of {voter.pod} is not clear: {voter.reason}",
        "if it has a quorum, or the latest data, restoring the database would lose writes",
        "Repair this member or its access, then run again",
    )


def _report_majority(database: str, responding: Sequence[Voter], voters: Sequence[Voter]) -> Finding:
    """Return the finding that refuses to restore an etcd of which enough voters respond to elect a leader."""
    return Finding(
        "restore.majority",
        database,
        f"{len(responding)} of {len(voters)} members respond: {', '.join(map(str, responding))}",
        "they can elect a leader by themselves, and have all data",
        "Wait, and check the network between them",
    )


def _report_no_survivor(database: str, voters: Sequence[Voter]) -> Finding:
    """Return the finding that refuses to continue an etcd in which no member runs."""
    reasons = "; ".join(f"{voter}: {voter.reason or 'it does not respond'}" for voter in voters)
    return Finding(
        "restore.no_survivor",
        database,
        f"no member runs ({reasons})",
        "the data of a member can only be used if its etcd runs",
        "If one of them still has its data, let its Pod start, then run again. Otherwise restore a backup: set "
        "restore_backup",
    )


def _report_names(database: str, lost: Sequence[str], given_up: Collection[str]) -> Finding:
    """Return the finding that refuses a restore because the members named in ``given_up`` are not the lost members."""
    named = f"you named {', '.join(sorted(given_up))}" if given_up else "you have not named them"
    return Finding(
        "restore.names",
        database,
        f"these members would be given up: {', '.join(lost) or 'none'}; {named}",
        "writes that only they have would be lost. If they still run somewhere, clients there would get other data",
        "If they are switched off or disconnected for good, set restore_give_up to exactly these names",
    )


def _report_connected(voter: Voter) -> Finding:
    """Return the finding that refuses to give up a member whose cluster neither responds nor is marked."""
    return Finding(
        "restore.not_marked",
        voter.context,
        f"it does not respond, and is not marked as unavailable, but {voter.pod} is there",
        "when it returns, this member would answer clients with old data",
        "Run failover first, and accept failover.quorum_lost",
    )


def _report_start(voter: Voter) -> Finding:
    """Return the finding that refuses to give up a member that cannot be stopped, and could start with old data."""
    return Finding(
        "restore.not_marked",
        voter.context,
        f"its API server responds, but {voter.pod} cannot be stopped ({voter.reason})",
        "it can start at any time, and would answer clients with old data together with others",
        "Run failover for this cluster first, with failover_purpose set to maintenance, and accept "
        "failover.quorum_lost",
    )
