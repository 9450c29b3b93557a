# Private to this collection.
"""Decide on which nodes a Pod can be scheduled.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

# Kubernetes and network plugins set taints with these prefixes for a while: on a new node, and during a drain.
_PASSING_TAINTS = ("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "node.cilium.io/", "ToBeDeletedBy")


def is_tolerated(taint: Mapping[str, Any], tolerations: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether a Pod with these tolerations can run on a node with this taint.

    A taint with the effect ``PreferNoSchedule`` counts as tolerated, and so does a taint that Kubernetes or a network
    plugin sets only for a while.
    """

    def matches(each: Mapping[str, Any]) -> bool:
        if each.get("effect") not in (None, "", taint["effect"]):
            return False
        if each.get("operator") == "Exists":
            return each.get("key") in (None, "", taint["key"])
        return bool(each.get("key") == taint["key"] and each.get("value", "") == taint.get("value", ""))

    return (
        taint["effect"] == "PreferNoSchedule"
        or taint["key"].startswith(_PASSING_TAINTS)
        or any(map(matches, tolerations))
    )


def count_usable_nodes(nodes: Iterable[Mapping[str, Any]], spec: Mapping[str, Any]) -> int:
    """Count the Nodes that match the node selector in the spec of a Pod, and whose taints the Pod tolerates.

    Taints count as in ``is_tolerated``, so a Node that is cordoned or not ready is counted too. Affinity and free
    resources are ignored.
    """
    selector = spec.get("nodeSelector") or {}
    tolerations = spec.get("tolerations") or []
    return sum(
        selector.items() <= (node["metadata"].get("labels") or {}).items()
        and all(is_tolerated(taint, tolerations) for taint in node["spec"].get("taints") or [])
        for node in nodes
    )
