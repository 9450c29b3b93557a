# Private to this collection.
"""Parse the output of the script with which a member checks what it reaches.

The functions are pure.
"""

from __future__ import annotations

import re
from typing import Any

from ..._kubeblocks.rules.members import ListedMember, MemberView
from .members import MemberList, parse_member_list

_ACTIVE = re.compile(r'^etcd_network_active_peers\{.*Remote="([0-9a-f]+)".*\} ([0-9]+)$')


def parse_member_view(text: str) -> MemberView:
    """Parse from the output of a member's probe which API servers and members it reaches, and its member list.

    MemberView describes the keys. The member list is that of the quorum if there is one, and otherwise the member's
    own. Member IDs are hexadecimal here. The output may be incomplete.
    """
    api: dict[str, bool] = {}
    peers: dict[str, bool] = {}
    reads = False
    lists = {"own": MemberList(), "quorum": MemberList()}
    active: dict[str, bool] = {}
    for line in text.splitlines():
        fields, gauge = line.split(), _ACTIVE.match(line)
        if gauge:
            active[gauge[1]] = int(gauge[2]) > 0
        elif fields[:1] == ["api"] and len(fields) == 3:
            api[fields[1]] = fields[2] == "yes"
        elif fields[:1] == ["peer"] and len(fields) == 3:
            peers[fields[1]] = fields[2] == "yes"
        elif fields[:1] == ["read"]:
            reads = fields[1:] == ["yes"]
        elif fields[:1] and fields[0] in lists:
            lists[fields[0]] = parse_member_list(line)
    by_quorum = bool(lists["quorum"].members)
    cluster_id, listed = lists["quorum" if by_quorum else "own"]
    members = [_describe_member(member) for member in listed]
    names = {member["id"]: member["name"] for member in members}
    return {
        "api": api,
        "peers": peers,
        "reads": reads,
        "active": {names[member]: is_active for member, is_active in active.items() if member in names},
        "voters": [member["name"] for member in members if not member["learner"]],
        "learners": [member["name"] for member in members if member["learner"]],
        "listed": {member["name"]: {key: member[key] for key in ("id", "peer_url")} for member in members},
        "by_quorum": by_quorum,
        "cluster_id": cluster_id,
    }


def _describe_member(member: ListedMember) -> dict[str, Any]:
    """Return the hexadecimal ``id``, the ``name``, ``learner`` and the first ``peer_url`` of a listed member.

    A member that was added but never started has no name, and still counts for the quorum. It is called
    ``unstarted-ID``.
    """
    number = f"{int(member['id']):x}"
    return {
        "id": number,
        "name": member["name"] or f"unstarted-{number}",
        "learner": member["learner"],
        "peer_url": next(iter(member["peer_urls"]), ""),
    }
