# Private to this collection.
"""Decide when the members of a PostgreSQL must and can lock out the member in a replaced cluster.

A member is only known by its name and by the common passwords. If the old cluster returned, that member would exist
twice. Then two pairs of members could each be a majority, and one pair could confirm commits that the other loses.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from .changes import Members
from .members import Report


def list_replaced(known: Mapping[str, str], present: Mapping[str, str]) -> list[str]:
    """Return the contexts that lead to another cluster than the one that has got the passwords.

    Both arguments map contexts to the identities of their clusters: ``known`` as they were then, and ``present`` as
    they are now. A context that either argument lacks does not count as replaced.
    """
    return [context for context, uid in known.items() if present.get(context, uid) != uid]


def is_alone(primary: Report) -> bool:
    """Return whether a person has given up both other members, so that no commit can wait for them.

    The result is False if the guard of the primary does not respond.
    """
    return primary.guard is not None and primary.guard.is_alone


def _explain_missing_primary(others: Members, old: Collection[str]) -> str:
    """Return why none of the other members is the primary, and what a person can do about that.

    The text says that an old member is still the primary if one of the ``others`` names a Pod in ``old`` as its leader.
    Otherwise it says that no member is the primary.
    """
    if any(each.leader in old for each in others.reports.values()):
        return "the old member is still the primary. Stop it, or cut its cluster off from the others"
    return "no member is the primary. Run status. If two members are lost, run restore"


def find_obstacle(others: Members, old: Collection[str], marked: Collection[str]) -> str:
    """Return why the old members cannot be locked out now, with the cure, or an empty string if they can.

    ``others`` are the members in the clusters that were not replaced, and ``old`` are the names of the old members.
    ``marked`` are the marked contexts that have a member and were not replaced.

    One of the others must be the primary, and none may be evicted. Unless that primary goes on alone, ``marked`` must
    also be empty, and a replica that is not old must confirm commits.
    """
    primary = others.primary.report if others.primary else None
    if primary is None:
        return _explain_missing_primary(others, old)
    if evicted := [pod for pod, member in others.by_pod.items() if member.is_evicted]:
        return f"{', '.join(evicted)} is being evicted, and would keep the old passwords. Wait until it has a new Pod"
    if is_alone(primary):
        return ""
    if marked:  # its member would keep the old passwords, and could elect a primary together with the old one
        return f"{', '.join(marked)} is marked. Run failback for it. If it is lost too, run restore"
    if all(pod in old for pod in primary.confirming):
        return "no other replica confirms commits. Run repair. If two members are lost, run restore"
    return ""


def make_end_of_senders(pods: Sequence[str]) -> str:
    """Return a statement that ends the replication to these members, because a new password ends no connection."""
    names = ",".join(pods)
    return f"SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE application_name = ANY ('{{{names}}}')"  # noqa: S608 - our names
