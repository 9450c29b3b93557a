# Private to this collection.
"""Decide which member may become the primary, and which primary a member may follow.

The functions are pure. This is the election of Raft, with PostgreSQL's timeline as its term. A commit is on two
members, and an election needs two members, so one member is in both. No clock and no key in etcd has a part in the
election. docs/explanation/guarantees.md has the argument.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

MEMBERS = 3
PRIMARY = "primary"
STANDBY = "standby"
WARM = "warm standby"  # its data is whole, but it answers no queries
PROMOTING = "promoting"  # it has won, and still replays its WAL
STARTING = "starting"
STOPPED = "stopped"
EMPTY = "empty"  # it has no data
STANDBYS = (STANDBY, WARM)
# A member that goes on alone skips this many timelines, because the lost members may have used some without it.
UNKNOWN_NUMBERS = 100


class Position(NamedTuple):
    """Name a position in the WAL. A higher timeline is later, whatever its ``lsn``, which counts bytes."""

    timeline: int = 0
    lsn: int = 0


class Vote(NamedTuple):
    """Hold a member's vote that ``member`` may write the timeline ``number``.

    A vote is on the voter's volume before any other member hears of it.
    """

    number: int = 0
    member: str = ""
    is_new: bool = False  # the voter has been there since the database was created, and has had no part in a commit yet
    is_alone: bool = False  # a person has given up both other members


class Progress(NamedTuple):
    """Describe how well a primary completes its commits, as health.py measures it.

    No rule of the election depends on the progress.
    """

    stalled: float = 0  # seconds for which its WAL has not reached its own disk
    waiting: float = 0  # seconds for which a commit has waited for a replica
    is_confirmed: bool = False  # no commit is stuck at its disk, and a replica keeps up with it, or at least advances


class State(NamedTuple):
    """Describe one member as its guard reports it. The rules of the election only read the first five fields."""

    name: str
    vote: Vote | None  # None on a volume that is new, or that was copied from another volume
    role: str
    position: Position = Position()
    forks: tuple[Position, ...] = ()  # where each earlier timeline ends in the history of a primary
    unreachable: tuple[str, ...] = ()  # the members that it does not hear, and a primary that it has given up
    is_serving: bool = False  # as a standby it streams, and as a primary it is not read-only
    is_replaying: bool = False  # its replay has just advanced
    has_primary: bool = False  # the member that it has voted for works as the primary
    progress: Progress = Progress()
    oldest_lsn: int = 0  # the LSN from which on a primary still has its WAL
    is_leaving: bool = False  # it has announced that it will stop: see turns.py

    @property
    def number(self) -> int:
        """Return the timeline for which this member has voted, or 0 if it has no vote."""
        return self.vote.number if self.vote else 0


def make_first_vote(own: State, others: Sequence[State]) -> Vote | None:
    """Return the first vote of a member whose volume has none, or None if the member has to wait.

    The vote is for nobody, and has the highest number of ``others``, which are the members that have answered since
    this guard started. The member may have voted before it lost its volume. The candidate of that vote knows the
    number, so both other members must answer, unless one of them has gone on alone.

    A member that has data always gets None: data without a vote has an unknown age, and is never used.
    """
    is_last_one_known = any(each.vote and each.vote.is_alone for each in others)
    if own.role != EMPTY or (len(others) < MEMBERS - 1 and not is_last_one_known):
        return None
    is_new = all(each.number == 0 and (each.vote or each.role == EMPTY) for each in others)
    return Vote(max(each.number for each in others), is_new=is_new)


def may_create(own: State) -> bool:
    """Decide whether this member may create the database, with initdb or by a restore.

    Only the member whose name ends in ``-0`` may, and only while it has the first vote of a new database, which is for
    nobody and has the number 0. So there cannot be two databases.
    """
    return own.name.endswith("-0") and own.vote == Vote(is_new=True)


def make_creators_vote(own: State, others: Sequence[State]) -> Vote | None:
    """Return the vote for itself of the primary that has just run initdb or a restore, or None if it must wait.

    The primary waits until both other members know that they are new, and so can vote without data. A member that may
    not create the database always gets None.
    """
    if may_create(own) and [each.vote for each in others] == [Vote(is_new=True)] * (MEMBERS - 1):
        return Vote(own.position.timeline, own.name)
    return None


def can_vote(state: State) -> bool:
    """Decide whether a member can vote: it has a vote, and is a standby or an empty member of a new database.

    A server only counts as a standby when it has all that its primary had when it was copied or rewound.
    """
    return state.vote is not None and (state.role in STANDBYS or (state.role == EMPTY and state.vote.is_new))


def is_candidate(own: State) -> bool:
    """Check whether this member is a standby that has voted for itself, for a timeline that it has not begun."""
    is_for_itself = own.vote is not None and own.vote.member == own.name
    return is_for_itself and own.role in STANDBYS and own.number > own.position.timeline


def make_own_vote(own: State, others: Sequence[State]) -> Vote:
    """Return the vote for itself with which this member stands for election.

    A candidate keeps its present vote while it can still win with that number. Otherwise the vote has a higher number
    than this member and ``others`` have used.
    """
    if own.vote and is_candidate(own) and not any(_is_against(each, own.vote) for each in others):
        return own.vote
    number = 1 + max(own.number, own.position.timeline, *(each.number for each in others))
    return Vote(number, own.name, own.vote is not None and own.vote.is_new)


def _is_against(voter: State, vote: Vote) -> bool:
    """Check whether the voter has already given a different vote, for the same or a higher timeline."""
    return voter.vote is not None and voter.number >= vote.number and voter.vote[:2] != vote[:2]


def grant_vote(own: State, number: int, candidate: str) -> Vote | None:
    """Return this member's vote for a candidate that asks for the timeline ``number``, or None if it refuses.

    The member refuses if it cannot vote, as a primary cannot, if it has voted for a higher timeline, or if it has given
    its vote for this timeline to another. The same request again is granted. The vote is not saved here.
    """
    if own.vote is None or not can_vote(own) or _is_against(own, Vote(number, candidate)):
        return None
    return Vote(number, candidate, own.vote.is_new)


def has_won(own: State, number: int, voter: Position) -> bool:
    """Decide whether this candidate has won the timeline ``number``: it must have at least its voter's WAL.

    Both positions must have been read after the votes for ``number``, when neither member could confirm another commit.
    """
    return is_candidate(own) and own.number == number and own.position >= voter


def is_winner(state: State) -> bool:
    """Check whether a member runs as the primary, on the timeline for which it was elected."""
    return state.role == PRIMARY and state.vote is not None and state.vote[:2] == (state.position.timeline, state.name)


def follow(own: State, primary: State) -> Vote | None:
    """Return the vote with which this member follows this primary, or None if it must not follow.

    The vote names the primary and its timeline, and allows the member to be copied from it, or rewound to it. A member
    only follows if it has a vote and is no primary itself, and only an elected primary whose timeline is not below that
    vote.
    """
    if own.vote is None or own.role == PRIMARY or not is_winner(primary) or primary.number < own.number:
        return None
    return Vote(primary.number, primary.name, own.vote.is_new)


def is_on_history(position: Position, primary: State) -> bool:
    """Check whether a position in the WAL is a part of this primary's history.

    Only then may a standby at that position stream. Otherwise it would confirm commits with the position of other WAL.
    ``position`` must be on the primary's timeline or on an ancestor of it, and not past the end of that timeline there.
    """
    if position.timeline == primary.position.timeline:
        return position.lsn <= primary.position.lsn
    is_ancestor = any(fork.timeline == position.timeline for fork in primary.forks)
    return is_ancestor and all(position.lsn <= fork.lsn for fork in primary.forks if fork.timeline >= position.timeline)


def must_step_down(own: State, others: Sequence[State]) -> bool:
    """Decide whether this member is a primary that must stop: it was not elected, or there is a higher vote.

    Commits are safe without this rule. But a member with a higher vote never follows this primary again. The member
    that is creating the database is exempt.
    """
    if own.role != PRIMARY or may_create(own):
        return False
    return not is_winner(own) or any(each.number > own.number for each in others)


def choose_lone_number(*known: int) -> int:
    """Return the timeline for a member that goes on alone, which is 100 above the highest known timeline.

    ``known`` are the member's own numbers, and the highest number that any member has used to go on alone. A member
    that went on alone earlier and returns must be behind, and only the control plane remembers its number.
    """
    return max(known) + UNKNOWN_NUMBERS


def make_lone_vote(own: State, used: int) -> Vote:
    """Return the vote with which a member is promoted without a second member. Commits that it lacks are lost.

    The vote is for the member itself, and for a timeline 100 above both its own and ``used``, which is the highest
    timeline with which any member has gone on alone before.
    """
    return Vote(choose_lone_number(own.number, own.position.timeline, used), own.name, is_alone=True)


def may_promote_alone(own: State) -> bool:
    """Decide whether this member is a candidate that a person has allowed to be promoted without a voter."""
    return is_candidate(own) and own.vote is not None and own.vote.is_alone
