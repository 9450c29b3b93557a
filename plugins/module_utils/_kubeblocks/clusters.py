# Private to this collection.
"""The Clusters of the control plane: their databases, and where their members run."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .._kube.client import Client
from .rules.cluster_object import ABSENT, get_placement, parse_database
from .rules.database import Database


def cluster_path(namespace: str, name: str) -> str:
    return f"/apis/apps.kubeblocks.io/v1/namespaces/{namespace}/clusters/{name}"


CLUSTERS = "/apis/apps.kubeblocks.io/v1/clusters"
# A Cluster and its operator. Keep in sync with plugins/doc_fragments/_cluster.py.
CLUSTER_OPTIONS: dict[str, Any] = {
    "namespace": {"type": "str", "required": True},
    "name": {"type": "str", "required": True},
    "operator_namespace": {"type": "str", "default": "kb-system"},
}
# Databases to check while the control plane is unreachable. Keep in sync with plugins/doc_fragments/_health.py.
DATABASES_OPTION: dict[str, Any] = {
    "type": "list",
    "elements": "dict",
    "default": [],
    "options": {
        "namespace": {"type": "str", "required": True},
        "name": {"type": "str", "required": True},
        "component": {"type": "str"},
    },
}


@dataclass(frozen=True)
class Databases:
    """``supported``: databases that have an engine here. ``others``: all other components. ``clusters``: the
    Cluster objects by namespace/name."""

    supported: Sequence[Database] = ()
    others: Sequence[Database] = ()
    clusters: Mapping[str, Mapping[str, Any]] | None = None

    def with_members_in(self, context: str) -> list[Database]:
        """All databases that have members in a context."""
        return [database for database in (*self.supported, *self.others) if database.members_in(context)]


def list_clusters(client: Client) -> dict[str, dict[str, Any]]:
    """All Clusters of the control plane, by namespace/name."""
    return {f"{each['metadata']['namespace']}/{each['metadata']['name']}": each for each in client.list(CLUSTERS)}


def split_databases(clusters: Mapping[str, Mapping[str, Any]], definitions: tuple[str, ...]) -> Databases:
    """``definitions``: prefixes of the ComponentDefinitions that count as supported."""
    found: dict[bool, list[Database]] = {True: [], False: []}
    for cluster in clusters.values():
        for component in cluster["spec"].get("componentSpecs") or []:
            database = parse_database(cluster, component["name"])
            found[database.definition.startswith(definitions)].append(database)
    return Databases(found[True], found[False], clusters)


def get_volume_templates(databases: Databases, database: Database) -> list[str]:
    """Names of the volumeClaimTemplates of a database."""
    cluster = (databases.clusters or {}).get(f"{database.namespace}/{database.name}") or {}
    components = (cluster.get("spec") or {}).get("componentSpecs") or []
    matching = [each for each in components if each["name"] == database.component]
    return [template["name"] for each in matching for template in each.get("volumeClaimTemplates") or []]


def find_clusters_in(clusters: Mapping[str, Mapping[str, Any]], contexts: Collection[str]) -> list[str]:
    """The Clusters with members in one of these contexts. ``clusters``: by namespace/name."""
    return sorted(name for name, cluster in clusters.items() if {*get_placement(cluster)} & {*contexts})


def get_cluster_phase(cluster: Mapping[str, Any] | None) -> str:
    """The phase of a Cluster, ``without phase`` if it has none, or ``absent``."""
    return str((cluster or {}).get("status", {}).get("phase", "")) or ("without phase" if cluster else ABSENT)
