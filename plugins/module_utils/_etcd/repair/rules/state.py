# Private to this collection.
"""Describe what is known of an etcd that may need a repair, and decide what is wrong with each member.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ...._kubeblocks.rules.members import ListedMember
from ...._kubeblocks.rules.quorum import quorum

NO_DATA = ""
# The states of a member. Those in REPAIRABLE can be repaired while the other members have a quorum.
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
    """Describe one member that the Cluster has, whether etcd's member list has it or not."""

    pod: str
    context: str
    obstacle: str = ""  # why nothing can be changed in its Pod, or empty if changes are possible
    peer_url: str = ""  # the address at which the other members reach it
    data_id: str = NO_DATA  # the member ID in its data, or NO_DATA
    is_healthy: bool = False  # whether a linearizable read through this member has succeeded
    is_damaged: bool = False  # whether its data is certainly wrong
    may_join: bool = False  # whether it would join the others with an empty disk, which only a learner may do


@dataclass(frozen=True)
class EtcdFacts:
    """Describe an etcd for the decisions of a repair: its members, its member list and the alarm CORRUPT."""

    members: Sequence[MemberFacts]
    listed: Sequence[ListedMember]  # the member list of the quorum, or empty without a quorum
    is_corrupt: bool = False  # whether the alarm CORRUPT is set, which prevents all reads and writes
    is_undecided: bool = False  # whether it is unknown which members have the wrong data

    @property
    def voters(self) -> list[ListedMember]:
        """Return the entries of the member list that have a vote."""
        return [entry for entry in self.listed if not entry["learner"]]

    @property
    def learners(self) -> list[ListedMember]:
        """Return the entries of the member list that are learners, and so have no vote."""
        return [entry for entry in self.listed if entry["learner"]]

    def count_healthy(self, without: str = "") -> int:
        """Count the voters that are healthy and have undamaged data, except for the member with the ID ``without``."""
        healthy = {member.data_id for member in self.members if member.is_healthy and not member.is_damaged}
        return sum(1 for entry in self.voters if entry["id"] in healthy and entry["id"] != without)

    def list_entries(self, member: MemberFacts) -> list[ListedMember]:
        """Return the entries of the member list that are meant for this member's Pod, whatever data it has.

        A member that has never started has no name in the list, and is recognized by its peer URL.
        """
        return [
            entry
            for entry in self.listed
            if entry["name"] == member.pod or (not entry["name"] and member.peer_url in entry["peer_urls"])
        ]

    def find_own_entry(self, member: MemberFacts) -> ListedMember | None:
        """Return the member's entry in the member list that has the ID of its data, or None if there is none."""
        return next((entry for entry in self.list_entries(member) if entry["id"] == member.data_id), None)

    def find_owner(self, entry: ListedMember) -> MemberFacts | None:
        """Return the member for which an entry of the member list is meant, or None if there is none."""
        return next((member for member in self.members if entry in self.list_entries(member)), None)


def has_quorum(facts: EtcdFacts) -> bool:
    """Check whether the healthy voters with undamaged data are a majority.

    Members with wrong data answer too, but must not decide.
    """
    return facts.count_healthy() >= quorum(len(facts.voters))


def is_removal_safe(facts: EtcdFacts, entry: ListedMember) -> bool:
    """Check whether an entry may be removed from the member list: it is a learner, or the others have a quorum.

    If the others have a quorum without this member, they also have one after its removal.
    """
    return entry["learner"] or facts.count_healthy(without=entry["id"]) >= quorum(len(facts.voters))


def is_promotion_safe(facts: EtcdFacts) -> bool:
    """Check whether the voters keep their quorum if a learner becomes a voter and then fails at once.

    With a single voter that is impossible, so the promotion is then always allowed.
    """
    voters = len(facts.voters)
    return facts.count_healthy() >= quorum(voters + 1) or voters == 1


def is_unneeded(facts: EtcdFacts, member: MemberFacts) -> bool:
    """Check whether a member's data is certainly no part of the etcd, because the member list lacks its ID.

    The result is also True if the member has no data or its data is unknown, and for every member if the member list is
    empty because there is no quorum.
    """
    return member.data_id not in {entry["id"] for entry in facts.listed}


def describe_member(facts: EtcdFacts, member: MemberFacts) -> str:
    """Return the state of a member as one of this module's phrases, such as FINE, DISK_LOST or DAMAGED.

    The result only has a meaning if the etcd has a quorum, because it depends on the member list.
    """
    if member.obstacle:
        return UNAVAILABLE
    own = facts.find_own_entry(member)
    if own:
        return _describe_listed(member, own)
    return _describe_unlisted(facts, member) if is_unneeded(facts, member) else COPIED


def _describe_listed(member: MemberFacts, own: ListedMember) -> str:
    """Return the state of a member whose data belongs to its own entry in the member list.

    The first that applies is returned: DAMAGED, CATCHING_UP for a learner, FINE if it is healthy, or UNRESPONSIVE.
    """
    if member.is_damaged:
        return DAMAGED
    if own["learner"]:
        return CATCHING_UP
    return FINE if member.is_healthy else UNRESPONSIVE


def _describe_unlisted(facts: EtcdFacts, member: MemberFacts) -> str:
    """Return the state of a member that has no data, or data with an ID that the member list lacks.

    If the list has no entry for its Pod, that is REMOVED with data, and NOT_ADDED without. If it has one, that is
    OTHER_DATA with data. Without data it is then DISK_LOST, or NEVER_STARTED if the entry has no name.
    """
    entries = facts.list_entries(member)
    if not entries:
        return NOT_ADDED if member.data_id == NO_DATA else REMOVED
    if member.data_id != NO_DATA:
        return OTHER_DATA
    return DISK_LOST if any(entry["name"] for entry in entries) else NEVER_STARTED


Hash = tuple[int, int]  # the hash of all keys, and the revision up to which the history is compacted


def find_damaged(hashes: Mapping[str, Hash], voters: int) -> tuple[set[str], bool]:
    """Return the set of Pods whose data differs from that of a majority, and whether all others certainly agree.

    ``hashes`` has, by Pod, the hash and the compacted revision from ``endpoint hashkv`` for the same revision.
    ``voters`` is the number of voters. Unless a majority of them agrees, no member is named and nothing is certain.
    Hashes with different compacted revisions cannot be compared.

    The alarm CORRUPT alone is not enough: it can name a member with the right data if the leader has the wrong data.
    """
    counts = {value: list(hashes.values()).count(value) for value in hashes.values()}
    right = next((value for value, count in counts.items() if count >= quorum(voters)), None)
    if right is None:
        return set(), False
    damaged = {name for name, value in hashes.items() if value != right and value[1] == right[1]}
    return damaged, len(damaged) + counts[right] == len(hashes)
