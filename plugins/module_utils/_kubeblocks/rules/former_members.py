# Private to this collection.
"""Find the databases that were deleted while a context with their members was marked.

The operator did not update that context, so these former members are still there. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity

# A new Cluster gets this annotation if it takes the name of a deleted Cluster that has members in a marked context.
NAME_ACCEPTED_ANNOTATION = "kubeblocks.multicluster/name-taken-accepted"
NAME_TAKEN = "mark.name_taken"


def find_former_clusters(
    marks: Mapping[str, Mapping[str, Any]], clusters: Mapping[str, Mapping[str, Any]], contexts: Collection[str]
) -> dict[str, list[str]]:
    """Map each deleted Cluster, as ``namespace/name``, to those of these marked contexts in which it had members.

    A Cluster also counts as deleted if a Cluster with another UID has its name now. ``marks`` is the record of marks,
    and ``clusters`` has the Clusters of the control plane by ``namespace/name``.
    """
    contexts_by_cluster: dict[str, list[str]] = {}
    for context in contexts:
        for name, recorded_uid in _get_recorded_clusters(marks.get(context, {})).items():
            metadata = (clusters.get(name) or {}).get("metadata")
            if metadata is None or (recorded_uid and metadata.get("uid") != recorded_uid):
                contexts_by_cluster.setdefault(name, []).append(context)
    return contexts_by_cluster


def _get_recorded_clusters(entry: Mapping[str, Any]) -> dict[str, str]:
    """Map each Cluster that had members in a context when it was marked to its UID, or to "" if that is unknown.

    ``entry`` is the context's entry in the record of marks. The keys of the result are ``namespace/name``.
    """
    of_databases = {
        key.partition(" ")[0]: (each.get("cluster") or {}).get("uid") or ""  # the name may be followed by a component
        for key, each in entry.get("databases", {}).items()
    }
    return {**entry.get("clusters", {}), **of_databases}


def check_taken_names(
    names: Mapping[str, str], taken: Mapping[str, list[str]], new_clusters: Collection[str]
) -> list[Finding]:
    """Return a finding for each marked context that has former members under the name of a new Cluster.

    ``names`` maps each context to its name in the inventory. ``taken`` maps each deleted Cluster to the marked contexts
    with its members. ``new_clusters`` are the Clusters that will be created, as ``namespace/name``.
    """
    return [
        Finding(
            NAME_TAKEN,
            names.get(context, context),
            f"Cluster {name} was deleted while this context was marked, and its members still exist there",
            "when the context returns, they answer under the names of the new Cluster's members, with old data",
            "Give the new database another name, or run failback first",
        )
        for name in new_clusters
        for context in taken.get(name, [])
    ]


def check_former_pods(name: str, pods: Collection[str]) -> list[Finding]:
    """Return a warning that Pods of former members still run in a context, unless ``pods`` is empty.

    ``name`` is the name of the context in the inventory. ``pods`` are given as ``namespace/name``.
    """
    if not pods:
        return []
    return [
        Finding(
            "mark.former_members",
            name,
            (
                "Pods of a deleted Cluster still run here, and a new Cluster has the same name: "
                f"{', '.join(sorted(pods))}"
            ),
            "clients and members of the new Cluster may connect to them and get old data",
            "Run failback, which stops them and keeps their volumes",
            severity=Severity.WARN,
            command=commands.FAILBACK,
        )
    ]
