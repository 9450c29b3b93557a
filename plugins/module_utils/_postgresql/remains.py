# Private to this collection.
"""Delete what a PostgreSQL leaves behind when its Cluster is deleted, and objects that it no longer uses.

The record of setups, a ConfigMap in the operator's namespace of the control plane, says what there is to delete.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import replace
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.objects import collection_path, object_path
from .._kube.ownership import OWN_LABELS, is_own_object, make_selector
from .._kubeblocks.cluster_copies import delete_copy
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.coordinator import OpenCoordinator
from .._kubeblocks.credentials import list_logins, read_credentials
from .._kubeblocks.keepers import delete_keeper
from .._kubeblocks.members import has_members
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.tls import TRUSTED, get_ca_name, get_files_name, make_labels
from .._kubeblocks.tls import read_files
from .._module import Module
from .._run_lock import hold_lock
from .._spec.shared import DatabaseName
from .rules import logins
from .rules.objects import (
    LABEL,
    get_etcd_secret_name,
    get_secret_name,
    get_store_secret_name,
    make_secret,
    make_store_secret,
    render,
)
from .rules.proxy import make_proxy
from .rules.settings import POSTGRESQL
from .rules.setup import Setup, get_setup, parse_setup

_RECORD = "kubeblocks-multicluster-postgresql"
_DEFINITIONS = collection_path("apps.kubeblocks.io/v1", "ComponentDefinition")
_KINDS = (("apps/v1", "Deployment"), ("v1", "Service"), ("v1", "Secret"), ("v1", "ConfigMap"))


def read_setups(control: Client, namespace: str) -> dict[str, Setup]:
    """Return the setup of each PostgreSQL in the record of setups, by ``namespace/name``.

    ``namespace`` is that of the operator. These setups lack their parameters, values and restore. Raises ApiError.
    """
    data = (control.get(object_path(make_record(namespace, {}))) or {}).get("data") or {}
    return {key.replace("_", "/"): parse_setup(text) for key, text in data.items()}


def list_etcds(control: Client, namespace: str) -> dict[str, str]:
    """Return the coordinator of each PostgreSQL in the record of setups, with both as ``namespace/name``."""
    return {key: setup.etcd for key, setup in read_setups(control, namespace).items()}


def extend_record(control: Client, namespace: str, database: Database, setup: Setup) -> dict[str, Any]:
    """Read the record of setups, and return its ConfigMap with the setup of this database added or replaced.

    Nothing is written. ``namespace`` is that of the operator. Raises ApiError.
    """
    return make_record(namespace, read_setups(control, namespace) | {database.key: setup})


def make_record(namespace: str, setups: Mapping[str, Setup]) -> dict[str, Any]:
    """Return the ConfigMap with the record of these setups, which are by ``namespace/name``.

    The parameters, their values from the trial and the source of a restore are left out. ``namespace`` is that of the
    operator.
    """
    metadata = {"namespace": namespace, "name": _RECORD, "labels": dict(OWN_LABELS)}
    data = {
        key.replace("/", "_"): str(replace(setup, parameters={}, values={}, restore={}))
        for key, setup in setups.items()
    }
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def delete_remains(
    module: Module, control: Client, open_coordinator: OpenCoordinator, is_meant: Callable[[str], bool]
) -> list[str]:
    """Delete the remains of each PostgreSQL whose Cluster is gone, and return their names as ``namespace/name``.

    Only the databases in the record of setups whose name ``is_meant`` accepts are considered. Nothing is deleted of a
    database that still has a Pod or a volume. ``open_coordinator`` opens the coordinator. Check mode only returns the
    names. Raises ApiError and ModuleError.
    """
    namespace = module.spec.operator_namespace
    contexts = Contexts(module.spec)
    deleted = []
    for key in filter(is_meant, read_setups(control, namespace)):
        database = Database(key.partition("/")[0], key.partition("/")[2], POSTGRESQL)
        path = cluster_path(database.namespace, database.name)
        if control.get(path):
            continue
        clients = [contexts.client(name) for name in contexts.data]
        with nullcontext() if module.check_mode else hold_lock(module, control, namespace, []):
            if control.get(path) or any(has_members(client, database) for client in clients):
                continue
            if not module.check_mode:
                _delete(module, control, clients, database, open_coordinator)
        deleted.append(key)
    return deleted


def _delete(
    module: Module, control: Client, clients: Sequence[Client], database: Database, open_coordinator: OpenCoordinator
) -> None:
    """Delete the user and the keys of one database in its coordinator, and its objects in all clusters.

    The objects include the proxies, the keepers, the copies of the Cluster, the ComponentDefinitions, the passwords and
    the Secrets of applications. The backups in the store stay. The coordinator is skipped if it no longer exists. The
    database's entry in the record of setups is deleted last, so that the next run continues an interrupted one.
    """
    namespace = module.spec.operator_namespace
    others = read_setups(control, namespace)
    setup = others.pop(f"{database.namespace}/{database.name}")
    if coordinator := open_coordinator(setup.etcd):
        secret = module.spec.credentials_secret
        of_its_etcd = secret and replace(secret, namespace=DatabaseName.parse(setup.etcd).namespace)
        coordinator.delete_user(read_credentials(of_its_etcd), setup.scope, setup.prefix)
    record_path = object_path(logins.make_record(database, {}))
    has_logins = control.get(record_path)
    for client in clients:
        delete_keeper(client, database)
        accounts = collection_path("v1", "ServiceAccount", database.namespace)
        for path in _list_named(client, accounts, f"kb-{setup.definitions}"):
            client.delete(path)
        _delete_labelled(client, database, _KINDS, {**OWN_LABELS, LABEL: database.name})
        _delete_labelled(client, database, _KINDS[2:], make_labels(database))
        if has_logins:
            for body in list_logins(client, database.key):
                client.delete(object_path(body))
        delete_copy(client, database.namespace, database.name)
    control.delete(object_path(make_secret(database, {})))
    control.delete(object_path(make_store_secret(database, "")))
    control.delete(record_path)
    _delete_labelled(control, database, [("v1", "Secret")], make_labels(database))
    for path in _list_named(control, _DEFINITIONS, setup.definitions):
        control.delete(path)
    record = make_record(namespace, others)
    if others:
        control.apply(object_path(record), record)
    else:
        control.delete(object_path(record))


def _delete_labelled(
    client: Client, database: Database, kinds: Sequence[tuple[str, str]], labels: Mapping[str, str]
) -> None:
    """Delete the objects of these ``kinds`` that have these labels in the namespace of the database.

    Each kind is a pair of an API version and a name. A Secret is only deleted if it has one of our own names, so that a
    copy that a person has made, such as of the CA, stays.
    """
    own_secrets = _list_secret_names(database)
    for version, kind in kinds:
        path = collection_path(version, kind, database.namespace)
        for body in client.list(path, metadata_only=True, labels=make_selector(labels)):
            name = body["metadata"]["name"]
            if kind != "Secret" or name in own_secrets:
                client.delete(f"{path}/{name}", uid=body["metadata"]["uid"])


def _list_secret_names(database: Database) -> list[str]:
    """Return the names of the Secrets that this collection creates in the namespace of a PostgreSQL for its own use.

    These have its passwords, the settings of its store, its client certificate for the coordinator, its CA, its
    certificate and its record of logins. The Secrets of applications are not among them.
    """
    return [
        get_secret_name(database),
        get_store_secret_name(database),
        get_etcd_secret_name(database),
        get_ca_name(database.name),
        get_files_name(database.name),
        logins.make_record(database, {})["metadata"]["name"],
    ]


def _list_named(client: Client, path: str, prefix: str) -> list[str]:
    """Return the paths of the objects under ``path`` whose names have this prefix, unless they are being deleted.

    ``path`` is the API path of a collection, which is listed in the cluster. Each result is ``path/name``.
    """
    found = [each["metadata"] for each in client.list(path, metadata_only=True)]
    return [
        f"{path}/{each['name']}"
        for each in found
        if each["name"].startswith(prefix) and not each.get("deletionTimestamp")
    ]


def delete_unused(
    control: Client, clients: Mapping[str, Client], database: Database, setup: Setup, lock: Callable[[], object]
) -> bool:
    """Delete the ComponentDefinitions and ConfigMaps of earlier setups, and return whether any were deleted.

    If backups are off, the Secret with the keys of the store is deleted too. Call this only when all Pods are of the
    present setup. Nothing is deleted if another run has changed the setup meanwhile. Raises ApiError. ``lock`` takes
    the Lease, and is only called if there is something to delete. This must not be called in check mode.
    """
    trusted = read_files(control, database)[TRUSTED]
    files = [(each, path) for each in clients.values() for path in _list_other_files(each, database, setup, trusted)]
    definitions = _list_named(control, _DEFINITIONS, setup.definitions)
    unused = [*files, *((control, path) for path in definitions if path != f"{_DEFINITIONS}/{database.definition}")]
    if not setup.backup_image:
        for client in (control, *clients.values()):
            keys = client.get(object_path(make_store_secret(database, "")))
            unused += [(client, object_path(keys))] if keys and is_own_object(keys) else []
    if not unused:
        return False
    lock()
    if get_setup(control.get(cluster_path(database.namespace, database.name), missing_ok=False)) != setup:
        return False  # the other run may need these objects
    for client, path in unused:
        client.delete(path)
    return True


def _list_other_files(client: Client, database: Database, setup: Setup, trusted: str) -> list[str]:
    """Return the paths of the database's ConfigMaps in one data plane that the present setup does not render.

    These are API paths. ``trusted`` are the present CA certificates, on which the name of the proxies' ConfigMap
    depends.
    """
    rendered = [*render(database, setup, "").config_maps, *make_proxy(database, setup, client.context, trusted)]
    path = collection_path("v1", "ConfigMap", database.namespace)
    labels = {**OWN_LABELS, LABEL: database.name}
    names = {each["metadata"]["name"] for each in client.list(path, metadata_only=True, labels=make_selector(labels))}
    return [f"{path}/{name}" for name in sorted(names - {each["metadata"]["name"] for each in rendered})]
