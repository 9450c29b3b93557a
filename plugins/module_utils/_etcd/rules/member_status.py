# Private to this collection.
"""What a member says of itself and of the others through etcdctl. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kubeblocks.rules.members import ListedMember
from .members import MemberList, parse_member


@dataclass(frozen=True)
class MemberStatus:
    """The answers of one member. ``leader_id``: 0 if there is none. ``index``: the last entry of its log. ``applied``:
    the last entry that it has applied. ``size``: of its database in bytes, and ``used`` without free pages; 0 if
    unknown. ``listed``: the member list of the quorum. Empty if no linearizable read succeeded, and for learners, which
    refuse it. ``refusal``: why there is no list. ``alarms``: types of those that are active."""

    cluster_id: str
    member_id: str
    leader_id: str
    index: int = 0
    applied: int = 0
    revision: int = 0
    size: int = 0
    used: int = 0
    listed: Sequence[ListedMember] = ()
    refusal: str = ""
    alarms: Collection[int] = ()
    version: str = ""

    @property
    def is_leader(self) -> bool:
        return self.member_id == self.leader_id

    @property
    def has_caught_up(self) -> bool:
        """A linearizable read only succeeds when the member has applied what was committed before."""
        return bool(self.listed)


def parse_status(answer: Any) -> MemberStatus | None:
    """The answer to ``endpoint status`` with one endpoint. None if it is invalid."""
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
    except (LookupError, TypeError, ValueError, AttributeError):
        return None


def parse_members(answer: Any) -> MemberList:
    """The answer to ``member list``. Empty if it is invalid."""
    try:
        members = [_parse_entry(entry) for entry in answer["members"]]
        return MemberList(str(answer["header"]["cluster_id"]), members)
    except (LookupError, TypeError, ValueError, AttributeError):
        return MemberList()


def parse_alarms(answer: Any) -> set[int]:
    """The types in the answer to ``alarm list``. Empty if there are none."""
    return {entry["alarm"] for entry in (answer or {}).get("alarms") or []}


def _parse_entry(entry: Mapping[str, Any]) -> ListedMember:
    return parse_member({**entry, "id": entry["ID"]})
