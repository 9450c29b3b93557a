# Private to this collection.
"""Check whether the leader of a database is in its home, the data plane in which people want it.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

# This annotation of the Cluster names the home that a switchover has left, so it no longer counts if the home changes.
MOVED_AWAY = "kubeblocks.multicluster/moved-away-from"


def is_moved_away(cluster: Mapping[str, Any], home: str) -> bool:
    """Return whether the Cluster has the annotation that a switchover has moved its leader away from this home."""
    return bool(home) and (cluster["metadata"].get("annotations") or {}).get(MOVED_AWAY) == home


def describe_absence(cluster: Mapping[str, Any], home: str, leader: str) -> list[str]:
    """Return a line for status if the leader is not in its home, with the playbook that moves it back.

    ``home`` and ``leader`` are contexts. There is no line if one of them is empty.
    """
    if not home or leader in ("", home):
        return []
    cure = "switchover has moved it. failback" if is_moved_away(cluster, home) else "site"
    return [f"its primary is in {leader}, and not in {home}. {cure} moves it there"]
