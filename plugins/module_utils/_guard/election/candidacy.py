# Private to this collection.
"""Decide when this member takes Patroni's leader key, and hold an election while it has the key.

A wrong decision here costs seconds, never data.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Sequence

from ..patroni import patroni_api
from ..places import FAILOVER_SECONDS, get_name, list_siblings
from . import election
from .election import PROMOTING, STANDBYS, State, Vote
from .keys import Etcd, Keys
from .member import Member
from .peers import Peers, ask_for_votes

_CALM_SECONDS, _READ_SECONDS = 4.0, 0.4  # between two readings of the keys: while all is well, and while it waits
_VACANT_SECONDS = 6.0  # in which Patroni can choose by itself, as it does in a switchover
_LEADERLESS_SECONDS = 10.0  # in which a holder of the key must become the primary, or come back as that
_COURTESY_SECONDS = 1.5  # in which the standby with more WAL can take the key first
_HOOK_SECONDS = 2.0  # in which Patroni can ask for the election. It does not while its server answers no queries
_logger = logging.getLogger(__name__)


def choose_delay(own: State, others: Sequence[State], holder: str) -> float | None:
    """Return for how many seconds the present situation must last before this member takes the leader key.

    ``others`` are the states of the guards that answer, and ``holder`` is the member with the key, or "". Only a
    standby that has a vote and lacks the key gets a delay. That is 0 if it may go on alone, or if it and a voter have
    both lost the holder. It is 6 if there is a voter, but no holder and no primary, and 10 if there is a holder, but
    neither this member nor a voter has a primary. Against a holder, a voter with more WAL gets 1.5 seconds to be first.
    In all other cases the result is None.
    """
    if own.role not in STANDBYS or own.vote is None or holder == own.name:
        return None
    if election.may_promote_alone(own):
        return 0.0
    voters = [each for each in others if election.can_vote(each)]
    # A primary whose disk hangs cannot stop. It still calls itself the primary after this member has voted for another.
    has_primary = any(election.follow(own, each) and each.name not in own.unreachable for each in others)
    if holder not in list_siblings(own.name):
        return _VACANT_SECONDS if voters and not has_primary else None
    agreeing = [each for each in voters if holder in each.unreachable]
    if holder in own.unreachable and agreeing:
        return _choose_courtesy(own, agreeing)
    # The holder answers, but it may never win: its server has crashed, its volume is full, or it hears nobody.
    agreeing = [each for each in voters if not each.has_primary]
    if any(each.role == PROMOTING and each.is_replaying for each in others):
        # That winner would lose its replay. Only two members that have nothing to replay can be faster.
        agreeing = [each for each in agreeing if not (each.is_replaying or own.is_replaying)]
    if agreeing and not (has_primary or own.has_primary):
        return _LEADERLESS_SECONDS + _choose_courtesy(own, [each for each in agreeing if each.name != holder])
    return None


def _choose_courtesy(own: State, voters: Sequence[State]) -> float:
    """Return for how many seconds this member lets others take the key first: 1.5 if a voter has more WAL, else 0."""
    return _COURTESY_SECONDS if any(each.position.lsn > own.position.lsn for each in voters) else 0.0


class Candidacy:
    """Take the leader key for this member when the primary is lost, and try to get the member elected.

    Only one thread may use an instance. Its methods raise OSError, ServerError and WalError. ``is_asked`` returns
    whether Patroni has the key, and waits in its hook ``pre_promote`` for the promotion.
    """

    def __init__(self, member: Member, peers: Peers, etcd: Etcd, is_asked: Callable[[], bool]) -> None:
        self._member, self._peers, self._etcd = member, peers, etcd
        self._is_asked = is_asked
        self._keys = Keys(get_name(), 0, {}, {})
        self._vote: Vote | None = None
        self._read = float("-inf")
        self._content = time.monotonic()  # when there was last no reason to act

    def seek_election(self) -> None:
        """Take the leader key if the primary has been missing for long enough, and hold an election with that key.

        A standby that has the key holds the election when Patroni asks for the promotion, or else after two seconds.
        Call this several times in a second: most calls do nothing, and do not even read the keys from the coordinator.
        """
        is_asked = self._is_asked()
        own = self._member.describe()
        delay = 0.0 if is_asked else self._choose_delay()
        if delay is None or own.vote != self._vote:  # after a new vote, an election needs its time
            self._content = time.monotonic()
        self._vote = own.vote
        pause = _CALM_SECONDS if delay is None else min(delay, _READ_SECONDS)
        if time.monotonic() - self._read < pause:
            return
        self._read_keys()
        if self._keys.holder == own.name:
            if is_asked or (self._is_due() and patroni_api.is_alive()):
                self._try_election()
        # Patroni can take long to answer, so the reason is checked again after that.
        elif self._is_due() and patroni_api.is_alive() and self._is_due():
            self._take_key()

    def _read_keys(self) -> None:
        """Read Patroni's keys from the coordinator, and begin the delay again if the leader key has a new holder.

        The keys are kept in this instance. The member also adopts the failover time from Patroni's dynamic
        configuration.
        """
        holder = self._keys.holder
        self._read = time.monotonic()
        self._keys = self._etcd.read()
        self._set_failover_seconds(self._keys.settings.get(FAILOVER_SECONDS))
        if self._keys.holder != holder:
            self._content = time.monotonic()

    def _is_due(self) -> bool:
        """Check that the reason to take the key or to stand has lasted long enough, and Patroni is not paused."""
        delay = self._choose_delay()
        if delay is None or self._keys.is_paused or self._member.describe().vote != self._vote:
            return False
        return time.monotonic() - self._content >= delay

    def _take_key(self) -> None:
        """Take the leader key unless it has changed since it was read, and then hold an election."""
        if not self._etcd.give_leader_key(get_name(), self._keys):
            return
        _logger.warning("took the leader key from %s", self._keys.holder or "nobody")
        # If it passes the key back in this election, the next reading must count that as a new holder.
        self._keys, self._content = self._keys._replace(holder=get_name()), time.monotonic()
        # The votes are collected while Patroni learns of the key. Until it has, it would demote a primary.
        self._try_election(hook_deadline=time.monotonic() + _HOOK_SECONDS)

    def _set_failover_seconds(self, seconds: object) -> None:
        """Set the member's ``failover_seconds`` to this setting of Patroni, if it is a positive integer.

        That is the time without a response after which the member gives up its primary.
        """
        if isinstance(seconds, int) and 0 < seconds != self._member.failover_seconds:
            _logger.info("replacing a primary after %d s without a response", seconds)
            self._member.failover_seconds = seconds

    def _choose_delay(self) -> float | None:
        """Return after how many seconds this member takes the key or stands with it, or None if it does neither.

        A standby that has the leader key gets two seconds, in which Patroni can ask for the election. A member without
        the key gets the result of ``choose_delay``, which as a rule is None while a primary works.
        """
        own = self._member.describe()
        if self._keys.holder == own.name:
            return _HOOK_SECONDS if own.role in STANDBYS else None
        return choose_delay(own, self._peers.list_recent(), self._keys.holder)

    def _try_election(self, hook_deadline: float = 0) -> None:
        """Hold one round of the election, and promote this member or pass the key to a voter with more WAL.

        A member that may go on alone is promoted without a voter. Any other member does not stand unless a member that
        can vote has answered lately. If nobody grants a vote, the member keeps the key and its vote for itself.

        Only the holder of the leader key does this, or two candidates would outbid each other. ``hook_deadline`` is the
        time on the monotonic clock until which the promotion waits for Patroni's hook.
        """
        if election.may_promote_alone(self._member.describe()):
            self._await_hook(hook_deadline)
            self._member.promote_if_alone()
        voters = {each.name: each for each in self._peers.list_recent() if election.can_vote(each)}
        # Without a voter, its own vote would only keep it from confirming the commits of a primary that still runs.
        candidate = self._member.stand() if voters else None
        if candidate is None:
            return
        ahead = []
        for name, position in ask_for_votes([*voters], candidate.number):
            self._await_hook(hook_deadline)
            if self._member.promote_if_elected(candidate, position):
                return
            if position > candidate.position:
                is_hearing = len(voters[name].unreachable) < election.MEMBERS - 1
                ahead.append((is_hearing, position, name))
        if ahead:
            self._pass_key(max(ahead)[-1])

    def _await_hook(self, deadline: float) -> None:
        """Wait until Patroni calls its hook ``pre_promote``, at most until this time of the monotonic clock."""
        while not self._is_asked() and time.monotonic() < deadline:
            time.sleep(0.01)

    def _pass_key(self, member: str) -> None:
        """Give the leader key to another member, if this member still has it.

        Patroni then cancels the promotion. If the hook failed instead, Patroni would not stand again for a long time.
        """
        keys = self._etcd.read()
        if keys.holder == get_name() and self._etcd.give_leader_key(member, keys):
            _logger.info("passed the leader key to %s, which has more WAL", member)
