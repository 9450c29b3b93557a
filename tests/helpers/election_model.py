"""Search all states of three members that obey the rules of the election for a state that loses a commit.

Every decision is made by the functions that the guard uses. The model adds what these functions act on:

- A log is a sequence of WAL records. Each WAL record is a commit, also the one with which a timeline begins.
- Any member can stand for election, stream, be rewound or be copied at any time, as far as its passwords allow. So
  nothing depends on Patroni, or on the keys in the coordinator.
- Any request for a vote can arrive at any time. Answers, and all that a primary has ever said of itself, can arrive
  late, twice or never.
- A primary can crash, and comes back as a standby. A member can lose its disk.
"""

import sys
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from typing import NamedTuple

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election import election
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import (
    EMPTY,
    PRIMARY,
    STANDBY,
    Position,
    State,
    Vote,
)

NAMES = ("m-0", "m-1", "m-2")
Log = tuple[tuple[int, str], ...]  # the timeline and the writer of each WAL record


class Member(NamedTuple):
    """Describe one member in the model: its vote, its role, its WAL and its passwords."""

    name: str
    vote: Vote | None = None
    role: str = EMPTY
    log: Log = ()
    may_stream: str = ""  # the member for which it has the password to stream
    may_copy: str = ""  # the member for which it has the password to rewind or to copy the data
    answers: frozenset[tuple[int, Position]] = frozenset()  # number and voter's position of each vote that it was given
    heard: frozenset[State] = frozenset()  # what the others have said to it while it has no vote


class World(NamedTuple):
    """Describe one state of the whole model: the three members, and what has happened so far."""

    members: tuple[Member, ...]
    primaries: frozenset[Member]  # each primary that there has ever been, as it was when it began
    acknowledged: Log
    writes: int  # how many more commits can be written
    disks: int  # how many more disks can be lost

    def change(self, member: Member) -> World:
        """Return a world in which this member replaces the member of the same name."""
        return self._replace(members=tuple(member if each.name == member.name else each for each in self.members))

    def get(self, name: str) -> Member:
        """Return the member with this name."""
        return self.members[NAMES.index(name)]

    def list_others(self, member: Member) -> list[Member]:
        """Return the two members besides this one."""
        return [each for each in self.members if each.name != member.name]


class Result(NamedTuple):
    """Hold the result of a search of the model."""

    states: int  # how many states were reached
    steps: list[str]  # the shortest way to a lost commit, or empty if there is none


Steps = Iterator[tuple[str, World]]


@cache
def describe(member: Member) -> State:
    """Return the state that the guard of this member would report.

    The length of the member's log takes the place of the LSN.
    """
    position = Position(member.log[-1][0], len(member.log)) if member.log else Position()
    pairs = enumerate(pairwise(member.log), 1)
    forks = tuple(Position(earlier[0], length) for length, (earlier, later) in pairs if earlier[0] != later[0])
    return State(member.name, member.vote, member.role, position, forks)


def contains(log: Log, beginning: Log) -> bool:
    """Return whether ``log`` starts with all WAL records of ``beginning``."""
    return log[: len(beginning)] == beginning


