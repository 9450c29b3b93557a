# Private to this collection.
"""Who may become the primary, and whom a member may follow. Pure functions.

This is the election of Raft, with PostgreSQL's timeline as its term. A commit is on two members, and an election has
two, so one member is in both. No clock and no key in etcd has a part in it.
docs/explanation/guarantees.md has the argument.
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
# A member that goes on alone leaves out so many numbers, because the lost ones may have used some without it.
UNKNOWN_NUMBERS = 100


class Position(NamedTuple):
    """In the WAL. A higher timeline is later, whatever its ``lsn``, which counts bytes."""

    timeline: int = 0
    lsn: int = 0


class Vote(NamedTuple):
    """That ``member`` may write the timeline ``number``. It is on the volume before anybody hears of it.

    ``is_new``: the voter has been there since the database was created, and has had no part in a commit yet.
    ``is_alone``: a person has given up both other members.
    """

    number: int = 0
    member: str = ""
    is_new: bool = False
    is_alone: bool = False


class Progress(NamedTuple):
    """How a primary gets on with its commits: see health.py. No rule of the election depends on it."""

    stalled: float = 0  # seconds for which its WAL has not reached its own disk
    waiting: float = 0  # seconds for which a commit has waited for a replica
    is_confirmed: bool = False  # no commit is stuck at its disk, and a replica keeps up with it, or at least advances


class State(NamedTuple):
    """What a guard says of its member. The rules of the election only read the first five fields."""

    name: str
    vote: Vote | None  # None on a volume that is new, or a copy of another one
    role: str
    position: Position = Position()
    forks: tuple[Position, ...] = ()  # where each earlier timeline ends in the history of a primary
    unreachable: tuple[str, ...] = ()  # the members that it does not hear, and a primary that it has given up
    is_serving: bool = False  # as a standby it streams, and as a primary it is not read-only
    is_replaying: bool = False  # its replay has just advanced
    has_primary: bool = False  # the member that it has voted for works as the primary
    progress: Progress = Progress()
    oldest_lsn: int = 0  # from where on a primary still has its WAL
    is_leaving: bool = False  # it has announced that it will stop: see turns.py

    @property
    def number(self) -> int:
        return self.vote.number if self.vote else 0


def make_first_vote(own: State, others: Sequence[State]) -> Vote | None:
    """For a member without a vote. None if it has to wait. ``others``: those that have answered since it started.

    It may have voted before it lost its volume. That candidate knows the number, so both others must answer.
    Data without a vote has an unknown age, and is never used.
    """
    is_last_one_known = any(each.vote and each.vote.is_alone for each in others)
    if own.role != EMPTY or (len(others) < MEMBERS - 1 and not is_last_one_known):
        return None
    is_new = all(each.number == 0 and (each.vote or each.role == EMPTY) for each in others)
    return Vote(max(each.number for each in others), is_new=is_new)


def may_create(own: State) -> bool:
    """Whether this member may run initdb. Only the first one does, so that there cannot be two databases."""
    return own.name.endswith("-0") and own.vote == Vote(is_new=True)


def make_creators_vote(own: State, others: Sequence[State]) -> Vote | None:
    """For the primary after initdb or a restore. It waits until the others know that they are new, and so can vote
    without data."""
    if may_create(own) and [each.vote for each in others] == [Vote(is_new=True)] * (MEMBERS - 1):
        return Vote(own.position.timeline, own.name)
    return None


def can_vote(state: State) -> bool:
    """A server only counts as a standby when it has all that its primary had when it was copied or rewound."""
    return state.vote is not None and (state.role in STANDBYS or (state.role == EMPTY and state.vote.is_new))


def is_candidate(own: State) -> bool:
    """Whether it has voted for itself, and has not used that number yet."""
    is_for_itself = own.vote is not None and own.vote.member == own.name
    return is_for_itself and own.role in STANDBYS and own.number > own.position.timeline


def make_own_vote(own: State, others: Sequence[State]) -> Vote:
    """Of a candidate. It keeps its number while it can still win with that."""
    if own.vote and is_candidate(own) and not any(_is_against(each, own.vote) for each in others):
        return own.vote
    number = 1 + max(own.number, own.position.timeline, *(each.number for each in others))
    return Vote(number, own.name, own.vote is not None and own.vote.is_new)


def _is_against(voter: State, vote: Vote) -> bool:
    return voter.vote is not None and voter.number >= vote.number and voter.vote[:2] != vote[:2]


def grant_vote(own: State, number: int, candidate: str) -> Vote | None:
    """None if this member refuses. It gives one vote for each number."""
    if own.vote is None or not can_vote(own) or _is_against(own, Vote(number, candidate)):
        return None
    return Vote(number, candidate, own.vote.is_new)


def has_won(own: State, number: int, voter: Position) -> bool:
    """Both positions were read after the votes for ``number``, when neither member could confirm another commit."""
    return is_candidate(own) and own.number == number and own.position >= voter


def is_winner(state: State) -> bool:
    """Whether it runs as the primary that it was elected as."""
    return state.role == PRIMARY and state.vote is not None and state.vote[:2] == (state.position.timeline, state.name)


def follow(own: State, primary: State) -> Vote | None:
    """The vote with which this member may be copied from that one, or rewound to it. None if it must not."""
    if own.vote is None or own.role == PRIMARY or not is_winner(primary) or primary.number < own.number:
        return None
    return Vote(primary.number, primary.name, own.vote.is_new)


def is_on_history(position: Position, primary: State) -> bool:
    """Only then may a standby stream. Otherwise it would confirm commits with the position of other WAL."""
    if position.timeline == primary.position.timeline:
        return position.lsn <= primary.position.lsn
    is_ancestor = any(fork.timeline == position.timeline for fork in primary.forks)
    return is_ancestor and all(position.lsn <= fork.lsn for fork in primary.forks if fork.timeline >= position.timeline)


def must_step_down(own: State, others: Sequence[State]) -> bool:
    """Commits are safe without this. But a member with a higher vote never follows this primary again."""
    if own.role != PRIMARY or may_create(own):
        return False
    return not is_winner(own) or any(each.number > own.number for each in others)


def choose_lone_number(*known: int) -> int:
    """``known``: the member's own numbers, and the highest that was used for going on alone. A member that has done
    that earlier and returns must be behind, and only the control plane remembers it."""
    return max(known) + UNKNOWN_NUMBERS


def make_lone_vote(own: State, used: int) -> Vote:
    """With which a member is promoted without a second one. Commits that it lacks are lost."""
    return Vote(choose_lone_number(own.number, own.position.timeline, used), own.name, is_alone=True)


def may_promote_alone(own: State) -> bool:
    return is_candidate(own) and own.vote is not None and own.vote.is_alone
