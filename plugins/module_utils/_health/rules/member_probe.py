# Private to this collection.
"""Combine what the members of a database have observed.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.members import MemberView
from ..._kubeblocks.rules.quorum import QuorumMember
from .verdict import Reachability


def get_context_views(view: MemberView, database: Database) -> dict[str, Reachability]:
    """Return for each context whether one member's Pod reaches its API server and its members.

    The keys of each entry are ``api`` and ``data``. ``data`` is True if at least one member in the context was reached.
    A member that reaches no other member and has no quorum is isolated itself, so ``data`` is then None. Either value
    is also None if the member did not check it.
    """
    is_isolated = not view["reads"] and not any(view["peers"].values())
    contexts: dict[str, Reachability] = {
        context: {"api": answers, "data": None} for context, answers in view["api"].items()
    }
    peers = {member: answers for member, answers in view["peers"].items() if member in database.pods}
    for member, answers in peers.items():
        context = database.get_context(member)
        entry = contexts.setdefault(context, {"api": None, "data": None})
        # etcd's own view is not used: 3.6.5 still reports a connection as active 20 s after the other side was
        # disconnected.
        entry["data"] = None if is_isolated else bool(entry["data"]) or answers
    return contexts


def merge_member_views(views: Mapping[str, MemberView], database: Database) -> list[QuorumMember]:
    """Combine the members' observations into one member list with the health of each, for calculating the quorum.

    ``views`` maps each member to what it observed. An entry of the result has ``name``, ``domain`` (its context),
    ``voter``, ``healthy``, ``id``, ``peer_url``, and ``by_quorum``, which says whether the quorum returned the list. A
    member is healthy if it answered and could read with a quorum. The result is empty if no member returned a list.

    Members that were replaced and have returned may form a second etcd with the same names and a quorum. If two etcds
    have a quorum, it is unknown which one is right, so no member counts as healthy.
    """
    listing_views = [view for view in views.values() if view["voters"]]
    # The quorum's list is the newest, then that of a member with a quorum.
    best = min(listing_views, key=lambda view: (not view["by_quorum"], not view["reads"]), default=None)
    if best is None:
        return []
    is_one_cluster = len({view["cluster_id"] for view in listing_views if view["by_quorum"]}) < 2
    return [
        {
            "name": name,
            "domain": database.get_context(name) if name in database.pods else "",
            "voter": name in best["voters"],
            "healthy": is_one_cluster and _is_healthy(views.get(name), best["cluster_id"]),
            "by_quorum": is_one_cluster and best["by_quorum"],
            "id": best["listed"][name]["id"],
            "peer_url": best["listed"][name]["peer_url"],
        }
        for name in [*best["voters"], *best["learners"]]
    ]


def _is_healthy(view: MemberView | None, cluster_id: str) -> bool:
    """Return whether a member answered, could read with a quorum, and belongs to the database with this id.

    ``view`` is None for a member that did not answer, and the result is then False.
    """
    return bool(view and view["reads"] and view["cluster_id"] == cluster_id)
