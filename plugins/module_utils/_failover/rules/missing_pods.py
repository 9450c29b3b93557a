# Private to this collection.
"""Decides whether a database only lacks Pods, which the operator creates once the dead clusters are marked.

Pure functions.
"""

from __future__ import annotations

from dataclasses import dataclass

from ..._kubeblocks.rules.quorum import quorum


@dataclass(frozen=True)
class Survivors:
    """The members of a database in the clusters that stay unmarked."""

    replicas: int  # all its members, also those in marked clusters
    has_quorum: bool
    running: int  # members that answer, with or without a quorum
    without_pod: int  # members that have their claim, and no Pod

    @property
    def are_enough(self) -> bool:
        return self.running + self.without_pod >= quorum(self.replicas)

    @property
    def lack_only_pods(self) -> bool:
        return not self.has_quorum and self.without_pod > 0 and self.are_enough


def is_restored_by_mark(own: Survivors, coordinator: Survivors | None) -> bool:
    """Decide whether a database that cannot write will do so when the operator has created the missing Pods.

    ``coordinator``: the same for the database in which it keeps its keys, if it has one.
    """
    if coordinator is None or coordinator.has_quorum:
        return own.lack_only_pods
    # Without their coordinator, members that run may count as broken.
    return coordinator.lack_only_pods and own.are_enough
