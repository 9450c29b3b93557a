# Private to this collection.
"""The list of database engines, and which of them a Cluster has. No other general code imports an engine."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ._etcd.engine import Etcd
from ._kube.client import Client
from ._kube.errors import ModuleError
from ._kubeblocks.clusters import Databases, cluster_path, list_clusters, split_databases
from ._kubeblocks.engine import Engine
from ._kubeblocks.members import list_member_pods
from ._kubeblocks.rules.cluster_object import parse_database
from ._kubeblocks.rules.database import COMPONENT_LABEL, Database
from ._kubeblocks.rules.links import Link
from ._kubeblocks.rules.tls import Copy
from ._module import Module
from ._postgresql.engine import PostgreSQL

ENGINES: list[Engine] = [Etcd(), PostgreSQL()]


def find_engine(definition: str) -> Engine | None:
    """``definition``: name of a ComponentDefinition."""
    return next((engine for engine in ENGINES if definition.startswith(engine.definition)), None)


def get_engine(definition: str) -> Engine:
    """The same, but raises ModuleError if there is none."""
    engine = find_engine(definition)
    if engine is None:
        known = " or ".join(each.definition for each in ENGINES)
        raise ModuleError(
            f"cannot work on a database with ComponentDefinition {definition}: it is not supported. Name a database "
            f"whose definition begins with {known}."
        )
    return engine


def list_databases(client: Client) -> Databases:
    """All Clusters of the control plane."""
    return split_databases(list_clusters(client), tuple(engine.definition for engine in ENGINES))


def list_tls_copies(control: Client, operator_namespace: str) -> list[Copy]:
    """Of all Clusters in the control plane. Any Cluster can name a coordinator, but not all may get its key."""
    clusters, copies = list_clusters(control), list[Copy]()
    for engine in ENGINES:
        dependence = engine.parts.dependence
        created = dependence.list_created(control, operator_namespace) if dependence else {}
        for each in split_databases(clusters, (engine.definition,)).supported:
            if each.component == engine.name and (each.key in created or not dependence):
                sources = (each.key, created.get(each.key))
                copies += [copy for copy in engine.list_tls_copies(clusters[each.key]) if copy.source in sources]
    return copies


def read_links(control: Client, operator_namespace: str) -> dict[str, Sequence[Link]]:
    """Of all databases that need any, by their keys."""
    readers = [engine.parts.read_links for engine in ENGINES if engine.parts.read_links]
    return {key: links for read in readers for key, links in read(control, operator_namespace).items()}


def guess_databases(params: Mapping[str, Any]) -> dict[Engine, Database]:
    """What the options ``namespace``, ``name`` and ``component`` would mean for each engine. With these, data planes
    can be queried without waiting for a control plane that may be dead."""
    names = (params["namespace"], params["name"])
    return {each: Database(*names, params["component"] or each.name, definition=each.definition) for each in ENGINES}


def choose_database(cluster: Mapping[str, Any] | None, params: Mapping[str, Any]) -> Database:
    """What they mean in this Cluster. If there is none, or it has no such component, the database has no members."""
    guesses = guess_databases(params)
    for engine, guess in guesses.items():
        if cluster and any(each["name"] == guess.component for each in cluster["spec"].get("componentSpecs") or []):
            database = parse_database(cluster, guess.component)
            # A copy of an addon can have any name. Then the name of the component says what it is.
            is_renamed = engine.is_addon and guess.component == engine.name and find_engine(database.definition) is None
            return replace(database, definition=guess.definition) if is_renamed or not database.definition else database
    return guesses[ENGINES[0]]


def read_database(client: Client, params: Mapping[str, Any]) -> Database:
    """The same from the control plane. Raises ModuleError if it has no members."""
    return choose_database(read_cluster(client, params), params)


def read_cluster(client: Client, params: Mapping[str, Any]) -> dict[str, Any]:
    """Its Cluster. Raises ModuleError if it has no members."""
    cluster = client.get(cluster_path(params["namespace"], params["name"]))
    database = choose_database(cluster, params)
    if cluster and database.replicas and database.placement:
        return dict(cluster)
    name = f"{params['namespace']}/{params['name']}"
    reason = f"it has no component {database.component} with a placement" if cluster else "it does not exist"
    raise ModuleError(f"{client.context}: cannot find the members of Cluster {name}: {reason}. Check its name.")


def read_named_databases(control: Client, keys: Sequence[str]) -> list[Database]:
    """Return the databases of these Clusters, each as namespace/name, without those that are gone or being deleted."""
    databases = []
    for key in keys:
        namespace, _slash, name = key.partition("/")
        cluster = control.get(cluster_path(namespace, name))
        if cluster and not cluster["metadata"].get("deletionTimestamp"):
            databases.append(choose_database(cluster, {"namespace": namespace, "name": name, "component": ""}))
    return databases


def dismiss_members(client: Client, key: str) -> None:
    """Let the members of a Cluster that is deleted stop in this data plane, without waiting for each other.

    ``key``: its namespace/name. Raises ApiError.
    """
    namespace, _slash, name = key.partition("/")
    for engine in ENGINES:
        for pod in list_member_pods(client, namespace, name, engine.name) if engine.parts.dismiss else ():
            dismiss_member(client, pod["metadata"])


def dismiss_member(client: Client, metadata: Mapping[str, Any]) -> None:
    """Let the Pod with this metadata stop without waiting for its turn. Any Pod may be given."""
    component = (metadata.get("labels") or {}).get(COMPONENT_LABEL)
    for engine in ENGINES:
        if engine.name == component and engine.parts.dismiss:
            engine.parts.dismiss(client, metadata["namespace"], metadata["name"])


def prepare_return(
    module: Module, control: Client, clients: Mapping[str, Client], returning: Collection[str] = ()
) -> list[str]:
    """``Returning.prepare`` of all engines."""
    parts = [engine.parts.returning for engine in ENGINES if engine.parts.returning]
    return [member for part in parts for member in part.prepare(module, control, clients, returning)]
