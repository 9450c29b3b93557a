# Private to this collection.
"""Decide whether a database only lacks Pods, which the operator creates once the dead clusters are marked.

The functions are pure.
"""

from __future__ import annotations

from dataclasses import dataclass

from ..._kubeblocks.rules.quorum import quorum


@dataclass(frozen=True)
class Survivors:
    """Count the members of a database in the clusters that stay unmarked."""

    replicas: int  # all its members, also those in marked clusters
    has_quorum: bool
    running: int  # members that answer, with or without a quorum
    without_pod: int  # members that have their claim, and no Pod

    @property
    def are_enough(self) -> bool:
        """Return whether the running members, together with those that only lack a Pod, would be a quorum."""
        return self.running + self.without_pod >= quorum(self.replicas)

    @property
    def lack_only_pods(self) -> bool:
        """Return whether the database has no quorum now, and would have enough members with its missing Pods."""
        return not self.has_quorum and self.without_pod > 0 and self.are_enough


def is_restored_by_mark(own: Survivors, coordinator: Survivors | None) -> bool:
    """Decide whether a database that cannot write will do so when the operator has created the missing Pods.

    ``own`` counts the members of that database, and ``coordinator`` those of its coordinator, or is None without one.
    The result is True if the database has no quorum only because Pods are missing. If the coordinator has no quorum,
    that must be true of the coordinator, and the database needs enough members that run or only lack a Pod.
    """
    if coordinator is None or coordinator.has_quorum:
        return own.lack_only_pods
    # Without their coordinator, members that run may count as broken.
    return coordinator.lack_only_pods and own.are_enough
