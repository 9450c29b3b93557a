# Private to this collection.
"""Which nodes a Pod can use. Pure functions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

# Kubernetes and network plugins set them for a while: on a new node, and during a drain.
_PASSING_TAINTS = ("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "node.cilium.io/", "ToBeDeletedBy")


def is_tolerated(taint: Mapping[str, Any], tolerations: Iterable[Mapping[str, Any]]) -> bool:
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
    """Return how many of these Node objects have the labels that this spec of a Pod selects, and no other taints."""
    selector, tolerations = spec.get("nodeSelector") or {}, spec.get("tolerations") or []
    return sum(
        selector.items() <= (node["metadata"].get("labels") or {}).items()
        and all(is_tolerated(taint, tolerations) for taint in node["spec"].get("taints") or [])
        for node in nodes
    )
