# Private to this collection.
"""Give a new cluster the ConfigMaps and Services of a database that the operator does not create there again."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import collection_path
from .._kube.ownership import make_selector
from .._kube.parallel import query_all
from .._module import Module
from .rules.database import OWNER_KINDS, Database
from .rules.missing_objects import list_needed, plan_copies

_KINDS = ("ConfigMap", "Service")
_SECONDS = 30.0


def find_missing_objects(
    module: Module, control: Client, clients: Mapping[str, Client], database: Database
) -> list[tuple[str, dict[str, Any]]]:
    """Return the context and the manifest of each ConfigMap or Service to copy into a cluster that lacks it.

    ``clients`` are those of the clusters with members, and clusters that do not respond are left out. Only objects of
    the operator count, and nothing is written. An object that is not the same in most clusters is left out with a
    warning. If the members need that object, ModuleError is raised until a person accepts it. Raises ApiError for the
    control plane.
    """
    objects, _errors = query_all(clients, lambda context: _list_objects(clients[context], database), _SECONDS)
    owners = read_owners(control, database)
    clusters = len({*map(database.get_context, database.pods)})
    copies, doubts = plan_copies(
        objects, owners, clusters, module.spec.accept, has_unique_services=database.has_unique_services
    )
    if doubts.keys() & list_needed(database):
        raise ModuleError("\n".join([f"{database.key}: cannot create what its members need:", *doubts.values()]))
    for doubt in doubts.values():
        module.warn(doubt)
    return copies


def read_owners(control: Client, database: Database) -> set[str]:
    """Return the UIDs of a database's Component and InstanceSet in the control plane, as far as they exist.

    These two own the objects that the operator creates in the data planes. Raises ApiError.
    """
    paths = [
        f"{collection_path(api_version, kind, database.namespace)}/{database.workload}"
        for kind, api_version in OWNER_KINDS.items()
    ]
    return {body["metadata"]["uid"] for path in paths if (body := control.get(path))}


def describe_copy(context: str, body: Mapping[str, Any]) -> str:
    """Return the line that tells the user that an object is copied into this context from the other clusters."""
    return f"{context}: create {body['kind']} {body['metadata']['name']}, which the other clusters have"


def create_missing_objects(
    module: Module, control: Client, clients: Mapping[str, Client], database: Database
) -> list[str]:
    """Copy the operator's ConfigMaps and Services of a database from the other clusters into each that lacks them.

    An object is copied if most clusters have the same one, or if a person has accepted it. Displays and returns a line
    for each copy. This writes in check mode too. Raises ApiError, and ModuleError if the members need an object that a
    person must accept first.
    """
    created = []
    for context, body in find_missing_objects(module, control, clients, database):
        clients[context].create(collection_path("v1", body["kind"], database.namespace), body)
        created.append(describe_copy(context, body))
        module.display(created[-1])
    return created


def _list_objects(client: Client, database: Database) -> list[dict[str, Any]]:
    """Return the ConfigMaps and Services in one cluster that have the labels of a database or of its InstanceSet."""
    selectors = (database.labels, {"workloads.kubeblocks.io/instance": database.workload})
    found = {}
    for kind in _KINDS:
        for labels in selectors:
            for body in client.list(collection_path("v1", kind, database.namespace), labels=make_selector(labels)):
                found[kind, body["metadata"]["name"]] = {**body, "apiVersion": "v1", "kind": kind}
    return list(found.values())
