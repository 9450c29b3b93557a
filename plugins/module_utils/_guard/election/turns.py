# Private to this collection.
"""Decide when a member that is evicted may stop.

The functions are pure. Kubernetes only knows the Pods of its own cluster, so the members take turns themselves. A
member first announces that it is leaving, and only then asks both others. It stops if they can do without it, and
neither has announced the same. Of two members that try this at the same time, the later one to announce sees the other.
So they never both stop, however long an answer takes. No commit depends on these rules: a wrong decision costs a pause,
and never data.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum

from . import health
from .election import MEMBERS, PRIMARY, State, can_vote, is_winner


class Step(Enum):
    """Name what an evicted member does next on its way to stopping."""

    WITHDRAW = "withdraw"  # take the announcement back, so that it keeps nobody else waiting
    ANNOUNCE = "announce"
    WAIT = "wait"
    HAND_OVER = "hand over"
    LEAVE = "leave"


def can_do_without(own: State, others: Sequence[State]) -> bool:
    """Decide whether the two other members would go on taking commits, after a switchover if this one leads.

    The result is False unless ``others`` has both members, and there is an elected primary. Each of the two must be a
    primary that completes commits, or a replica that streams from the primary and lags by at most 16 MiB.
    """
    primary = max(filter(is_winner, [own, *others]), key=lambda each: each.number, default=None)
    if primary is None or len(others) < MEMBERS - 1:
        return False

    def works(member: State) -> bool:
        if member is primary:
            return health.is_writable(primary)
        is_close = primary.position.lsn - member.position.lsn <= health.MAX_LAG
        return member.is_serving and member.number == primary.number and is_close

    return all(map(works, others))


def is_of_use(own: State, others: Sequence[State]) -> bool:
    """Decide whether this member serves, or could take part in an election that is due.

    A primary serves unless it is read-only, and a standby serves while it streams. An election is due if ``others`` is
    not empty, and has no elected primary.
    """
    is_election_due = bool(others) and not any(map(is_winner, others))
    return own.is_serving or (can_vote(own) and is_election_due)


def _rank(member: State) -> tuple[bool, str]:
    """Return a sort key by which replicas stop before the primary, and otherwise in the order of their names.

    So the primary hands over only once, to a member that has had its turn.
    """
    return member.role == PRIMARY, member.name


def choose_step(own: State, others: Sequence[State]) -> Step:
    """Decide the next step of a member that is evicted. ``others`` must have been asked after ``own`` was read.

    The step is ``WITHDRAW`` if the others cannot do without this member, or if a member that comes first is leaving
    too. Otherwise it is ``ANNOUNCE`` until the member has announced its stop, ``WAIT`` while another member is leaving,
    and then ``HAND_OVER`` for a primary and ``LEAVE`` for a replica.
    """
    leaving = [each for each in others if each.is_leaving]
    if not can_do_without(own, others) or any(_rank(each) < _rank(own) for each in leaving):
        return Step.WITHDRAW
    if not own.is_leaving:
        return Step.ANNOUNCE
    if leaving:
        return Step.WAIT
    return Step.HAND_OVER if own.role == PRIMARY else Step.LEAVE
