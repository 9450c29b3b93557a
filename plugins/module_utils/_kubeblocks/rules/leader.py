# Private to this collection.
"""Decide which member should lead a database, and check whether the leader is in its home.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity

MARKED = "its context is marked as unavailable"  # why a member is left out
# This annotation of the Cluster names the home that a switchover has left, so it no longer counts if the home changes.
MOVED_AWAY = "kubeblocks.multicluster/moved-away-from"


@dataclass(frozen=True)
class Candidate:
    """Describe a member with the facts that decide whether it can become the leader."""

    pod: str
    context: str
    id: str = ""
    is_leader: bool = False  # this and is_voter are what the database itself reports
    is_voter: bool = False
    is_ready: bool = False  # whether a linearizable read through it succeeded, so that it has all data
    problem: str = ""  # why it cannot be asked; empty if it can

    def __str__(self) -> str:
        return f"{self.pod} ({self.context})"


@dataclass(frozen=True)
class LeaderChoice:
    """Hold the present leader of a database, and the member that should take over or why none can."""

    leader: Candidate | None  # None if no leader was found
    target: Candidate | None = None  # the member that should lead; None if no member can, or if the leader may stay
    problem: str = ""  # why there is no leader, or why the leader cannot be moved although it should be

    def find_doubt(self) -> str:
        """Return why this choice does not show that a move has succeeded, or "" if it does.

        A new leader that cannot be asked shows nothing: the others go on naming it for a while after it has died.
        """
        if self.problem or not self.leader:
            return self.problem
        if self.target:
            return f"{self.leader} leads"
        return f"the others name {self.leader} as the leader, but {self.leader.problem}" if self.leader.problem else ""


def choose_leader(candidates: Sequence[Candidate], avoided: Collection[str] = (), requested: str = "") -> LeaderChoice:
    """Decide whether the leader of a database must move, and to which member.

    If ``requested`` names a Pod, that Pod is to lead. Without a request, the leader only moves if its context is in
    ``avoided``, and then to the first candidate that can lead: a voter outside ``avoided`` that answers and has caught
    up. The result has the present ``leader``, and a ``target`` only for a move. If there is no leader or no move is
    possible, its ``problem`` says why.
    """
    leader = next((candidate for candidate in candidates if candidate.is_leader), None)
    if leader is None:
        return LeaderChoice(None, problem=_explain_missing_leader(candidates))
    if leader.pod == requested or (not requested and leader.context not in avoided):
        return LeaderChoice(leader)
    if leader.problem:
        return LeaderChoice(leader, problem=f"its leader {leader} cannot be asked to hand over: {leader.problem}")
    if requested:
        return _choose_requested(leader, candidates, avoided, requested)
    reasons = {candidate: _find_obstacle(candidate, avoided) for candidate in candidates}
    possible = [candidate for candidate, reason in reasons.items() if not reason]
    if possible:
        return LeaderChoice(leader, possible[0])
    others = "; ".join(f"{candidate}: {reason}" for candidate, reason in reasons.items() if candidate != leader)
    return LeaderChoice(leader, problem=f"no other member can lead: {others or 'there is none'}")


def _explain_missing_leader(candidates: Sequence[Candidate]) -> str:
    """Return the message that no leader was found, with the candidates that cannot be asked and so may still lead.

    If all can be asked, it says that the database may be electing a leader, or have lost its quorum.
    """
    unasked = "; ".join(f"{candidate}: {candidate.problem}" for candidate in candidates if candidate.problem)
    if unasked:
        return f"no leader was found, but not every member can be asked: {unasked}. Run status"
    return "it has no leader that works. It may be electing one, or have lost its quorum. Run status"


def _choose_requested(
    leader: Candidate, candidates: Sequence[Candidate], avoided: Collection[str], requested: str
) -> LeaderChoice:
    """Return the choice that makes the requested Pod the leader, or that says why this Pod cannot lead.

    It cannot if it is no candidate, is in an ``avoided`` context, cannot be asked, does not vote or has not caught up.
    """
    target = next((candidate for candidate in candidates if candidate.pod == requested), None)
    if target is None:
        names = ", ".join(candidate.pod for candidate in candidates)
        return LeaderChoice(leader, problem=f"it has no member {requested} (it has: {names})")
    obstacle = _find_obstacle(target, avoided)
    if obstacle:
        return LeaderChoice(leader, problem=f"{target} cannot lead: {obstacle}")
    return LeaderChoice(leader, target)


def _find_obstacle(candidate: Candidate, avoided: Collection[str]) -> str:
    """Return why a member should not become the leader, or "" if it may.

    The reasons are, in this order: its context is avoided, it has a ``problem``, it does not vote, it is not ready.
    """
    if candidate.context in avoided:
        return f"{candidate.context} is to be avoided"
    if candidate.problem:
        return candidate.problem
    if not candidate.is_voter:
        return "it does not vote"
    return "" if candidate.is_ready else "it has not caught up"


def is_moved_away(cluster: Mapping[str, Any], home: str) -> bool:
    """Return whether the Cluster has the annotation that a switchover has moved its leader away from this home."""
    return bool(home) and (cluster["metadata"].get("annotations") or {}).get(MOVED_AWAY) == home


def describe_absence(cluster: Mapping[str, Any], home: str, leader: str) -> list[Finding]:
    """Return a list with one note for ``status`` if the primary of a Cluster is not in its home.

    ``leader`` is the context of the primary. The list is empty if that is ``home``, or if either is "". The note is a
    Finding that suggests ``failback`` if a switchover has moved the primary, and otherwise ``site``.
    """
    if not home or leader in ("", home):
        return []
    key = f"{cluster['metadata']['namespace']}/{cluster['metadata']['name']}"
    message = f"its primary is in {leader}, and not in {home}"
    if is_moved_away(cluster, home):
        cure = "switchover has moved it. failback moves it there"
        return [Finding("status.away_from_home", key, message, "", cure, Severity.INFO, commands.FAILBACK)]
    return [Finding("status.away_from_home", key, message, "", "site moves it there", Severity.INFO, commands.SITE)]
