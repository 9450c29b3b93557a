# Private to this collection.
"""The home of a leader: the context in which people want it. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

# Annotation of the Cluster, with the home that switchover has left. So it does not count for another home.
MOVED_AWAY = "kubeblocks.multicluster/moved-away-from"


def is_moved_away(cluster: Mapping[str, Any], home: str) -> bool:
    return bool(home) and (cluster["metadata"].get("annotations") or {}).get(MOVED_AWAY) == home


def describe_absence(cluster: Mapping[str, Any], home: str, leader: str) -> list[str]:
    """A line for status if the leader is in another context."""
    if not home or leader in ("", home):
        return []
    cure = "switchover has moved it. failback" if is_moved_away(cluster, home) else "site"
    return [f"its primary is in {leader}, and not in {home}. {cure} moves it there"]
