# Private to this collection.
"""What is known of an etcd that may need a repair, and what is wrong with each member. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ...._kubeblocks.rules.members import ListedMember
from ...._kubeblocks.rules.quorum import quorum

NO_DATA = ""
# What is wrong with a member. Those in REPAIRABLE can be repaired while the other members have a quorum.
FINE = "votes"
CATCHING_UP = "learner, catches up"
DISK_LOST = "its disk is empty"
NEVER_STARTED = "never started"
REMOVED = "removed from the member list"
NOT_ADDED = "not in the member list"
OTHER_DATA = "has data of another member or etcd"
DAMAGED = "its data is damaged"
UNRESPONSIVE = "does not respond, or is far behind"
COPIED = "has a copy of another member's data"
UNAVAILABLE = "unavailable"
REPAIRABLE = (DISK_LOST, NEVER_STARTED, REMOVED, NOT_ADDED, OTHER_DATA, DAMAGED)


@dataclass(frozen=True)
class MemberFacts:
    """A member of the database, whether etcd lists it or not. ``obstacle``: why nothing can be changed in its Pod,
    empty if it can. ``peer_url``: its address for the other members. ``data_id``: the member ID in its data, NO_DATA if
    it has none. ``is_healthy``: whether a linearizable read through it succeeded. ``is_damaged``: whether its data is
    certainly wrong. ``may_join``: whether it would join the others with an empty disk, which only a learner may do."""

    pod: str
    context: str
    obstacle: str = ""
    peer_url: str = ""
    data_id: str = NO_DATA
    is_healthy: bool = False
    is_damaged: bool = False
    may_join: bool = False


@dataclass(frozen=True)
class EtcdFacts:
    """``listed``: the member list of the quorum. Empty without a quorum. ``is_corrupt``: whether the alarm CORRUPT is
    set, which prevents all reads and writes. ``is_undecided``: whether it is unknown which members have the wrong
    data."""

    members: Sequence[MemberFacts]
    listed: Sequence[ListedMember]
    is_corrupt: bool = False
    is_undecided: bool = False

    @property
    def voters(self) -> list[ListedMember]:
        return [entry for entry in self.listed if not entry["learner"]]

    @property
    def learners(self) -> list[ListedMember]:
        return [entry for entry in self.listed if entry["learner"]]

    def count_healthy(self, without: str = "") -> int:
        """Voters that are healthy and have good data, without the member with this ID."""
        healthy = {member.data_id for member in self.members if member.is_healthy and not member.is_damaged}
        return sum(1 for entry in self.voters if entry["id"] in healthy and entry["id"] != without)

    def list_entries(self, member: MemberFacts) -> list[ListedMember]:
        """The entries of a member in the member list. One that never started has no name there."""
        return [
            entry
            for entry in self.listed
            if entry["name"] == member.pod or (not entry["name"] and member.peer_url in entry["peer_urls"])
        ]

    def find_own_entry(self, member: MemberFacts) -> ListedMember | None:
        """The entry that its data belongs to."""
        return next((entry for entry in self.list_entries(member) if entry["id"] == member.data_id), None)

    def find_owner(self, entry: ListedMember) -> MemberFacts | None:
        return next((member for member in self.members if entry in self.list_entries(member)), None)


def has_quorum(facts: EtcdFacts) -> bool:
    """Whether the voters with good data are a majority. Members with wrong data answer too, but must not decide."""
    return facts.count_healthy() >= quorum(len(facts.voters))


def is_removal_safe(facts: EtcdFacts, entry: ListedMember) -> bool:
    """D5.2: whether the others have a quorum without this member. Then they also have one after its removal."""
    return entry["learner"] or facts.count_healthy(without=entry["id"]) >= quorum(len(facts.voters))


def is_promotion_safe(facts: EtcdFacts) -> bool:
    """D6.3: whether the voters will have a quorum even if the new one fails at once. A single voter cannot have
    that."""
    voters = len(facts.voters)
    return facts.count_healthy() >= quorum(voters + 1) or voters == 1


def is_unneeded(facts: EtcdFacts, member: MemberFacts) -> bool:
    """D5 and D6.2: whether the data of a member is certainly no part of the database: the quorum lists nobody with its
    ID."""
    return member.data_id not in {entry["id"] for entry in facts.listed}


def describe_member(facts: EtcdFacts, member: MemberFacts) -> str:
    """What is wrong with a member, if there is a quorum: one of the values above."""
    if member.obstacle:
        return UNAVAILABLE
    own = facts.find_own_entry(member)
    if own:
        return _describe_listed(member, own)
    return _describe_unlisted(facts, member) if is_unneeded(facts, member) else COPIED


def _describe_listed(member: MemberFacts, own: ListedMember) -> str:
    if member.is_damaged:
        return DAMAGED
    if own["learner"]:
        return CATCHING_UP
    return FINE if member.is_healthy else UNRESPONSIVE


def _describe_unlisted(facts: EtcdFacts, member: MemberFacts) -> str:
    """Its data belongs to nobody in the member list, which can still have an entry for it."""
    entries = facts.list_entries(member)
    if not entries:
        return NOT_ADDED if member.data_id == NO_DATA else REMOVED
    if member.data_id != NO_DATA:
        return OTHER_DATA
    return DISK_LOST if any(entry["name"] for entry in entries) else NEVER_STARTED


Hash = tuple[int, int]  # of all keys, and the revision up to which the history is compacted


def find_damaged(hashes: Mapping[str, Hash], voters: int) -> tuple[set[str], bool]:
    """Members whose data differs from that of a majority, and whether the others are certainly equal.

    ``hashes``: member → its answer for the same revision. The alarm CORRUPT alone is not enough: it can name a member
    with the right data if the leader has the wrong one. Hashes of different compacted revisions cannot be compared.
    """
    counts = {value: list(hashes.values()).count(value) for value in hashes.values()}
    right = next((value for value, count in counts.items() if count >= quorum(voters)), None)
    if right is None:
        return set(), False
    damaged = {name for name, value in hashes.items() if value != right and value[1] == right[1]}
    return damaged, len(damaged) + counts[right] == len(hashes)
