# Private to this collection.
"""Carries out the rules of the election for this member. It is the only code that changes its vote or its passwords."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from . import election, files, patroni_api, server
from .election import EMPTY, PRIMARY, STANDBY, STARTING, STOPPED, Position, State, Vote
from .peers import Peers
from .places import COPY_PASSWORD, DEFAULT_FAILOVER_SECONDS, STREAM_PASSWORD, TEMPORARY, get_name
from .server import Observation, Server, ServerError

# The number that this member has won, until it has that timeline. Like a promotion, it outlives the guard.
_WON = TEMPORARY / "won"
_REPLAY_SECONDS = 1.0  # for one attempt to read the final position
_HUNG_SECONDS = 5.0  # after which PostgreSQL counts as stopped if it does not answer
_BLOCKED_SECONDS = 10.0  # after which a primary counts as unreachable if it does not let this member stream
_RESTART_SECONDS = 12.0  # after which a standby that does not stream is restarted, once for each primary
_STUCK_SECONDS = 30.0  # after which a standby that cannot start is copied again
_logger = logging.getLogger(__name__)


class Member:
    """For several threads. ``failover_seconds``: without a response, after which it gives up a primary."""

    def __init__(self, peers: Peers) -> None:
        self.failover_seconds: float = DEFAULT_FAILOVER_SECONDS
        self._peers, self._server, self._lock = peers, Server(), threading.Lock()
        self._vote = files.read_vote()
        self._observation = self._server.observe()
        self._observed = self._streamed = self._starting = time.monotonic()
        self._next_look, self._was_restarted = 0.0, False

    def describe(self) -> State:
        """Without waiting for PostgreSQL. The vote is always the present one."""
        seen = self._observation
        role = STOPPED if time.monotonic() - self._observed > _HUNG_SECONDS else seen.role
        return State(
            get_name(), self._vote, role, seen.position, seen.forks, self._list_unreachable(seen), seen.is_serving
        )

    def _list_unreachable(self, seen: Observation) -> tuple[str, ...]:
        unreachable = {*self._peers.list_unreachable(self.failover_seconds)}
        primary = self._vote.member if self._vote else ""
        # Without commits, a primary speaks every 2.5 s.
        if seen.quiet is not None and seen.quiet < max(self.failover_seconds, DEFAULT_FAILOVER_SECONDS):
            unreachable.discard(primary)
        elif self._observed - self._streamed > max(self.failover_seconds, _BLOCKED_SECONDS):
            unreachable.add(primary)
        return tuple(sorted(unreachable))

    @contextmanager
    def _decide(self) -> Iterator[State]:
        """One decision at a time, on a new observation. Raises ServerError while a promotion is unfinished: a member
        that has won must not vote or follow before it."""
        if not self._lock.acquire(timeout=_HUNG_SECONDS):
            raise ServerError("PostgreSQL does not answer")
        try:
            self._observe()
            self._finish_promotion()
            yield self._get_state()
        finally:
            self._lock.release()

    def _get_state(self) -> State:
        """A standby has the highest timeline that it knows here, which costs less than its final position."""
        seen = self._observation
        timeline = server.find_highest_timeline() if seen.role == STANDBY else seen.position.timeline
        return State(get_name(), self._vote, seen.role, Position(timeline, seen.position.lsn), seen.forks)

    def _observe(self) -> None:
        self._observation = self._server.observe()
        self._observed = time.monotonic()
        if self._observation.role == STOPPED:
            server.remove_unused_histories()

    def _cast(self, vote: Vote) -> None:
        """The passwords go first. The receiver ends before the next position is read."""
        if self._vote is None or vote[:2] != self._vote[:2]:
            files.take_passwords()
            self._streamed = self._starting = time.monotonic()
            self._next_look, self._was_restarted = 0.0, False
            _logger.info("voting for %s as timeline %d", vote.member or "nobody", vote.number)
        if vote != self._vote:
            files.write_vote(vote)
            self._vote = vote

    def _read_final_position(self) -> Position | None:
        STREAM_PASSWORD.unlink(missing_ok=True)
        return self._server.read_final_position(_REPLAY_SECONDS)

    def adjust(self) -> None:
        """To what the others say. This is called several times in a second."""
        with self._decide() as own:
            known, recent = self._peers.list_known(), self._peers.list_recent()
            primary = max(filter(election.is_winner, recent), key=lambda each: each.number, default=None)
            if own.vote is None:
                if vote := election.make_first_vote(own, known):
                    self._cast(vote)
            elif own.role == PRIMARY:
                self._lead(own, own.vote, known)
            elif primary and (vote := election.follow(own, primary)):
                self._follow(own, primary, vote)
            self._watch_stream(may_stream=primary is not None and own.role == STANDBY and STREAM_PASSWORD.exists())

    def _watch_stream(self, *, may_stream: bool) -> None:
        if not may_stream or self._observation.quiet is not None:
            self._streamed = time.monotonic()
        elif time.monotonic() - self._streamed > _RESTART_SECONDS and not self._was_restarted:
            # While it runs, it holds on to a timeline that it has heard of, also if the primary's goes another way.
            _logger.warning("restarting this standby, because it does not stream")
            self._was_restarted = True
            server.stop_as_standby()

    def _lead(self, own: State, vote: Vote, others: list[State]) -> None:
        if election.must_step_down(own, others):
            _logger.warning("stopping the primary of timeline %d: there is a newer vote", own.position.timeline)
            server.stop_as_standby()
        elif vote.is_new:
            first = election.make_creators_vote(own, others) if vote.number == 0 else vote._replace(is_new=False)
            # Until Patroni leads, it may still restart the server or give the data up.
            if first and patroni_api.is_leader() and self._server.prepare_database():
                self._cast(first)
        elif vote.is_alone and any(each.number == vote.number for each in others):
            self._cast(vote._replace(is_alone=False))  # it is no longer the only one that knows the last vote
        elif self._observation.is_locked_out:
            self._server.allow_login()

    def _follow(self, own: State, primary: State, vote: Vote) -> None:
        self._cast(vote)
        files.allow_copies(primary.name)
        now = time.monotonic()
        if own.role != STARTING:
            self._starting = now
        if own.role in (STANDBY, STARTING) and not STREAM_PASSWORD.exists() and now >= self._next_look:
            self._next_look = now + 0.5
            if self._may_stream(own, primary):
                self._cast(vote._replace(is_new=False))
                files.allow_streaming(primary.name)
                _logger.info("allowing to stream from %s", primary.name)

    def _may_stream(self, own: State, primary: State) -> bool:
        if own.role == STANDBY:
            position = self._read_final_position()
            return position is not None and election.is_on_history(position, primary)
        # After a rewind, PostgreSQL needs WAL before it says where it is.
        needed = server.read_minimum_position()
        if needed.timeline == primary.position.timeline:
            return True
        if not needed.timeline or server.has_record_after(needed):
            return False  # it gets there by itself
        if election.is_on_history(needed, primary):
            return True
        if time.monotonic() - self._starting > _STUCK_SECONDS:
            _logger.warning("asking for a new copy: it waits for WAL of a former primary, which nobody has")
            self._starting = time.monotonic()
            patroni_api.reinitialize()
        return False

    def vote(self, number: int, candidate: str) -> Position | None:
        """Its final position. None if it refuses, or does not know that yet."""
        with self._decide() as own:
            vote = election.grant_vote(own, number, candidate)
            # If it already follows this candidate, the request is an old one, and would only end the stream.
            if vote is None or (vote == own.vote and COPY_PASSWORD.exists()):
                return None
            self._cast(vote)
            return self._read_final_position() if own.role == STANDBY else Position()

    def stand(self) -> State | None:
        """Vote for itself. Returns itself with its final position, None if it does not know that yet."""
        with self._decide() as own:
            if own.role != STANDBY or own.vote is None:
                return None
            self._cast(election.make_own_vote(own, self._peers.list_known()))
            position = self._read_final_position()
            return position and own._replace(vote=self._vote, position=position)

    def promote_if_elected(self, candidate: State, voter: Position) -> bool:
        """``candidate``: from ``stand``. Its position is still true if its vote is."""
        with self._decide() as own:
            final = own._replace(position=candidate.position)
            is_elected = election.is_candidate(own) and election.has_won(final, candidate.number, voter)
            if is_elected:
                self._promote(own.number)
            return is_elected

    def promote_if_alone(self) -> None:
        with self._decide() as own:
            if election.may_promote_alone(own) and self._read_final_position():
                self._promote(own.number)

    def go_on_alone(self, number: int, used: int) -> bool:
        """``number``: of the vote that a person has seen. Returns whether that is still the present one.
        ``used``: see ``choose_lone_number``."""
        with self._decide() as own:
            if own.number != number or own.role not in (PRIMARY, STANDBY):
                return False
            _logger.warning("going on without the other members, as a person has accepted")
            self._cast(election.make_lone_vote(own, used))
            return True

    def _promote(self, number: int) -> None:
        """Patroni would do it later, when this member may have voted for another."""
        _logger.info("elected for timeline %d", number)
        files.write_file(_WON, str(number))
        self._finish_promotion()

    def _finish_promotion(self) -> None:
        if not _WON.exists():
            return
        number = int(_WON.read_text())
        if self._observation.role == STANDBY and server.find_highest_timeline() < number:
            self._server.promote(number)
            self._observe()
        if self._observation.role != EMPTY and server.find_highest_timeline() < number:
            raise ServerError(f"the promotion to timeline {number} is not finished")
        _WON.unlink()
