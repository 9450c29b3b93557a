# Private to this collection.
"""What the Clusters of all engines have in common. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..._kube.lines import get_cluster_line
from .database import PLACEMENT_ANNOTATION, Database, is_unique

ABSENT = "absent"  # in place of a phase


def get_placement(cluster: Mapping[str, Any]) -> list[str]:
    """The contexts of a Cluster in the order of its members."""
    return [
        entry
        for entry in (cluster["metadata"].get("annotations") or {}).get(PLACEMENT_ANNOTATION, "").split(",")
        if entry
    ]


def parse_database(cluster: Mapping[str, Any], component: str) -> Database:
    metadata, placement = cluster["metadata"], get_placement(cluster)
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
        get_cluster_line(cluster),
    )


def get_member_service(cluster: Mapping[str, Any], component: str) -> Mapping[str, Any]:
    """The entry in the spec by which each member gets a Service. Empty if there is none."""
    specs = [each for each in cluster["spec"]["componentSpecs"] if each["name"] == component]
    return next((service for each in specs for service in each.get("services") or [] if service.get("podService")), {})


def get_storage(spec: Mapping[str, Any]) -> str:
    """What the spec of a claim asks for."""
    return str(((spec.get("resources") or {}).get("requests") or {}).get("storage", ""))


def make_claim(storage: str, storage_class: str) -> dict[str, Any]:
    """``storage_class``: empty for the default of each cluster."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": storage}}}
    return {"name": "data", "spec": spec | ({"storageClassName": storage_class} if storage_class else {})}


def make_placed_cluster(
    namespace: str, name: str, placement: Sequence[str], policy: str, component: Mapping[str, Any]
) -> dict[str, Any]:
    return {
        "apiVersion": "apps.kubeblocks.io/v1",
        "kind": "Cluster",
        "metadata": {"namespace": namespace, "name": name, "annotations": {PLACEMENT_ANNOTATION: ",".join(placement)}},
        "spec": {"terminationPolicy": policy, "componentSpecs": [component]},
    }
