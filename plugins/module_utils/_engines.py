# Private to this collection.
"""List the two database engines, and find out which engine and which database a Cluster has."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ._etcd.engine import Etcd
from ._kube.client import Client
from ._kube.errors import ModuleError
from ._kube.ownership import is_being_deleted
from ._kubeblocks.clusters import Databases, cluster_path, list_clusters, split_databases
from ._kubeblocks.engine import Engine
from ._kubeblocks.members import list_member_pods
from ._kubeblocks.rules.cluster_object import parse_database
from ._kubeblocks.rules.database import COMPONENT_LABEL, Database
from ._kubeblocks.rules.formats import check_format
from ._kubeblocks.rules.tls import Copy
from ._kubeblocks.volumes import remove_finalizer
from ._postgresql.engine import PostgreSQL
from ._postgresql.patroni import dismiss
from ._postgresql.remains import list_etcds
from ._postgresql.rules.setup import get_setup
from ._spec.shared import DatabaseName

ETCD = Etcd()
POSTGRESQL = PostgreSQL()
ENGINES: tuple[Engine, ...] = (ETCD, POSTGRESQL)


def find_engine(definition: str) -> Engine | None:
    """Return the engine whose ``definition`` is a prefix of this name of a ComponentDefinition, or None if none is."""
    return next((engine for engine in ENGINES if definition.startswith(engine.definition)), None)


def get_engine(definition: str) -> Engine:
    """Return the engine whose ``definition`` is a prefix of this ComponentDefinition's name, or raise ModuleError."""
    engine = find_engine(definition)
    if engine is None:
        known = " or ".join(each.definition for each in ENGINES)
        raise ModuleError(
            f"cannot work on a database with ComponentDefinition {definition}: it is not supported. Name a database "
            f"whose definition begins with {known}."
        )
    return engine


def list_databases(client: Client) -> Databases:
    """Read all Clusters of the control plane, and return each of their components as a database.

    The result has each etcd and PostgreSQL in ``supported``, and all other components in ``others``.
    """
    return split_databases(list_clusters(client), tuple(engine.definition for engine in ENGINES))


def list_tls_copies(control: Client, operator_namespace: str) -> list[Copy]:
    """Return the Secrets with certificates that the members of all databases in the control plane should have.

    Each Copy describes one Secret by its name, its database and the source of its files, and has no content. Any
    Cluster can name a coordinator, but not all may get its key. So a database with a coordinator only counts if this
    collection has created it, and only gets the files of the coordinator that was recorded for it in
    ``operator_namespace``.
    """
    clusters = list_clusters(control)
    coordinators = list_etcds(control, operator_namespace)
    copies = []
    for engine in ENGINES:
        for database in split_databases(clusters, (engine.definition,)).supported:
            if database.component == engine.name and (engine is ETCD or database.key in coordinators):
                sources = (database.key, coordinators.get(database.key))
                copies += [copy for copy in engine.list_tls_copies(clusters[database.key]) if copy.source in sources]
    return copies


def guess_databases(name: DatabaseName) -> dict[Engine, Database]:
    """Map each of the two engines to the Database that ``name`` would be if it had that engine.

    No cluster is asked, so the databases have no members and no placement. If ``name`` has no ``component``, the
    component has the name of the engine. With these guesses, data planes can be queried without waiting for a control
    plane that may be dead.
    """
    names = (name.namespace, name.name)
    return {each: Database(*names, name.component or each.name, definition=each.definition) for each in ENGINES}


def choose_database(cluster: Mapping[str, Any] | None, name: DatabaseName) -> Database:
    """Return the component ``name.component`` of this Cluster object as a Database, without asking a cluster.

    If ``name`` has no component, the one named ``etcd`` or else ``postgresql`` is taken. If ``cluster`` is None or has
    no such component, the result is an etcd without members, and no error is raised.
    """
    guesses = guess_databases(name)
    for engine, guess in guesses.items():
        if cluster and any(each["name"] == guess.component for each in cluster["spec"].get("componentSpecs") or []):
            database = parse_database(cluster, guess.component)
            # A copy of an addon can have any name. Then the name of the component says what it is.
            is_renamed = engine.is_addon and guess.component == engine.name and find_engine(database.definition) is None
            return replace(database, definition=guess.definition) if is_renamed or not database.definition else database
    return guesses[ENGINES[0]]


def read_database(client: Client, name: DatabaseName) -> Database:
    """Read the Cluster ``name`` from the control plane, and return its etcd or PostgreSQL as a Database.

    A ``component`` in ``name`` chooses among its components. Raises ModuleError if the Cluster does not exist, or if
    the database has no members or no placement.
    """
    return choose_database(read_cluster(client, name), name)


def read_cluster(client: Client, name: DatabaseName) -> dict[str, Any]:
    """Read the Cluster that this name means from the control plane, for a module that may change the database.

    Raises ModuleError if the Cluster does not exist, if the database that its ``component`` means has no members or no
    placement, or if it is a PostgreSQL whose setup has another format.
    """
    cluster = client.get(cluster_path(name.namespace, name.name))
    database = choose_database(cluster, name)
    if not (cluster and database.replicas and database.placement):
        reason = f"it has no component {database.component} with a placement" if cluster else "it does not exist"
        raise ModuleError(f"{client.context}: cannot find the members of Cluster {name.key}: {reason}. Check its name.")
    if get_engine(database.definition) is POSTGRESQL and (
        findings := check_format(name.key, get_setup(cluster).format)
    ):
        raise ModuleError(str(findings[0]))
    return dict(cluster)


def read_named_databases(control: Client, keys: Sequence[str]) -> list[Database]:
    """Read the databases of the Clusters ``keys`` from the control plane, without those that are gone.

    Each key is ``namespace/name``. A Cluster that is being deleted counts as gone.
    """
    databases = []
    for key in keys:
        name = DatabaseName.parse(key)
        cluster = control.get(cluster_path(name.namespace, name.name))
        if cluster and not is_being_deleted(cluster):
            databases.append(choose_database(cluster, name))
    return databases


def dismiss_members(client: Client, key: str) -> None:
    """Let the members of a Cluster that is deleted stop in this data plane, without waiting for each other.

    ``key`` is the ``namespace/name`` of the Cluster. This creates a file in each member of a PostgreSQL, so that the
    member does not wait for its turn. It deletes no Pod, and does nothing for an etcd. A member that cannot be reached
    is skipped. Raises ApiError if the Pods cannot be listed or changed.
    """
    namespace, _slash, name = key.partition("/")
    for pod in list_member_pods(client, namespace, name, POSTGRESQL.name):
        dismiss_member(client, pod["metadata"])


def dismiss_member(client: Client, metadata: Mapping[str, Any]) -> None:
    """Let the Pod with this metadata stop without waiting for its turn, once it is deleted.

    Any Pod may be given. Nothing happens unless it is a member of a PostgreSQL, which takes turns. A file is then
    created in the member, and an error of that request is ignored. The finalizer of a killed run that was replacing the
    member's volume is removed, which can raise ApiError. The Pod is not deleted.
    """
    if (metadata.get("labels") or {}).get(COMPONENT_LABEL) == POSTGRESQL.name:
        dismiss(client, metadata["namespace"], metadata["name"])
        remove_finalizer(client, metadata)
