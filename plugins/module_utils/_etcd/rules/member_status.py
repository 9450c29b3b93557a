# Private to this collection.
"""Parse what a member says through etcdctl about itself and about the other members.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kubeblocks.rules.members import ListedMember
from .members import MemberList, parse_member


@dataclass(frozen=True)
class MemberStatus:
    """Hold the answers of one member to ``endpoint status``, ``member list`` and ``alarm list``.

    All IDs are decimal numbers.
    """

    cluster_id: str
    member_id: str
    leader_id: str  # "0" if there is no leader
    index: int = 0  # the last entry of the member's Raft log
    applied: int = 0  # the last entry that the member has applied
    revision: int = 0
    size: int = 0  # the bytes of its database, or 0 if unknown
    used: int = 0  # the bytes of its database without free pages, or 0 if unknown
    # The member list of the quorum. It is empty if no linearizable read succeeded, and for learners, which refuse that.
    listed: Sequence[ListedMember] = ()
    refusal: str = ""  # why there is no member list
    alarms: Collection[int] = ()  # the types of the active alarms
    version: str = ""

    @property
    def is_leader(self) -> bool:
        """Check whether the member names itself as the leader."""
        return self.member_id == self.leader_id

    @property
    def has_caught_up(self) -> bool:
        """Check whether the member has a quorum and all committed writes, which is so if ``listed`` is not empty.

        The member list is a linearizable read, which only succeeds when the member has applied what was committed
        before.
        """
        return bool(self.listed)


def parse_status(answer: Any) -> MemberStatus | None:
    """Convert the JSON of ``etcdctl endpoint status`` for one endpoint to a status, or None if it is invalid.

    ``answer`` is already parsed. The result has no member list and no alarms, because other commands give those.
    """
    try:
        status = answer[0]["Status"]
        header = status["header"]
        return MemberStatus(
            cluster_id=str(int(header["cluster_id"])),
            member_id=str(int(header["member_id"])),
            leader_id=str(int(status.get("leader", 0))),
            index=int(status.get("raftIndex", 0)),
            applied=int(status.get("raftAppliedIndex", 0)),
            revision=int(header.get("revision", 0)),
            size=int(status.get("dbSize", 0)),
            used=int(status.get("dbSizeInUse", 0)),
            version=str(status.get("version", "")),
        )
    except LookupError, TypeError, ValueError, AttributeError:
        return None


def parse_members(answer: Any) -> MemberList:
    """Convert the parsed JSON of ``etcdctl member list`` to the cluster ID and the members.

    Both are empty if ``answer`` is invalid.
    """
    try:
        members = [_parse_entry(entry) for entry in answer["members"]]
        return MemberList(str(answer["header"]["cluster_id"]), members)
    except LookupError, TypeError, ValueError, AttributeError:
        return MemberList()


def parse_alarms(answer: Any) -> set[int]:
    """Return the types of the active alarms from the parsed JSON of ``etcdctl alarm list``: 1 is NOSPACE, 2 CORRUPT."""
    return {entry["alarm"] for entry in (answer or {}).get("alarms") or []}


def _parse_entry(entry: Mapping[str, Any]) -> ListedMember:
    """Convert one entry of ``etcdctl member list``, which spells its ID in capitals, to a ListedMember."""
    return parse_member({**entry, "id": entry["ID"]})
