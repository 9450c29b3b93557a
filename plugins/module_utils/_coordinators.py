# Private to this collection.
"""Connects databases with those that elect their leaders, such as a PostgreSQL with its etcd."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ._contexts import Contexts
from ._engines import ENGINES, choose_database, get_engine
from ._kube.client import Client
from ._kubeblocks.clusters import cluster_path, list_clusters, split_databases
from ._kubeblocks.marks import read_unavailable_contexts
from ._kubeblocks.rules.engine import Engine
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
    return get_engine(database.definition).open_store(Contexts(module.params).clients(), database, marked)


def list_dependents(control: Client, key: str = "") -> list[tuple[Engine, Mapping[str, Any]]]:
    """Engine and Cluster of each database with this coordinator, by default with any."""
    return select_dependents(list_clusters(control), key)


def select_dependents(
    clusters: Mapping[str, Mapping[str, Any]], key: str = ""
) -> list[tuple[Engine, Mapping[str, Any]]]:
    databases = split_databases(clusters, tuple(engine.definition for engine in ENGINES))
    pairs = [(get_engine(each.definition), clusters[f"{each.namespace}/{each.name}"]) for each in databases.supported]
    return [
        (engine, cluster) for engine, cluster in pairs if (own := engine.get_coordinator(cluster)) and key in ("", own)
    ]
