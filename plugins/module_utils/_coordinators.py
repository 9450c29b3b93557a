# Private to this collection.
"""Connect databases with their coordinators, such as a PostgreSQL with the etcd that has its leader key."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from ._contexts import Contexts
from ._engines import ENGINES, choose_database, get_engine
from ._kube.client import Client
from ._kube.errors import ModuleError
from ._kubeblocks.clusters import cluster_path, list_clusters, split_databases
from ._kubeblocks.engine import Dependence
from ._kubeblocks.marks import read_unavailable_contexts
from ._kubeblocks.store import Store
from ._module import Module


def open_store(module: Module, control: Client, key: str) -> Store | None:
    """Return an object that manages the users of the coordinator ``key``, or None if it has no Cluster.

    ``key`` is ``namespace/name``. Raises ModuleError if the engine of that Cluster cannot be a coordinator, and
    ApiError.
    """
    namespace, _slash, name = key.partition("/")
    cluster = control.get(cluster_path(namespace, name))
    if cluster is None:
        return None
    database = choose_database(cluster, {"namespace": namespace, "name": name, "component": ""})
    marked = read_unavailable_contexts(control, module.params["operator_namespace"])
    engine = get_engine(database.definition)
    connect = engine.require(engine.parts.open_store, database, "keep the keys of another database in")
    return connect(Contexts(module.params).clients(), database, marked)


def list_dependents(control: Client, key: str = "") -> list[tuple[Dependence, Mapping[str, Any]]]:
    """Read the Clusters of the control plane, and return the databases whose coordinator is ``key``.

    ``key`` is ``namespace/name``, and by default any coordinator counts. Each database is a pair of its engine's
    ``Dependence`` and its Cluster.
    """
    return select_dependents(list_clusters(control), key)


def select_dependents(
    clusters: Mapping[str, Mapping[str, Any]], key: str = ""
) -> list[tuple[Dependence, Mapping[str, Any]]]:
    """Return those databases among these Clusters whose coordinator is ``key``.

    ``key`` and the keys of ``clusters`` are ``namespace/name``. By default any coordinator counts. Each database is a
    pair of its engine's ``Dependence`` and its Cluster.
    """
    found = []
    for database in split_databases(clusters, tuple(engine.definition for engine in ENGINES)).supported:
        dependence = get_engine(database.definition).parts.dependence
        cluster = clusters[f"{database.namespace}/{database.name}"]
        if dependence and key in ("", dependence.get_coordinator(cluster)):
            found.append((dependence, cluster))
    return found


def require_usable_version(control: Client, key: str, version: str) -> None:
    """Raise ModuleError if a database that depends on the coordinator ``key`` could not use this version of it."""
    lines = [
        f"{cluster['metadata']['namespace']}/{cluster['metadata']['name']} uses {finding}"
        for dependence, cluster in list_dependents(control, key)
        for finding in dependence.check_version(cluster, version)
    ]
    if lines:
        raise ModuleError("\n  ".join([f"{key}: cannot update it to {version}, and nothing was changed:", *lines]))


def delete_remains(module: Module, control: Client, is_meant: Callable[[str], bool]) -> list[str]:
    """Delete the remains of databases that had a coordinator and whose Clusters are gone.

    Only the databases whose ``namespace/name`` is accepted by ``is_meant`` count, and only if they have no Pod and no
    volume left. Returns the ``namespace/name`` of each. In check mode, nothing is deleted.
    """
    stores = partial(open_store, module, control)
    parts = [engine.parts.dependence for engine in ENGINES if engine.parts.dependence]
    return [key for part in parts for key in part.delete_remains(module, control, stores, is_meant)]
