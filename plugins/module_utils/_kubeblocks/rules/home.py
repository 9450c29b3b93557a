# Private to this collection.
"""Check whether the leader of a database is in its home, the data plane in which people want it.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity

# This annotation of the Cluster names the home that a switchover has left, so it no longer counts if the home changes.
MOVED_AWAY = "kubeblocks.multicluster/moved-away-from"


def is_moved_away(cluster: Mapping[str, Any], home: str) -> bool:
    """Return whether the Cluster has the annotation that a switchover has moved its leader away from this home."""
    return bool(home) and (cluster["metadata"].get("annotations") or {}).get(MOVED_AWAY) == home


def describe_absence(cluster: Mapping[str, Any], home: str, leader: str) -> list[Finding]:
    """Return a note for ``status`` if the primary of a Cluster is in the context ``leader``, and not in its home."""
    if not home or leader in ("", home):
        return []
    key = f"{cluster['metadata']['namespace']}/{cluster['metadata']['name']}"
    message = f"its primary is in {leader}, and not in {home}"
    if is_moved_away(cluster, home):
        cure = "switchover has moved it. failback moves it there"
        return [Finding("status.away_from_home", key, message, "", cure, Severity.INFO, commands.FAILBACK)]
    return [Finding("status.away_from_home", key, message, "", "site moves it there", Severity.INFO, commands.SITE)]
