# Private to this collection.
"""Let a new control plane manage the databases that a lost control plane has left.

Their objects name the Component or InstanceSet of the lost control plane as their controller. KubeBlocks does not
change these objects until they name its own Component or InstanceSet, which has the same name but another UID.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import UTC, datetime
from typing import Any

from .._engines import (
    ETCD,
    POSTGRESQL,
    find_engine,
    list_databases,
)
from .._etcd.rules.configuration import get_config_map_name
from .._kube.client import Client
from .._kube.errors import ModuleError, get_reason
from .._kube.objects import collection_path, object_path
from .._kube.ownership import OWN_LABELS
from .._kube.parallel import query_all
from .._kube.wait import wait_until
from .._kubeblocks.cluster_copies import list_copies
from .._kubeblocks.clusters import Databases, list_clusters
from .._kubeblocks.definitions import wait_for_definition
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import OWNER_KINDS, Database
from .._kubeblocks.rules.services import STAND_IN_LABEL
from .._kubeblocks.tls import recover_files
from .._module import Module
from .._postgresql.engine import check_takeover
from .._spec.etcd import TakeoverSpec
from .orphans import list_kubeblocks_objects, retry_on_conflict
from .rules import takeover as rules

_LIST_SECONDS = 60.0
_OPERATOR_SECONDS = 120.0
_TAKEN_OVER = "kubeblocks.multicluster/taken-over"  # annotation, whose change makes the operator act at once


def list_objects(clients: Mapping[str, Client]) -> rules.Objects:
    """Return the objects that KubeBlocks has created in each of these clusters, by context.

    The clusters are queried in parallel. Raises ModuleError if one does not respond, because its members would be
    unknown.
    """
    answers, problems = query_all(clients, lambda context: list_kubeblocks_objects(clients[context]), _LIST_SECONDS)
    if problems:
        lines = "\n".join(f"  {context}: {get_reason(problem)}" for context, problem in problems.items())
        raise ModuleError(f"cannot find the members of databases, so nothing was changed:\n{lines}")
    return answers


def create_clusters(
    module: Module[TakeoverSpec], control: Client, clients: Mapping[str, Client], objects: rules.Objects
) -> tuple[list[str], dict[str, str]]:
    """Create the missing Cluster of each database that has members, from its copies in the data planes.

    Returns the ``namespace/name`` of the Clusters that were created, or would be in check mode, and a dictionary with
    the reason for each Cluster that could not be created. The namespace, the TLS files and the configuration of a
    Cluster are created with it. ``objects`` is the result of ``list_objects``. Raises ApiError.
    """
    existing = list_clusters(control)
    copies = {context: _read_copies(client) for context, client in clients.items()}
    created = []
    problems = dict[str, str]()
    for key, contexts in rules.list_existing_databases(objects).items():
        if key in existing:
            continue
        own = {context: of_context[key] for context, of_context in copies.items() if key in of_context}
        is_trusted = key.partition("/")[0] in (module.spec.namespace, *module.spec.namespaces)
        copy, problem = rules.choose_copy(own, contexts, module.spec.accept, is_trusted=is_trusted)
        if copy is None:
            problems[key] = problem
            continue
        cluster = copy["cluster"]
        database = parse_database(cluster, cluster["spec"]["componentSpecs"][0]["name"])
        found = rules.find_members(database, objects)
        if misfits := rules.find_misfits(database, found):
            problems[key] = f"{'; '.join(misfits)}. If etcd's member list does not have such a Pod, delete it"
            continue
        try:
            engine = find_engine(database.definition)
            if engine is POSTGRESQL and (reasons := check_takeover(cluster, clients)):
                problems[key] = "; ".join(reasons)
                continue
            if not module.check_mode:
                _create(module, control, clients, copy, database)
            created.append(key)
        except ModuleError as problem:  # the others do not depend on this one
            problems[key] = str(problem).rstrip(".")
    return created, problems


def _read_copies(client: Client) -> dict[str, dict[str, Any]]:
    """Return the copies of Clusters in one data plane, by ``namespace/name``.

    In each entry, ``cluster`` is the manifest. ``configuration`` is the data of the database's ConfigMap, which the
    operator has copied to each data plane, or None.
    """
    copies = {}
    for key, cluster in list_copies(client).items():
        database = parse_database(cluster, cluster["spec"]["componentSpecs"][0]["name"])
        path = f"/api/v1/namespaces/{database.namespace}/configmaps/{database.workload}-config"
        copies[key] = {"cluster": cluster, "configuration": (client.get(path) or {}).get("data")}
    return copies


def _create(
    module: Module, control: Client, clients: Mapping[str, Client], copy: Mapping[str, Any], database: Database
) -> None:
    """Create a Cluster in the control plane from its copy, after preparing all that the Cluster needs.

    The engine prepares the takeover, and the ComponentDefinition is awaited for up to two minutes. The namespace, the
    TLS files and the ConfigMap with the configuration of an etcd are created if they are missing. Raises ApiError and
    ModuleError. ``copy`` has the manifest as ``cluster``, and the data of that ConfigMap or None as ``configuration``.
    """
    cluster = copy["cluster"]
    engine = find_engine(database.definition or database.component)
    if engine:
        cluster = engine.prepare_takeover(control, clients, cluster, module.spec.operator_namespace)
    definition = parse_database(cluster, database.component).definition or database.component
    wait_for_definition(module, control, definition, _OPERATOR_SECONDS)
    if control.get(f"/api/v1/namespaces/{database.namespace}") is None:
        control.create("/api/v1/namespaces", {"metadata": {"name": database.namespace}})
    if engine and engine.list_tls_copies(cluster):
        recover_files(control, clients, database)
    config_maps = f"/api/v1/namespaces/{database.namespace}/configmaps"
    name = get_config_map_name(database.name)
    data = copy["configuration"]
    if engine is ETCD and data and control.get(f"{config_maps}/{name}") is None:
        control.create(config_maps, {"metadata": {"name": name, "labels": dict(OWN_LABELS)}, "data": data})
    control.create(collection_path(cluster["apiVersion"], cluster["kind"], database.namespace), cluster)


def replace_owners(module: Module, control: Client, clients: Mapping[str, Client], objects: rules.Objects) -> list[str]:
    """Change the owner references of objects in the data planes to the UIDs in the new control plane.

    The owners are then annotated, so that the operator acts at once. Returns the ``namespace/name`` of each Cluster
    whose objects were changed, or would be in check mode. Raises ModuleError if the operator does not create the owners
    of an etcd or a PostgreSQL within two minutes.
    """
    databases = list_databases(control)
    owners = _await_owners(module, control, databases, rules.list_existing_databases(objects))
    outdated = [
        (context, body) for context, bodies in objects.items() for body in bodies if rules.update_owners(body, owners)
    ]

    def update(client: Client, path: str, metadata: Mapping[str, Any]) -> None:
        references = rules.update_owners({"metadata": metadata}, owners)
        if references:
            changes = {"resourceVersion": metadata["resourceVersion"], "ownerReferences": references}
            client.patch(path, {"metadata": changes})

    changed = {
        rules.get_owner(body, reference)
        for _context, body in outdated
        for reference in body["metadata"]["ownerReferences"]
    }
    if not module.check_mode:
        for context, body in outdated:
            retry_on_conflict(clients[context], body, update)
        for kind, namespace, name in sorted(changed & owners.keys()):
            annotations = {_TAKEN_OVER: datetime.now(UTC).isoformat(timespec="seconds")}
            path = f"{collection_path(OWNER_KINDS[kind], kind, namespace)}/{name}"
            control.patch(path, {"metadata": {"annotations": annotations}})
    every = (*databases.supported, *databases.others)
    return sorted({f"{each.namespace}/{each.name}" for each in every if rules.list_expected_owners([each]) & changed})


def _await_owners(
    module: Module, control: Client, databases: Databases, running: Collection[str]
) -> dict[rules.Key, str]:
    """Wait until the operator has created the Components and InstanceSets, and return the UIDs of all of them.

    The UIDs are keyed by kind, namespace and name. The operator creates the objects soon after their Cluster. Only
    those of the Clusters in ``running`` are awaited. A timeout raises ModuleError for a supported database, and is a
    warning for any other. Check mode does not wait.
    """
    owners: dict[rules.Key, str] = {}
    expected = rules.list_expected_owners(
        each for each in (*databases.supported, *databases.others) if f"{each.namespace}/{each.name}" in running
    )

    def find_missing() -> list[str]:
        owners.update(
            ((kind, body["metadata"]["namespace"], body["metadata"]["name"]), body["metadata"]["uid"])
            for kind, api_version in OWNER_KINDS.items()
            for body in control.list(collection_path(api_version, kind), metadata_only=True)
        )
        return [f"{kind} {namespace}/{name}" for kind, namespace, name in sorted(expected - owners.keys())]

    timeout = 0 if module.check_mode else _OPERATOR_SECONDS
    missing = wait_until(find_missing, timeout, module.display, subject="waiting for")
    if missing and not module.check_mode:
        message = (
            f"{control.context}: the operator has not created {', '.join(missing)} within {_OPERATOR_SECONDS:g} s. "
            "Check its log, then run again."
        )
        # Other databases may need an addon that the new control plane does not have yet.
        if (expected - owners.keys()) & rules.list_expected_owners(databases.supported):
            raise ModuleError(message)
        module.warn(message)
    return owners


def delete_stand_ins(module: Module, clients: Mapping[str, Client], objects: rules.Objects) -> bool:
    """Delete the stand-in Services among the objects, which remain from the marks of the lost control plane.

    Returns whether there were any. Check mode deletes nothing.
    """
    stand_ins = [
        (clients[context], body)
        for context, bodies in objects.items()
        for body in bodies
        if STAND_IN_LABEL in (body["metadata"].get("labels") or {})
    ]
    if not module.check_mode:
        for client, body in stand_ins:
            client.delete(object_path(dict(body)), uid=body["metadata"]["uid"])
    return bool(stand_ins)
