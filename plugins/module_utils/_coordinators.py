# Private to this collection.
"""Connects databases with those that elect their leaders, such as a PostgreSQL with its etcd."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ._contexts import Contexts
from ._engines import ENGINES, choose_database, get_engine
from ._kube.client import Client
from ._kube.errors import ApiError, ModuleError
from ._kube.parallel import query_all
from ._kubeblocks.cluster_copies import list_copies
from ._kubeblocks.clusters import cluster_path, list_clusters, split_databases
from ._kubeblocks.marks import list_unmarked, read_unavailable_contexts
from ._kubeblocks.rules.agreement import choose_version, list_versions
from ._kubeblocks.rules.engine import Engine, Hold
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


def require_closed_start(module: Module, control: Client, key: str) -> None:
    """Raises ModuleError if clients could reach a new coordinator before ``hold_dependents``. While a cluster is
    marked, the Services of the deleted one stay, with their open port."""
    is_new = control.get(cluster_path(*key.split("/"))) is None
    if (
        is_new
        and list_dependents(control, key)
        and read_unavailable_contexts(control, module.params["operator_namespace"])
    ):
        raise ModuleError(
            f"{key}: cannot create it again while a cluster is marked: another database still uses it, and any of its "
            "members could become the primary. Run failback first."
        )


def list_holds(module: Module, control: Client, key: str) -> list[Hold]:
    """For a restore. Also of databases that a new control plane has not taken over, if two data planes know them."""
    contexts, known = Contexts(module.params), list_clusters(control)
    available = list_unmarked(module.params, control)
    found = query_all(available, lambda name: list_copies(contexts.client(name)), contexts.timeout)[0]
    for name in {name for copies in found.values() for name in copies} - known.keys():
        versions = list_versions({context: copies[name] for context, copies in found.items() if name in copies})
        known |= {name: version.content} if (version := choose_version(versions, 0, ())) else {}
    return [hold for engine, cluster in select_dependents(known, key) if (hold := engine.make_hold(cluster))]


def hold_dependents(module: Module, control: Client, key: str) -> dict[str, Any]:
    """If a coordinator was deleted and created again, before clients can reach it."""
    changed = False
    for engine, cluster in list_dependents(control, key):
        own, store = control.get(cluster_path(*key.split("/"))), open_store(module, control, key)
        if store and own["metadata"]["creationTimestamp"] > cluster["metadata"]["creationTimestamp"]:
            changed |= engine.hold_if_unknown(module, control, cluster, store)
    return {"changed": changed}


def resume_dependents(module: Module, control: Client, key: str = "") -> bool:
    """Returns whether something was changed. Errors are warnings, because the coordinator may need this run first."""
    changed = False
    for engine, cluster in list_dependents(control, key):
        try:
            store = open_store(module, control, engine.get_coordinator(cluster))
            changed |= bool(store and engine.resume(module, control, cluster, store))
        except (ApiError, ModuleError) as problem:
            module.warn(
                f"{cluster['metadata']['name']}: it may still wait for the end of a restore. Run site later: {problem}"
            )
    return changed
