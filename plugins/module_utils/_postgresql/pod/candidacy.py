# Private to this collection.
"""When this member takes the leader key, and what it does with it. A wrong decision here costs seconds, never data."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence

from . import election, patroni_api
from .election import STANDBY, State
from .keys import Etcd, Keys
from .member import Member
from .peers import Peers, ask_for_votes
from .places import FAILOVER_SECONDS, get_name, list_siblings

_READ_SECONDS = 2.0  # between two readings of the keys while all is well
_VACANT_SECONDS = 6.0  # in which Patroni can choose by itself, as it does in a switchover
_COURTESY_SECONDS = 1.5  # in which the standby with more WAL can take the key first
_REPLAY_SECONDS = 10.0  # in which a candidate must get ready if the other two could do without it
_logger = logging.getLogger(__name__)


def choose_delay(own: State, others: Sequence[State], holder: str) -> float | None:
    """The seconds for which this must stay so until this member takes the leader key. None if it does not.

    ``others``: the guards that answer. ``holder``: who has the key, or an empty string.
    """
    voters = [each for each in others if election.can_vote(each) and each.name != holder]
    if own.role != STANDBY or own.vote is None or holder == own.name:
        return None
    if election.may_promote_alone(own):
        return 0.0
    if holder in list_siblings(own.name):
        witnesses = [each for each in voters if holder in each.unreachable]
        if holder not in own.unreachable or not witnesses:
            return None
        return _COURTESY_SECONDS if witnesses[0].position.lsn > own.position.lsn else 0.0
    has_primary = any(election.is_winner(each) and each.name not in own.unreachable for each in others)
    return _VACANT_SECONDS if voters and not has_primary else None


class Candidacy:
    """Its methods raise OSError and ServerError."""

    def __init__(self, member: Member, peers: Peers, etcd: Etcd) -> None:
        self._member, self._peers, self._etcd = member, peers, etcd
        self._keys = Keys(get_name(), 0, {})
        self._read = self._content = time.monotonic()

    def watch_leader_key(self) -> None:
        """Take it from a holder that neither standby hears. This is called several times in a second."""
        if self._choose_delay() is None and time.monotonic() - self._read < _READ_SECONDS:
            self._content = time.monotonic()
            return
        self._read, earlier = time.monotonic(), self._keys
        self._keys = self._etcd.read()
        self._set_failover_seconds(self._keys.settings.get(FAILOVER_SECONDS))
        delay = self._choose_delay()
        if delay is None or self._keys.holder != earlier.holder or self._keys.settings.get("pause"):
            self._content = time.monotonic()
            return
        is_due = time.monotonic() - self._content >= delay
        if is_due and patroni_api.is_alive() and self._etcd.give_leader_key(get_name(), self._keys):
            _logger.warning("took the leader key from %s", self._keys.holder or "nobody")

    def _set_failover_seconds(self, seconds: object) -> None:
        if isinstance(seconds, int) and 0 < seconds != self._member.failover_seconds:
            _logger.info("replacing a primary after %d s without a response", seconds)
            self._member.failover_seconds = seconds

    def _choose_delay(self) -> float | None:
        return choose_delay(self._member.describe(), self._peers.list_recent(), self._keys.holder)

    def try_election(self, seconds: float) -> None:
        """One round, while Patroni waits to promote this member. ``seconds``: for how long it has waited."""
        voters = [each for each in self._peers.list_recent() if election.can_vote(each)]
        self._member.promote_if_alone()
        # Without a voter, its own vote would only keep it from confirming the commits of a primary that still runs.
        if not voters or self._member.describe().role != STANDBY:
            return
        keys = self._etcd.read()
        if keys.holder != get_name():  # Patroni may not know that yet, and two candidates would outbid each other
            return
        candidate = self._member.stand()
        if candidate is None:
            if len(voters) == 2 and seconds > _REPLAY_SECONDS:
                self._pass_key(max(voters, key=lambda each: each.position.lsn).name, keys)
            return
        ahead = []
        for voter, position in ask_for_votes([each.name for each in voters], candidate.number):
            if self._member.promote_if_elected(candidate, position):
                return
            ahead += [(position, voter)] if position > candidate.position else []
        if ahead:
            self._pass_key(max(ahead)[1], self._etcd.read())

    def _pass_key(self, member: str, keys: Keys) -> None:
        """Patroni then cancels the promotion. If the hook failed instead, Patroni would not stand again for long."""
        if keys.holder == get_name() and self._etcd.give_leader_key(member, keys):
            _logger.info("passed the leader key to %s, which has replayed more WAL", member)
