# Private to this collection.
"""Read and build the parts of a Cluster object that all engines have in common.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..._kube.release_series import get_cluster_series
from .database import PLACEMENT_ANNOTATION, Database, is_unique

ABSENT = "absent"  # stands for the phase of a Cluster that does not exist


def get_placement(cluster: Mapping[str, Any]) -> list[str]:
    """Return the contexts in the placement annotation of a Cluster, in the order of its members.

    The list is empty if the Cluster has no such annotation.
    """
    return [
        entry
        for entry in (cluster["metadata"].get("annotations") or {}).get(PLACEMENT_ANNOTATION, "").split(",")
        if entry
    ]


def parse_database(cluster: Mapping[str, Any], component: str) -> Database:
    """Return the Database that one component of a Cluster object describes.

    If the Cluster has no such component, the Database has no replicas and no definition.
    """
    metadata = cluster["metadata"]
    placement = get_placement(cluster)
    specs = [each for each in cluster["spec"].get("componentSpecs") or [] if each["name"] == component]
    replicas = sum(each.get("replicas", 0) for each in specs)
    offline = tuple(name for each in specs for name in each.get("offlineInstances") or [])
    has_unique_services = any(is_unique(service) for each in specs for service in each.get("services") or [])
    definition = next((str(each.get("componentDef", "")) for each in specs), "")
    return Database(
        metadata["namespace"],
        metadata["name"],
        component,
        placement,
        replicas,
        offline,
        has_unique_services,
        definition,
        get_cluster_series(cluster),
    )


def get_member_service(cluster: Mapping[str, Any], component: str) -> Mapping[str, Any]:
    """Return the entry in a component's ``services`` that gives each member a Service, or {} if there is none."""
    specs = [each for each in cluster["spec"]["componentSpecs"] if each["name"] == component]
    return next((service for each in specs for service in each.get("services") or [] if service.get("podService")), {})


def get_storage(spec: Mapping[str, Any]) -> str:
    """Return the size that the spec of a PersistentVolumeClaim requests, such as ``10Gi``, or "" if it has none."""
    return str(((spec.get("resources") or {}).get("requests") or {}).get("storage", ""))


def make_claim(storage: str, storage_class: str) -> dict[str, Any]:
    """Return the entry ``data`` of a component's ``volumeClaimTemplates``, for a volume of the size ``storage``.

    An empty ``storage_class`` stands for the default StorageClass of each cluster.
    """
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": storage}}}
    return {"name": "data", "spec": spec | ({"storageClassName": storage_class} if storage_class else {})}


def make_placed_cluster(
    namespace: str, name: str, placement: Sequence[str], policy: str, component: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the manifest of a Cluster with one component, this placement and this termination policy."""
    return {
        "apiVersion": "apps.kubeblocks.io/v1",
        "kind": "Cluster",
        "metadata": {"namespace": namespace, "name": name, "annotations": {PLACEMENT_ANNOTATION: ",".join(placement)}},
        "spec": {"terminationPolicy": policy, "componentSpecs": [component]},
    }
