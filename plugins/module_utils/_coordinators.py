# Private to this collection.
"""Connects databases with those that elect their leaders, such as a PostgreSQL with its etcd."""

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
    """The coordinator namespace/name. None if it does not exist."""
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
    """Each database with this coordinator, by default with any: how it depends on it, and its Cluster."""
    return select_dependents(list_clusters(control), key)


def select_dependents(
    clusters: Mapping[str, Mapping[str, Any]], key: str = ""
) -> list[tuple[Dependence, Mapping[str, Any]]]:
    found = []
    for database in split_databases(clusters, tuple(engine.definition for engine in ENGINES)).supported:
        dependence = get_engine(database.definition).parts.dependence
        cluster = clusters[f"{database.namespace}/{database.name}"]
        if dependence and key in ("", dependence.get_coordinator(cluster)):
            found.append((dependence, cluster))
    return found


def require_usable_version(control: Client, key: str, version: str) -> None:
    """Raises ModuleError if a database could not use this version of its coordinator."""
    lines = [
        f"{cluster['metadata']['namespace']}/{cluster['metadata']['name']} uses {finding}"
        for dependence, cluster in list_dependents(control, key)
        for finding in dependence.check_version(cluster, version)
    ]
    if lines:
        raise ModuleError("\n  ".join([f"{key}: cannot update it to {version}, and nothing was changed:", *lines]))


def delete_remains(module: Module, control: Client, is_meant: Callable[[str], bool]) -> list[str]:
    """What deleted databases with a coordinator have left. Returns their keys."""
    stores = partial(open_store, module, control)
    parts = [engine.parts.dependence for engine in ENGINES if engine.parts.dependence]
    return [key for part in parts for key in part.delete_remains(module, control, stores, is_meant)]
