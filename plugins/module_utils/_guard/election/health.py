# Private to this collection.
"""Decide whether a primary makes progress, and when a replica gives it up.

No clock or file is read here. Health is progress: a server that answers is not healthy for that reason, and a server
that answers late is not dead. A wrong decision here costs seconds, never data. All times are seconds on a monotonic
clock.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from ..backup.archive import SEGMENT_BYTES
from ..places import DEFAULT_FAILOVER_SECONDS, READ, WRITE
from . import election
from .election import EMPTY, STOPPED, UNKNOWN_NUMBERS, Progress, State

STALL_SECONDS = 10.0  # without progress, after which a primary is given up and does not count as writable
# How long commits may stay unconfirmed before the proxies get no new connection to the primary. With the time that the
# proxies need, this must stay below the 2 s after which a driver may cancel a commit.
CONFIRM_SECONDS = 0.7
# In bytes. If a replica lags more, commits and an election would wait for it after a failure of another member.
MAX_LAG = 2**24
_GUARD_SECONDS = 20.0  # after which a primary is given up if only its guard is lost, as Patroni's key expires then
_START_CHECKS = 4  # within this many checks, a Patroni that works begins to start its server
# Patroni gets more checks while a primary works, because it queries that primary before it starts its server.
_SOURCE_CHECKS = 16


class WalSample(NamedTuple):
    """Describe how far the WAL of a primary is synced and confirmed at one moment."""

    flushed: int  # the LSN that is on its own disk
    confirmed: int  # the highest LSN that a replica has on its disk. 0 if none streams
    is_writing: bool  # a process writes or syncs the WAL, or waits for one that does


class ProgressMeter:
    """Measure how the WAL of a primary reaches its disk and its replicas, during one run of the server.

    The meter writes no WAL, so an idle database stays idle.
    """

    def __init__(self, now: float) -> None:
        self._last = WalSample(0, 0, is_writing=False)
        self._flushed = now  # when its WAL last reached its disk
        self._unhindered = now  # when it last answered, and nothing waited for its disk
        self._confirmed = float("-inf")  # when the replicas last advanced
        self._is_confirming = False
        self._pending = deque[tuple[float, int]]()  # when each LSN was first seen that no replica has yet
        self._waiting = 0.0

    def add(self, now: float, sample: WalSample) -> None:
        """Record a sample of the primary's WAL that was taken at ``now``, and decide again if commits are confirmed.

        They count as confirmed unless the disk or the replicas have held them up for ``CONFIRM_SECONDS``. ``measure``
        returns the outcome.
        """
        if sample.flushed > self._last.flushed:
            self._flushed = now
            self._pending.append((now, sample.flushed))
        if not sample.is_writing:
            self._unhindered = now
        if sample.confirmed > self._last.confirmed:
            self._confirmed = now
        while self._pending and self._pending[0][1] <= sample.confirmed:
            self._pending.popleft()
        if not (sample.confirmed or self._pending):  # the next commit would wait
            self._pending.append((now, sample.flushed))
        self._waiting = now - self._pending[0][0] if self._pending else 0.0
        is_prompt = min(self._waiting, now - self._confirmed) < CONFIRM_SECONDS
        # A server remembers a request to cancel a commit that waits for its disk, and then waits for no replica.
        is_flushing = now - max(self._flushed, self._unhindered) < CONFIRM_SECONDS
        # Once the confirmations have stopped, only a replica can show that they go on. A pooler may have kept a request
        # to cancel until now.
        has_resumed = not self._pending or self.was_confirmed_lately(now)
        self._is_confirming = is_prompt and is_flushing and (self._is_confirming or has_resumed)
        self._last = sample

    def measure(self, now: float, probe_began: float | None) -> Progress:
        """Return for how long the primary has waited for its disk and its replicas, and if commits are confirmed.

        ``probe_began`` is when the guard began a write to the volume that has not returned yet, or None if there is no
        such write.
        """
        unhindered = min(self._unhindered, now if probe_began is None else probe_began)
        return Progress(now - max(self._flushed, unhindered), self._waiting, self._is_confirming)

    def was_confirmed_lately(self, now: float) -> bool:
        """Check whether a replica has confirmed new WAL within the last ``CONFIRM_SECONDS``."""
        return now - self._confirmed < CONFIRM_SECONDS


class Contact(NamedTuple):
    """Describe what a replica knows of the member that it has voted for. The numbers are seconds."""

    said: State | None  # what its guard has just said. None if it has not answered
    unheard: float  # since its guard last answered
    quiet: float | None  # since the WAL receiver last got a message. None if it does not stream
    idle: float  # since the WAL receiver last got WAL
    blocked: float  # for how long this replica has neither streamed nor replayed, although that member is the primary


def is_given_up(contact: Contact, failover_seconds: float) -> bool:
    """Decide whether a replica counts its primary as lost. A failover needs both replicas to say so.

    That is so if the replica does not stream, and the primary's guard has not answered for ``failover_seconds``. It is
    also so if that guard has not answered for 20 seconds despite a stream, or if the primary's disk or the replica has
    made no progress for 10 seconds. A longer ``failover_seconds`` replaces these two times.
    """
    patience = max(failover_seconds, STALL_SECONDS)
    if contact.said and contact.said.progress.stalled > patience and contact.idle > failover_seconds:
        return True
    if _is_streaming(contact, failover_seconds):
        # The proxies ask that guard, so they let no new client in.
        return contact.unheard > max(failover_seconds, _GUARD_SECONDS)
    return contact.unheard > failover_seconds or contact.blocked > patience


def has_primary(contact: Contact, failover_seconds: float) -> bool:
    """Decide whether the member that a replica has voted for works as the primary.

    It does not if the replica has given it up. Otherwise its guard must say that it is the elected primary, because a
    standby also sends WAL. If that guard has not answered, it is enough that the replica streams.
    """
    if is_given_up(contact, failover_seconds):
        return False
    return election.is_winner(contact.said) if contact.said else _is_streaming(contact, failover_seconds)


def _is_streaming(contact: Contact, failover_seconds: float) -> bool:
    """Check whether the replica's WAL receiver has got a message within the failover time, at least 3 s.

    Without commits, a primary sends a message every 2.5 s.
    """
    return contact.quiet is not None and contact.quiet < max(failover_seconds, DEFAULT_FAILOVER_SECONDS)


def is_writable(primary: State) -> bool:
    """Decide whether this primary completes commits.

    The primary must not be read-only, and must have waited less than ten seconds for its disk and for a replica.
    """
    return primary.is_serving and max(primary.progress.stalled, primary.progress.waiting) < STALL_SECONDS


def is_source(state: State) -> bool:
    """Decide whether a member can be the source of a copy or a rewind, neither of which ends while its disk hangs.

    The member must be the elected primary, must have waited at most ten seconds for its disk, and must have no need
    to switch its WAL segment.
    """
    return election.is_winner(state) and state.progress.stalled <= STALL_SECONDS and not must_switch_segment(state)


def must_switch_segment(primary: State) -> bool:
    """Check whether a primary still writes in the WAL segment in which a member has gone on alone.

    A replica that was away can have WAL past that point, and a password for a former primary. If that former primary
    is rewound and elected again, the replica's first connection confirms all positions up to the end of its own WAL.
    PostgreSQL only refuses that connection if the replica's WAL ends in a later segment than the old timeline. So no
    member is rewound before the primary has left the segment.
    """
    return any(
        later.timeline - fork.timeline >= UNKNOWN_NUMBERS
        and fork.lsn // SEGMENT_BYTES == primary.position.lsn // SEGMENT_BYTES
        for fork, later in pairwise((*primary.forks, primary.position))
    )


def is_missed(own: State, others: Sequence[State]) -> bool:
    """Decide whether this member's server is stopped although it has data, while another member needs its vote.

    Another member needs the vote if it has no working primary, and either can vote or has a vote and is stopped too.
    """
    voters = [each for each in others if election.can_vote(each) or (each.vote and each.role == STOPPED)]
    return own.role == STOPPED and any(not each.has_primary for each in voters)


class Patience(NamedTuple):
    """Count how long the guard waits before it restarts a Patroni that keeps its server stopped.

    The unit is a check, and the guard checks once a second.
    """

    allowed_checks: int = _START_CHECKS
    failed_checks: int = 0  # how many checks in a row have found the server kept stopped
    sources: frozenset[election.Vote | None] = frozenset()  # the primaries that could rewind it in the last check

    @property
    def is_over(self) -> bool:
        """Check whether the server has been kept stopped for more checks than are allowed."""
        return self.failed_checks > self.allowed_checks

    def count_check(self, others: Sequence[State], *, is_serving: bool, is_kept_stopped: bool) -> Patience:
        """Return a new patience that counts one more check. This patience is not changed.

        The count of failed checks grows if ``is_kept_stopped``, and is 0 otherwise. It begins again once the patience
        is over. The allowed checks are reset if the own server ``is_serving``, or if the primaries among ``others``
        have changed: to 16 if a primary could rewind this member, and otherwise to 4.
        """
        sources = frozenset(each.vote for each in others if is_source(each))
        allowed_checks = self.allowed_checks
        if is_serving or sources != self.sources:  # what was slow before no longer matters
            allowed_checks = _SOURCE_CHECKS if sources else _START_CHECKS
        earlier_checks = 0 if self.is_over else self.failed_checks
        return Patience(allowed_checks, earlier_checks + 1 if is_kept_stopped else 0, sources)

    def double(self) -> Patience:
        """Return a patience that allows twice as many checks, for the time after a restart of Patroni.

        So a Patroni or a checkpoint that is only slow gets its time in the end.
        """
        return Patience(2 * self.allowed_checks, 0, self.sources)


def list_routes(own: State, others: Sequence[State], *, is_cut_off: bool) -> list[str]:
    """Return the routes, ``read`` and ``write``, on which the proxies may send new clients to this member.

    A standby that answers queries has ``read``, and so has an elected primary that need not step down. That primary
    also has ``write`` while its commits are confirmed, unless ``is_cut_off`` says that neither a guard nor a replica
    has just been heard. Any other member has no route.

    Sessions that exist do not depend on the routes. A request to cancel is a new connection too. It must not reach a
    commit that no replica confirms, because PostgreSQL would report that commit as done.
    """
    if not election.is_winner(own) or election.must_step_down(own, others):
        return [READ] if own.role == election.STANDBY else []
    return [READ, WRITE] if own.progress.is_confirmed and not is_cut_off else [READ]


def may_copy_again(own: State, primary: State, others: Sequence[State]) -> bool:
    """Decide whether a replica should replace its data, because its primary no longer has the WAL that it needs.

    That is so if its position is before ``primary.oldest_lsn``, unless the other replica is being copied, or has less
    WAL and does not stream either. So the second copy of the commits is kept for as long as possible.

    ``own`` must have the true end of its WAL. A warm standby reports a lower position until it has read that end too,
    so the first replica to ask may have to ask again.
    """
    if own.position.lsn >= primary.oldest_lsn:
        return False
    for other in others:
        is_first = (other.position.lsn, other.name) < (own.position.lsn, own.name)
        is_copying = other.role == EMPTY and other.number == primary.number
        if is_copying or (other.role in election.STANDBYS and not other.is_serving and is_first):
            return False
    return True
