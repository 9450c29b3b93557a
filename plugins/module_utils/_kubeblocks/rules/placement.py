# Private to this collection.
"""Refuse placements, and changes of placements, that KubeBlocks cannot carry out for any database.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ..._findings.finding import Finding
from ..._report import shorten_list


def check_placement_names(
    placement: Sequence[str], data_planes: Sequence[str], marked: Sequence[str] = (), engine: str = "etcd"
) -> list[Finding]:
    """Return a fatal finding for each context in a placement that is no data plane, is repeated, or is marked.

    ``placement`` and ``data_planes`` list contexts. Pass ``marked`` only if the Cluster does not exist yet. ``engine``
    selects the variable that the findings name, such as ``etcd_placement``.
    """
    findings: list[Finding] = [
        Finding(
            "placement.unknown",
            context,
            f"the placement names {context!r}, which is not a data plane (data planes: {', '.join(data_planes)})",
            "KubeBlocks ignores unknown names, so the member would never be created",
            f"Correct {engine}_placement, or add the context to the group data_plane",
        )
        for context in placement
        if context not in data_planes
    ]
    findings += [
        Finding(
            "placement.duplicate",
            context,
            f"the placement names {context!r} more than once",
            "two members would run in the same cluster",
            f"Name every context once in {engine}_placement",
        )
        for context in sorted({context for context in placement if placement.count(context) > 1})
    ]
    findings += [
        Finding(
            "placement.marked",
            context,
            f"the placement names {context!r}, which is marked as unavailable",
            "the operator does not create anything there, so the member would never be created",
            f"Run failback first, or remove the context from {engine}_placement",
        )
        for context in placement
        if context in marked
    ]
    return findings


def check_placement_change(existing: Sequence[str], requested: Sequence[str], engine: str = "etcd") -> list[Finding]:
    """Return a fatal finding if the requested placement differs from that of the existing Cluster, even in order.

    ``existing`` is empty if there is no Cluster.
    """
    if not existing or list(existing) == list(requested):
        return []
    return [
        Finding(
            "placement.changed",
            "placement",
            f"the members are placed on {','.join(existing)}, but {','.join(requested)} was requested",
            "another placement would start duplicate members",
            f"Set {engine}_placement to the current value",
        )
    ]


def check_replicas_change(existing: int | None, requested: int) -> list[Finding]:
    """Return a fatal finding if the requested number of etcd members differs from that of the existing Cluster.

    ``existing`` is None if there is no Cluster.
    """
    if existing is None or existing == requested:
        return []
    return [
        Finding(
            "placement.changed",
            "placement",
            f"the Cluster has replicas {existing}, but {requested} was requested",
            "changing the number of replicas does not add or remove etcd members correctly across clusters",
            "Set etcd_replicas to the current value",
        )
    ]


def check_dropped_contexts(
    operator_contexts: Sequence[str], data_planes: Sequence[str], placements: Mapping[str, Sequence[str]]
) -> list[Finding]:
    """Return a finding for each context that the running operator manages but the inventory no longer has.

    The finding is fatal if a Cluster has members there, and can otherwise be accepted. ``placements`` has the placement
    of each Cluster by ``namespace/name``.
    """
    findings = list[Finding]()
    impact = "site would remove it from the operator"
    cure = "Add it to the group data_plane again"
    for context in [each for each in operator_contexts if each not in data_planes]:
        if users := [key for key, placement in placements.items() if context in placement]:
            message = f"it is no longer in the inventory, but has members of {shorten_list(users)}"
            findings.append(
                Finding("inventory.context_in_use", context, message, impact, f"{cure}, or delete these first")
            )
        else:
            message = "the operator manages this context, but it is no longer in the inventory"
            findings.append(Finding("inventory.context_dropped", context, message, impact, f"{cure}, or accept this"))
    return findings
