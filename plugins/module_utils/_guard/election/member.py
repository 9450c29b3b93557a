# Private to this collection.
"""Carry out the rules of the election for this member.

This is the only code that changes the member's vote, or gives it passwords for the primary.
"""

from __future__ import annotations

import json
import logging
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import NamedTuple

from .. import files, server, wal_files
from ..backup.archive import SEGMENT_BYTES, get_number
from ..patroni import patroni_api
from ..places import (
    COPY_PASSWORD,
    DATA,
    DEFAULT_FAILOVER_SECONDS,
    LEAVING,
    NEXT_TIMELINE,
    STREAM_PASSWORD,
    TEMPORARY,
    find_startup_segment,
    get_name,
    read_run,
)
from ..server import Server
from ..session import ServerError
from . import election, health
from .election import PRIMARY, PROMOTING, STANDBY, STANDBYS, STARTING, Position, Progress, State, Vote
from .peers import Peers

# The election that this member has won, until its promotion has ended. Like a promotion, it outlives the guard.
_WON = TEMPORARY / "won"
_TURN_SECONDS = 5.0  # for which a decision waits for the lock that another decision holds
_LOOK_SECONDS = 0.5  # between two checks whether a standby may stream
_CHORE_SECONDS = 2.0  # between two checks of a primary's roles, slots and oldest WAL
# The times without streaming or replaying after which a standby is helped. The first applies if waiting cannot help.
_BRIEF_SECONDS, _RESTART_SECONDS, _STUCK_SECONDS = 2.0, 12.0, 30.0
_logger = logging.getLogger(__name__)


class Candidate(NamedTuple):
    """Describe a member that has voted for itself. Its position is only true for this run of its server."""

    number: int
    position: Position
    run: str