@dataclass(frozen=True)
class Model:
    """Hold the limits of a search, and say which rules are in force."""

    numbers: int  # the highest timeline
    writes: int  # how many commits can be written, besides the first of each timeline
    disks: int  # how many disks can be lost
    # These rules are no decision of the election, but something that the guard or PostgreSQL does.
    commit_needs_replica: bool = True
    vote_takes_stream_password: bool = True
    vote_takes_copy_password: bool = True
    vote_is_on_disk: bool = True

    def search(self, *, from_creation: bool) -> Result:
        """Search all reachable states breadth first, and stop at the first state that loses a commit.

        With ``from_creation``, the search begins with three empty volumes. Otherwise it begins with a primary and two
        replicas that work.
        """
        empty = World(tuple(map(Member, NAMES)), frozenset(), (), self.writes, self.disks)
        start = empty if from_creation else _make_working(empty)
        origins: dict[World, tuple[str, World] | None] = {start: None}
        waiting = deque([start])
        while waiting:
            world = waiting.popleft()
            for step, changed in self._list_steps(world):
                if changed in origins:
                    continue
                acknowledged = self._acknowledge(changed)
                following = acknowledged or changed
                if following not in origins or not acknowledged:
                    origins[following] = (step, world)
                    waiting.append(following)
                if not acknowledged:
                    return Result(len(origins), _trace(origins, following))
        return Result(len(origins), [])

    def _acknowledge(self, world: World) -> World | None:
        """Return the world with all commits acknowledged that can be, or None if a commit is lost or conflicts.

        Commits are acknowledged at once, because a later acknowledgement would be no worse.
        """
        known = world.acknowledged
        for primary in (each for each in world.members if each.role == PRIMARY):
            # A standby only reports a position, whatever WAL it has there.
            lengths = [len(each.log) for each in world.members if each.may_stream == primary.name]
            confirmed = primary.log[: max(lengths, default=0)] if self.commit_needs_replica else primary.log
            if confirmed and confirmed[-1] == primary.log[-1] and not contains(known, confirmed):
                if not contains(confirmed, known):
                    return None
                known = confirmed
        if not known:
            return world
        successors = [each for each in world.primaries if each.log[-1][0] > known[-1][0]]
        is_kept = any(contains(each.log, known) for each in world.members)
        if is_kept and all(contains(each.log, known) for each in successors):
            return world._replace(acknowledged=known)
        return None

    def _list_steps(self, world: World) -> Steps:
        for member in world.members:
            if member.vote is None:
                yield from _join(world, member)
                continue
            yield from _create(world, member)
            yield from self._stand(world, member)
            yield from self._vote(world, member)
            yield from _win(world, member)
            yield from self._follow(world, member)
            yield from _replicate(world, member)
            yield from self._fail(world, member)

    def _cast(self, member: Member, vote: Vote) -> Member:
        may_stream = "" if self.vote_takes_stream_password else member.may_stream
        may_copy = "" if self.vote_takes_copy_password else member.may_copy
        return member._replace(vote=vote, may_stream=may_stream, may_copy=may_copy)

    def _stand(self, world: World, member: Member) -> Steps:
        others = [describe(each) for each in world.list_others(member)]
        for known in ([], *([each] for each in others)) if member.role == STANDBY else ():
            vote = election.make_own_vote(describe(member), known)
            if vote != member.vote and vote.number <= self.numbers:
                candidate = self._cast(member, vote)._replace(answers=frozenset())
                yield f"{member.name} stands for {vote.number}", world.change(candidate)

    def _vote(self, world: World, member: Member) -> Steps:
        for candidate in world.list_others(member):
            # A late request has a lower number. If its sender has lost its disk since, it can have any number.
            highest = describe(candidate).number if world.disks == self.disks else self.numbers
            for number in range(2, highest + 1):
                if not (vote := election.grant_vote(describe(member), number, candidate.name)):
                    continue
                changed = world.change(self._cast(member, vote))
                if election.is_candidate(describe(candidate)) and describe(candidate).number == number:
                    answers = candidate.answers | {(number, describe(member).position)}
                    changed = changed.change(candidate._replace(answers=answers))
                yield f"{member.name} votes for {candidate.name} as {number}", changed

    def _follow(self, world: World, member: Member) -> Steps:
        for other in (each for each in (*world.primaries, *world.members) if each.name != member.name):
            if not (vote := election.follow(describe(member), describe(other))):
                continue
            follower = member if vote == member.vote else self._cast(member, vote)
            follower = follower._replace(may_copy=other.name)
            yield f"{member.name} follows {other.name}", world.change(follower)
            # The primary may have sent its state at any time, and so with any position on its timeline.
            said = describe(other)._replace(position=describe(other).position._replace(lsn=sys.maxsize))
            if member.role == STANDBY and election.is_on_history(describe(member).position, said):
                follower = follower._replace(vote=vote._replace(is_new=False), may_stream=other.name)
                yield f"{member.name} may stream from {other.name}", world.change(follower)

    def _fail(self, world: World, member: Member) -> Steps:
        if member.role == PRIMARY:
            yield f"{member.name} crashes", world.change(member._replace(role=STANDBY))
        if member.role == STANDBY and not self.vote_is_on_disk:
            yield f"{member.name} restarts", world.change(Member(member.name, Vote(), STANDBY, member.log))
        if world.disks:
            yield f"{member.name} loses its disk", world.change(Member(member.name))._replace(disks=world.disks - 1)


def _make_working(empty: World) -> World:
    first, log = NAMES[0], ((1, NAMES[0]),)
    primary = Member(first, Vote(1, first), PRIMARY, log)
    replicas = [Member(name, primary.vote, STANDBY, log, first, first) for name in NAMES[1:]]
    return empty._replace(members=(primary, *replicas), primaries=frozenset([primary]), acknowledged=log)


def _join(world: World, member: Member) -> Steps:
    for other in world.list_others(member):
        if other.name not in {each.name for each in member.heard}:
            heard = member.heard | {State(other.name, other.vote, other.role)}
            vote = election.make_first_vote(describe(member), [*heard])
            joined = member._replace(vote=vote, heard=frozenset() if vote else heard)
            yield f"{member.name} hears {other.name}", world.change(joined)


def _create(world: World, member: Member) -> Steps:
    if member.role == EMPTY and election.may_create(describe(member)):
        created = member._replace(role=PRIMARY, log=((1, f"{member.name} with {world.disks} disks to lose"),))
        yield f"{member.name} runs initdb", world.change(created)
    others = [describe(each) for each in world.list_others(member)]
    if member.role == PRIMARY and (vote := election.make_creators_vote(describe(member), others)):
        yield f"{member.name} leads", _add_primary(world, member._replace(vote=vote))


def _win(world: World, member: Member) -> Steps:
    for number, position in member.answers:
        if member.vote and election.has_won(describe(member), number, position):
            log, vote = (*member.log, (number, member.name)), member.vote._replace(is_new=False)
            winner = member._replace(role=PRIMARY, log=log, vote=vote, answers=frozenset())
            yield f"{member.name} is promoted as {number}", _add_primary(world, winner)


def _add_primary(world: World, member: Member) -> World:
    return world.change(member)._replace(primaries=world.primaries | {member})


def _replicate(world: World, member: Member) -> Steps:
    if member.role == PRIMARY:
        if world.writes:
            written = world.change(member._replace(log=(*member.log, member.log[-1])))
            yield f"{member.name} writes", written._replace(writes=world.writes - 1)
        return
    # A password is for a name. That member may be a standby by now, or a later primary.
    if member.may_stream and contains(log := world.get(member.may_stream).log, member.log):
        yield f"{member.name} streams", world.change(member._replace(log=log[: len(member.log) + 1]))
    if member.may_copy and (source := world.get(member.may_copy)).log:
        is_rewound = source.role == PRIMARY and not contains(source.log, member.log)
        if member.role == EMPTY or is_rewound:
            copy = member._replace(role=STANDBY, log=source.log)
            yield f"{member.name} gets the data of {source.name}", world.change(copy)


def _trace(origins: dict[World, tuple[str, World] | None], world: World) -> list[str]:
    steps = list[str]()
    while origin := origins[world]:
        step, world = origin
        steps.insert(0, step)
    return steps
