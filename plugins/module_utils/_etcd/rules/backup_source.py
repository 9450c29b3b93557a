# Private to this collection.
"""Choose the member of an etcd that saves the snapshot for a backup.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping

from .member_status import MemberStatus

_MIB = 1 << 20
# What etcd itself may need meanwhile: a segment of its log has 64 MiB, and it writes the next one in advance.
_RESERVE = 160 * _MIB


def find_source_problem(statuses: Mapping[str, MemberStatus], problems: Mapping[str, str]) -> str:
    """Return why no member can save a snapshot, or "" if one can.

    A member needs a quorum, because otherwise it does not know whether it has the latest writes. If members of
    different etcds have a quorum, none can be used. ``statuses`` and ``problems`` are by Pod, and ``problems`` says for
    each member without a status why it has none.
    """
    healthy = [status for status in statuses.values() if status.has_caught_up]
    clusters = sorted({status.cluster_id for status in healthy})
    if len(clusters) > 1:
        return f"members of {len(clusters)} different etcds respond (cluster IDs {', '.join(clusters)})"
    if healthy:
        return ""
    reasons = {name: status.refusal or "no quorum" for name, status in statuses.items()} | dict(problems)
    lines = "; ".join(f"{name}: {reason}" for name, reason in reasons.items())
    return f"no member can read with a quorum ({lines or 'there are no Pods'})"


def choose_source(statuses: Mapping[str, MemberStatus]) -> str:
    """Return the Pod of the member that should save the snapshot, among those that have the latest writes.

    A member that is in the member lists of most of them is preferred, and then a follower, because the leader has the
    most work. Call ``find_source_problem`` first: at least one member must have caught up.
    """
    healthy = {name: status for name, status in statuses.items() if status.has_caught_up}
    lists = [{entry["id"] for entry in status.listed} for status in healthy.values()]

    def is_listed(name: str) -> bool:
        return 2 * sum(healthy[name].member_id in ids for ids in lists) > len(lists)

    return min(healthy, key=lambda name: (not is_listed(name), healthy[name].is_leader, name))


def find_space_problem(sizes: Mapping[str, int], copies: int) -> str:
    """Return why a member's volume has no room for ``copies`` snapshots and a reserve, or "" if it has.

    ``sizes`` has the bytes that are ``free``, and those of the ``database``, which is as large as a snapshot. The
    reserve is 160 MiB, because a full volume would stop the member.
    """
    needed = copies * sizes["database"] + _RESERVE
    if sizes["free"] >= needed:
        return ""
    return f"its volume has {sizes['free'] // _MIB} MiB free, and {needed // _MIB} MiB are needed"