class Member:
    """Vote, follow a primary and get promoted for this member, as the rules of the election allow.

    Several threads may use an instance. The member gives up a primary after ``failover_seconds`` without a response. A
    method that makes a decision raises OSError, WalError and ServerError, the last also if another decision holds it up
    for five seconds.
    """

    def __init__(self, peers: Peers) -> None:
        self.failover_seconds: float = DEFAULT_FAILOVER_SECONDS
        self.server = Server()
        self._peers = peers
        self._lock = threading.Lock()
        self._vote = files.read_vote()
        self._won = _read_won()
        self._oldest_lsn = 0
        self._advanced = time.monotonic()  # when this standby last streamed, replayed, started, or had no primary
        self._blocked = 0.0  # the seconds since then, as of the last observation
        self._replayed = float("-inf")  # when its replay last advanced
        self._was_restarted = False
        self._is_rewind_put_off = False
        self._next_look = self._next_chore = 0.0

    def describe(self) -> State:
        """Return the state of this member as its guard reports it, from the last observation of the server.

        This waits neither for PostgreSQL nor for the disk.
        """
        seen = self.server.seen
        unreachable = {*self._peers.list_unreachable(self.failover_seconds)}
        primary = self._vote.member if self._vote else ""
        has_primary = False
        if primary and primary != get_name():
            said = next((each for each in self._peers.list_recent() if each.name == primary), None)
            contact = health.Contact(said, self._peers.count_unheard(primary), seen.quiet, seen.idle, self._blocked)
            has_primary = health.has_primary(contact, self.failover_seconds)
            unreachable.discard(primary)
            if health.is_given_up(contact, self.failover_seconds):
                unreachable.add(primary)
        return State(
            name=get_name(),
            vote=self._vote,
            role=self._get_role(),
            position=seen.position,
            forks=seen.forks,
            unreachable=tuple(sorted(unreachable)),
            is_serving=seen.is_serving,
            is_replaying=time.monotonic() - self._replayed < _BRIEF_SECONDS,
            has_primary=has_primary,
            progress=self.server.measure_progress() if seen.role == PRIMARY else Progress(),
            oldest_lsn=self._oldest_lsn,
            is_leaving=LEAVING.exists(),
        )

    def _get_role(self) -> str:
        """Return the observed role of the server, or ``promoting`` between a won election and the promotion."""
        return PROMOTING if self._won and self.server.seen.role != PRIMARY else self.server.seen.role

    @contextmanager
    def _decide(self) -> Iterator[State]:
        """Take the lock for one decision, observe the server again, and yield the member's state for that decision.

        The state only has the five fields that the rules of the election read. Raises ServerError if the lock is not
        free within five seconds.
        """
        if not self._lock.acquire(timeout=_TURN_SECONDS):
            raise ServerError("the volume or PostgreSQL does not answer")
        try:
            self._observe()
            yield State(get_name(), self._vote, self._get_role(), self.server.seen.position, self.server.seen.forks)
        finally:
            self._lock.release()

    def _observe(self) -> None:
        """Observe the server, note its progress, and forget a won election after the promotion or a restart."""
        earlier = self.server.seen
        seen = self.server.observe()
        if seen.replay != earlier.replay:
            self._replayed = time.monotonic()
        if seen.quiet is not None or (seen.run, seen.replay) != (earlier.run, earlier.replay):
            self._advanced = time.monotonic()
        if self._won and (seen.role == PRIMARY or read_run()[0] != self._won.run):
            _WON.unlink(missing_ok=True)
            self._won = None

    def _cast(self, vote: Vote) -> None:
        """Save this vote on the volume, and first delete the passwords if it is for another member or timeline.

        The WAL receiver is not ended here. It ends before the next position is read.
        """
        if self._vote is None or vote[:2] != self._vote[:2]:
            files.take_passwords()
            self._advanced = time.monotonic()
            self._blocked = self._next_look = 0.0
            self._was_restarted = False
            _logger.info("voting for %s as timeline %d", vote.member or "nobody", vote.number)
        if vote != self._vote:
            files.write_vote(vote)
            self._vote = vote

    def _read_final_position(self) -> Position | None:
        """Stop this standby from streaming, and return where its WAL ends, or None if that is not certain yet."""
        return self.server.read_end_of_wal() if _stop_streaming() else None

    def is_blocked(self) -> bool:
        """Check whether this standby has neither streamed nor replayed for over two seconds, despite a primary.

        The answer is as of the last call of ``adjust``.
        """
        return self._blocked > _BRIEF_SECONDS

    def adjust(self, *, may_help: bool = False) -> None:
        """Observe the server, and take the next step that the states of the members call for.

        The step is to finish a promotion, to cast a first vote, to lead as the primary, or to follow the elected
        primary. This is called several times in a second. ``may_help`` says that the caller has just seen that Patroni
        is not paused, so a blocked standby may be restarted or copied again.
        """
        with self._decide() as own:
            known, recent = self._peers.list_known(), self._peers.list_recent()
            primary = max(filter(election.is_winner, recent), key=lambda each: each.number, default=None)
            vote = primary and election.follow(own, primary)
            if not vote:
                self._advanced = time.monotonic()
            self._blocked = time.monotonic() - self._advanced
            self._is_rewind_put_off &= health.is_missed(own, recent)
            if self._won:  # it must neither vote nor follow, or its promotion could take another timeline
                self._finish_promotion(self._won, known)
            elif own.vote is None:
                if first := election.make_first_vote(own, known):
                    self._cast(first)
            elif own.role == PRIMARY:
                self._lead(own, own.vote, known)
            elif primary and vote:
                self._follow(own, primary, vote, may_help=may_help)

    def _lead(self, own: State, vote: Vote, others: list[State]) -> None:
        """Take the next step of a primary: step down, finish a new database, update its vote, or do repairs.

        The primary stops if it was not elected, or if one of ``others`` has a higher vote. A new database gets its
        passwords for replication, and then the primary's vote. After a member has gone on alone, the primary begins a
        new WAL segment. ``vote``, the present one, loses ``is_alone`` when another member follows. Otherwise, every two
        seconds, this notes the oldest WAL, and repairs partial segments, lost slots and the login of postgres.
        """
        if election.must_step_down(own, others):
            _logger.warning("stopping the primary of timeline %d: there is a newer vote", own.position.timeline)
            self.server.stop_as_standby()
        elif vote.is_new:
            first = election.make_creators_vote(own, others) if vote.number == 0 else vote._replace(is_new=False)
            # Until Patroni leads, it may still restart the server or give the data up.
            if first and patroni_api.is_leader() and self.server.prepare_database():
                self._cast(first)
        elif health.must_switch_segment(own):
            self.server.switch_segment()
        elif vote.is_alone and any(each.number == vote.number for each in others):
            self._cast(vote._replace(is_alone=False))  # it is no longer the only one that knows the last vote
        elif time.monotonic() >= self._next_chore:
            self._next_chore = time.monotonic() + _CHORE_SECONDS
            self._oldest_lsn = wal_files.find_oldest_lsn(wal_files.list_segments(), own.position, own.forks)
            wal_files.restore_partial_segments(own.forks)
            self.server.repair_primary()

    def _follow(self, own: State, primary: State, vote: Vote, *, may_help: bool) -> None:
        """Vote for the elected primary, and give PostgreSQL the passwords to copy and to stream when that is safe.

        ``vote`` is the vote for ``primary``, which is saved. Streaming is safe if this member's WAL is a part of the
        primary's history. The password for copies is deleted while the primary is no source, or while a rewind is put
        off. On a standby that does not stream, sessions that hold up the replay are ended. With ``may_help``, a standby
        that is blocked is also restarted or copied again.
        """
        self._cast(vote)
        if self._is_rewind_put_off or not health.is_source(primary):
            COPY_PASSWORD.unlink(missing_ok=True)  # this member could not vote during a rewind
            return
        files.allow_copies(primary.name)
        if own.role not in (*STANDBYS, STARTING) or (time.monotonic() < self._next_look and not may_help):
            return
        self._next_look = time.monotonic() + _LOOK_SECONDS
        is_allowed_now = not STREAM_PASSWORD.exists() and self._may_stream(own, primary)
        if is_allowed_now and wal_files.watch_for_timeline(vote.number + 1):
            self._cast(vote._replace(is_new=False))
            files.allow_streaming(primary.name)
            server.connect_at_once()
            _logger.info("allowing to stream from %s", primary.name)
            return
        if self.server.seen.quiet is None:
            self.server.end_readers()
        if may_help and self.is_blocked():
            self._help_to_stream(own, primary)

    def _may_stream(self, own: State, primary: State) -> bool:
        """Check whether this member's WAL is a part of the primary's history, so that the member may stream.

        The check ends the member's WAL receiver, and the result is False while its final position is not certain. A
        standby that has heard of a timeline outside of that history is restarted, and gets False too. So is one that
        waits in the next segment for the rest of a record at which the primary's history leaves its timeline.
        """
        if own.role == STARTING:
            return _stop_streaming() and self._may_stream_while_starting(primary)
        position = self._read_final_position()
        if position is None or not election.is_on_history(position, primary):
            return False
        history = {primary.position.timeline, *(fork.timeline for fork in primary.forks)}
        if wal_files.find_highest_timeline() not in history:
            self._restart("it has heard of a timeline that is not in the history of the primary")
            return False
        if position in primary.forks and wal_files.has_torn_record(position):
            # It would stream from the next segment on, and confirm the commits before that without having them.
            _logger.warning(
                "restarting this standby: it waits for the rest of a WAL record that the primary has dropped"
            )
            self.server.stop_without_torn_record(position)
            return False
        return True

    def _may_stream_while_starting(self, primary: State) -> bool:
        """Check whether a server that is no standby yet may stream, as it must after a copy or a rewind.

        PostgreSQL then needs WAL up to its minimum recovery point before its data is whole.
        """
        needed = wal_files.read_control().minimum
        if needed.timeline == primary.position.timeline:
            return True
        if needed in primary.forks and wal_files.has_torn_record(needed):
            return False  # it needs no more WAL to become a standby, and is then restarted without that record
        return self._waits_for_wal(needed) and election.is_on_history(needed, primary)

    @staticmethod
    def _waits_for_wal(needed: Position) -> bool:
        """Check whether a starting server may still need WAL from a primary to reach the position ``needed``.

        That is so if ``pg_wal`` has no whole WAL record at or after that position. The timeline 0 means that nothing is
        needed.
        """
        return bool(needed.timeline) and not wal_files.has_record_after(needed)

    def _help_to_stream(self, own: State, primary: State) -> None:
        """Restart a member that neither streams nor replays, or ask for new data, where Patroni does not do so.

        A new copy is requested if the WAL that the member needs is gone. Most cases only apply after the member has
        been blocked for 12 or 30 seconds, so a call may do nothing.
        """
        may_stream = STREAM_PASSWORD.exists()
        if self._blocked > _RESTART_SECONDS and may_stream and self._is_too_far_behind(own, primary):
            self._request_copy("the primary no longer has the WAL that it needs")
        elif own.role == STARTING and not may_stream:
            if self._blocked > _STUCK_SECONDS and self._waits_for_wal(wal_files.read_control().minimum):
                self._request_copy("it waits for WAL of a former primary, which nobody has")
        elif own.role != STANDBY and not (may_stream and server.is_set_to_follow(primary.name)):
            self._restart("Patroni neither redirects nor rewinds a server that answers no queries")
        elif self._blocked > _RESTART_SECONDS and may_stream and own.role != STARTING and not self._was_restarted:
            self._was_restarted = True
            self._restart("it does not stream")
        elif self._blocked > _STUCK_SECONDS and not may_stream and server.is_set_to_follow(primary.name):
            self._restart("Patroni only checks whether it needs a rewind when the primary changes, or at a start")

    def _is_too_far_behind(self, own: State, primary: State) -> bool:
        """Check whether the primary no longer has the WAL that this member needs, and it may be copied again now.

        The result is False if the end of this member's WAL is unknown, or if the other replica must be copied first.
        """
        position = None
        if own.role != STARTING:
            position = self.server.read_end_of_wal()
        elif (segment := find_startup_segment()) and not wal_files.has_segment_and_next(segment):
            position = Position(0, SEGMENT_BYTES * get_number(segment))
        if position is None:
            return False
        return health.may_copy_again(own._replace(position=position), primary, self._peers.list_recent())

    def _restart(self, reason: str) -> None:
        """Log the reason and stop this standby's server, which Patroni then starts again."""
        _logger.warning("restarting this standby: %s", reason)
        self.server.stop_as_standby()

    def _request_copy(self, reason: str) -> None:
        """Log the reason, and ask Patroni to replace this member's data by a new copy of the primary."""
        _logger.warning("asking for a new copy: %s", reason)
        self._advanced = time.monotonic()
        patroni_api.reinitialize()

    def put_rewind_off(self) -> bool:
        """Forbid a rewind if the server is stopped and an election needs its vote, and return whether that is so.

        After True, Patroni can be restarted safely. If a rewind is interrupted while the primary answers, Patroni gives
        the data up.
        """
        with self._decide() as own, files.lock_starts():
            if not DATA.exists() or read_run()[0] or not health.is_missed(own, self._peers.list_recent()):
                return False
            COPY_PASSWORD.unlink(missing_ok=True)
            self._is_rewind_put_off = True
            return True

    def vote(self, number: int, candidate: str) -> Position | None:
        """Vote for a candidate for the timeline ``number``, stop streaming, and return where this member's WAL ends.

        Returns None if the member refuses, or does not know its final position yet. An empty member of a new database
        returns the position zero.
        """
        with self._decide() as own:
            vote = election.grant_vote(own, number, candidate)
            # If it already follows this candidate, the request is an old one, and would only end the stream.
            if vote is None or (vote == own.vote and COPY_PASSWORD.exists()):
                return None
            self._cast(vote)
            return self._read_final_position() if own.role in STANDBYS else Position()

    def stand(self) -> Candidate | None:
        """Cast this member's vote for itself, stop streaming, and return it as a candidate with its final position.

        Returns None, and changes nothing, if the member is no standby or has no vote yet. Also returns None, but with
        the vote cast, if its final position is not certain yet, or if it is restarted because it has heard of a
        timeline that it has not reached.
        """
        with self._decide() as own:
            if own.role not in STANDBYS or own.vote is None:
                return None
            self._cast(election.make_own_vote(_add_timeline(own), self._peers.list_known()))
            return self._make_candidate()

    def _make_candidate(self) -> Candidate | None:
        """Stop streaming, and return this member as a candidate with its final position, or None if it is not ready.

        The result is None while that position is not certain. A standby that has heard of a timeline that it has not
        reached is restarted, and gets None too.
        """
        position = self._read_final_position()
        if position is None or self._vote is None:
            return None
        if wal_files.find_highest_timeline() > position.timeline:
            self._restart("it has heard of a timeline that it has not reached, and cannot be promoted with that")
            return None
        return Candidate(self._vote.number, position, self.server.seen.run)

    def promote_if_elected(self, candidate: Candidate, voter: Position) -> bool:
        """Begin the promotion if the candidate has at least the WAL of its voter, and return whether it has won.

        ``candidate`` is the result of ``stand``. It only counts if neither the member's vote nor the run of its server
        has changed since. ``voter`` is the final position of the member that has voted for it.
        """
        with self._decide() as own:
            final = own._replace(position=candidate.position)
            is_elected = candidate.run == self.server.seen.run and election.has_won(final, candidate.number, voter)
            if is_elected:
                self._promote(candidate)
            return is_elected

    def promote_if_alone(self) -> None:
        """Begin the promotion of this member without a voter, if a person has allowed it to go on alone."""
        with self._decide() as own:
            if election.may_promote_alone(_add_timeline(own)) and (candidate := self._make_candidate()):
                self._promote(candidate)

    def go_on_alone(self, number: int, used: int) -> bool:
        """Cast the vote with which this member is promoted without the other two, and return whether it was cast.

        ``number`` is the timeline of the vote that a person has seen. Returns False if that is no longer the present
        vote, or if the server is neither a primary nor a standby. ``used`` is the highest timeline with which any
        member has gone on alone. The new vote is at least 100 above that. The promotion does not begin here.
        """
        with self._decide() as own:
            if own.number != number or own.role not in (PRIMARY, *STANDBYS):
                return False
            _logger.warning("going on without the other members, as a person has accepted")
            self._cast(election.make_lone_vote(_add_timeline(own), used))
            return True

    def _promote(self, winner: Candidate) -> None:
        """Note the won election in a file that outlives the guard, and ask PostgreSQL to promote."""
        _logger.info("elected for timeline %d", winner.number)
        files.write_file(_WON, json.dumps(winner))
        self._won = winner
        self._next_chore = 0.0
        server.promote(winner.run, winner.number)

    def _finish_promotion(self, winner: Candidate, others: Sequence[State]) -> None:
        """Ask PostgreSQL again to promote, or restart the standby if one of ``others`` has voted for a later timeline.

        Sessions that hold up the replay are ended. This does not wait for the promotion, and does nothing while the
        server is stopping.
        """
        if self.server.seen.role not in STANDBYS:
            return  # it is stopping
        if any(each.number > winner.number for each in others):
            self._restart("another election has begun before its promotion has ended")
        else:
            server.promote(winner.run, winner.number)  # the guard may have been killed before it has asked
            self.server.end_readers()


def _stop_streaming() -> bool:
    """Delete the password for streaming, end the WAL receiver, and return whether it has ended within a second.

    After False, the standby can still confirm commits, because time never makes a position final.
    """
    STREAM_PASSWORD.unlink(missing_ok=True)  # first, so that a receiver that starts later finds none
    if not server.end_receivers():
        return False
    NEXT_TIMELINE.unlink(missing_ok=True)  # or end_stream.py would be run many times during a promotion
    return True


def _read_won() -> Candidate | None:
    """Return the election that this member won before its guard restarted, or None if no promotion is open."""
    if not _WON.exists():
        return None
    number, position, run = json.loads(_WON.read_text())
    return Candidate(number, Position(*position), run)


def _add_timeline(own: State) -> State:
    """Return a standby's state with the timeline of its position set to the highest that has a history file.

    A standby must never try to win that timeline. The state of a member that is no standby is returned unchanged.
    """
    if own.role not in STANDBYS:
        return own
    return own._replace(position=Position(wal_files.find_highest_timeline(), own.position.lsn))
