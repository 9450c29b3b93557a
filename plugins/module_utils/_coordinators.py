# Private to this collection.
"""Connect databases with their coordinators, such as a PostgreSQL with the etcd that has its leader key."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from ._contexts import Contexts
from ._engines import ETCD, POSTGRESQL, choose_database, get_engine
from ._etcd.coordinator import EtcdCoordinator
from ._kube.client import Client
from ._kube.errors import ModuleError
from ._kubeblocks.clusters import cluster_path, list_clusters, split_databases
from ._kubeblocks.coordinator import Coordinator
from ._kubeblocks.marks import read_unavailable_contexts
from ._module import Module
from ._postgresql import remains
from ._postgresql.rules.checks import check_etcd_version
from ._postgresql.rules.setup import get_setup
from ._spec.shared import DatabaseName


def open_coordinator(module: Module, control: Client, key: str) -> Coordinator | None:
    """Read the Cluster of the etcd ``key``, and return an object that manages its users, or None if it does not exist.

    ``key`` is ``namespace/name``. Raises ModuleError if that Cluster is no etcd, and ApiError.
    """
    name = DatabaseName.parse(key)
    cluster = control.get(cluster_path(name.namespace, name.name))
    if cluster is None:
        return None
    database = choose_database(cluster, name)
    marked = read_unavailable_contexts(control, module.spec.operator_namespace)
    if get_engine(database.definition) is not ETCD:
        raise ModuleError(
            f"{key}: cannot keep the keys of a PostgreSQL in it, because it is no etcd. Correct postgresql_etcd."
        )
    return EtcdCoordinator(Contexts(module.spec).clients(), database, marked)


def list_dependents(control: Client, key: str = "") -> list[Mapping[str, Any]]:
    """Read the Cluster of each PostgreSQL that uses the etcd ``key``, or of every PostgreSQL if ``key`` is empty.

    ``key`` is ``namespace/name``. Raises ApiError, and ModuleError if the Cluster of any PostgreSQL has no valid setup,
    whichever etcd it uses.
    """
    return select_dependents(list_clusters(control), key)


def select_dependents(clusters: Mapping[str, Mapping[str, Any]], key: str = "") -> list[Mapping[str, Any]]:
    """Return those Clusters that are a PostgreSQL with the etcd ``key``, or with any etcd if ``key`` is empty.

    ``clusters`` are by ``namespace/name``. Raises ModuleError if a Cluster has no valid setup.
    """
    databases = split_databases(clusters, (POSTGRESQL.definition,)).supported
    found = [clusters[f"{database.namespace}/{database.name}"] for database in databases]
    return [cluster for cluster in found if key in ("", get_setup(cluster).etcd)]


def require_usable_version(control: Client, key: str, version: str) -> None:
    """Raise ModuleError if the Patroni of a PostgreSQL that uses the etcd ``key`` may not work with this version.

    ``key`` is ``namespace/name``, and ``version`` is the version of etcd. The check passes if that version or the
    version of Patroni is unknown. The Clusters are read from the control plane, which can raise ApiError.
    """
    lines = [
        f"{cluster['metadata']['namespace']}/{cluster['metadata']['name']} uses {finding}"
        for cluster in list_dependents(control, key)
        for finding in check_etcd_version(get_setup(cluster), version)
    ]
    if lines:
        raise ModuleError("\n  ".join([f"{key}: cannot update it to {version}, and nothing was changed:", *lines]))


def delete_remains(module: Module, control: Client, is_meant: Callable[[str], bool]) -> list[str]:
    """Delete the remains of databases that had a coordinator and whose Clusters are gone.

    Only the databases whose ``namespace/name`` is accepted by ``is_meant`` count, and only if they have no Pod and no
    volume left. Returns the ``namespace/name`` of each. In check mode, nothing is deleted.
    """
    return remains.delete_remains(module, control, partial(open_coordinator, module, control), is_meant)
