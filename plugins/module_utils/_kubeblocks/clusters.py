# Private to this collection.
"""Read the Clusters of the control plane, and find their databases and where the members run."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .._kube.client import Client
from .rules.cluster_object import ABSENT, get_placement, parse_database
from .rules.database import Database


def cluster_path(namespace: str, name: str) -> str:
    """Return the API path of the Cluster with this namespace and name."""
    return f"/apis/apps.kubeblocks.io/v1/namespaces/{namespace}/clusters/{name}"


CLUSTERS = "/apis/apps.kubeblocks.io/v1/clusters"


@dataclass(frozen=True)
class Databases:
    """Hold the Clusters of a control plane, and their databases split by whether this collection supports them."""

    supported: Sequence[Database] = ()  # the databases for which this collection has an engine
    others: Sequence[Database] = ()  # all other components
    clusters: Mapping[str, Mapping[str, Any]] | None = None  # the Cluster objects by namespace/name

    def with_members_in(self, context: str) -> list[Database]:
        """Return all databases that have members in a context, whether they are supported or not."""
        return [database for database in (*self.supported, *self.others) if database.members_in(context)]


def list_clusters(client: Client) -> dict[str, dict[str, Any]]:
    """Return the Cluster objects in all namespaces of a cluster, by ``namespace/name``. Raises ApiError."""
    return {f"{each['metadata']['namespace']}/{each['metadata']['name']}": each for each in client.list(CLUSTERS)}


def split_databases(clusters: Mapping[str, Mapping[str, Any]], definitions: tuple[str, ...]) -> Databases:
    """Return each component of these Clusters as a database, sorted into supported databases and others.

    A database is supported if the name of its ComponentDefinition begins with one of ``definitions``.
    """
    found: dict[bool, list[Database]] = {True: [], False: []}
    for cluster in clusters.values():
        for component in cluster["spec"].get("componentSpecs") or []:
            database = parse_database(cluster, component["name"])
            found[database.definition.startswith(definitions)].append(database)
    return Databases(found[True], found[False], clusters)


def get_volume_templates(databases: Databases, database: Database) -> list[str]:
    """Return the names of a database's ``volumeClaimTemplates``, or an empty list if its Cluster is unknown."""
    cluster = (databases.clusters or {}).get(f"{database.namespace}/{database.name}") or {}
    components = (cluster.get("spec") or {}).get("componentSpecs") or []
    matching = [each for each in components if each["name"] == database.component]
    return [template["name"] for each in matching for template in each.get("volumeClaimTemplates") or []]


def find_clusters_in(clusters: Mapping[str, Mapping[str, Any]], contexts: Collection[str]) -> list[str]:
    """Return the sorted ``namespace/name`` of the Clusters whose placement has one of these contexts.

    The keys of ``clusters`` are ``namespace/name``.
    """
    return sorted(name for name, cluster in clusters.items() if {*get_placement(cluster)} & {*contexts})


def get_cluster_phase(cluster: Mapping[str, Any] | None) -> str:
    """Return the phase in the status of a Cluster, "without phase" if it has none, or "absent" for None."""
    return str((cluster or {}).get("status", {}).get("phase", "")) or ("without phase" if cluster else ABSENT)
