# Private to this collection.
"""The record of restored databases in the control plane. It is written before any data is replaced."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NotRequired, TypedDict

from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import object_path
from .._kube.ownership import OWN_LABELS
from .clusters import cluster_path

RESTORES_CONFIG_MAP = "kubeblocks-multicluster-restores"


class Restore(TypedDict):
    """``uid``: of the Cluster. ``by`` and ``since``: who started it and when. ``source``: the member or backup with the
    data. ``revision``: up to which all writes are there. ``token``: of the new etcd. ``is_replacing``: whether members
    may already have the data of the backup. ``finished``: whether the new etcd works.

    The others exist if the etcd was continued from a member. ``given_up``: the other members, which may return with old
    data, with their contexts. ``emptied``: those of them that cannot use their old data any more. ``cluster_id``: of
    the etcd that was given up, and ``new_id``: of the new one. ``voters``: how many the former one had. ``before``: the
    restore before an interrupted one, if some of its members were not repaired yet."""

    uid: str
    by: str
    since: str
    source: str
    revision: int
    token: str
    finished: bool
    given_up: NotRequired[dict[str, str]]
    emptied: NotRequired[list[str]]
    cluster_id: NotRequired[str]
    new_id: NotRequired[str]
    voters: NotRequired[int]
    is_replacing: NotRequired[bool]
    before: NotRequired[Restore]


Restores = dict[str, Restore]  # database → its last restore


def read_restores(client: Client, namespace: str) -> Restores:
    config_map = client.get(f"/api/v1/namespaces/{namespace}/configmaps/{RESTORES_CONFIG_MAP}")
    try:
        restores: Restores = json.loads(((config_map or {}).get("data") or {}).get("restores", "{}"))
        return {database: {**entry, "finished": bool(entry["finished"])} for database, entry in restores.items()}
    except (ValueError, KeyError, TypeError, AttributeError) as problem:
        raise ModuleError(
            f"{client.context}: cannot read ConfigMap {namespace}/{RESTORES_CONFIG_MAP}: its content is invalid "
            f"({problem!r}). Restore it from a backup. It says which members have old data."
        ) from problem


def write_restore(client: Client, namespace: str, database: str, restore: Restore | None) -> None:
    """Record the restore of a database, or forget it."""
    restores = {key: entry for key, entry in read_restores(client, namespace).items() if key != database}
    if restore:
        restores[database] = restore
    body: Mapping[str, Any] = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"namespace": namespace, "name": RESTORES_CONFIG_MAP, "labels": dict(OWN_LABELS)},
        "data": {"restores": json.dumps(restores, indent=1, sort_keys=True)},
    }
    client.apply(object_path(dict(body)), body)


def read_restore(client: Client, namespace: str, database: str, uid: str) -> Restore | None:
    """The last restore of a database. ``uid``: of its Cluster, which may have been deleted and created again since."""
    restore = read_restores(client, namespace).get(database)
    return restore if restore and restore["uid"] == uid else None


def select_present(restores: Restores, clusters: Mapping[str, Mapping[str, Any] | None]) -> Restores:
    """Return the restores whose Clusters have not been deleted since. ``clusters`` has them by namespace/name."""
    uids = {name: cluster["metadata"]["uid"] for name, cluster in clusters.items() if cluster}
    return {key: restore for key, restore in restores.items() if restore["uid"] == uids.get(_get_cluster_name(key))}


def _get_cluster_name(key: str) -> str:
    """Return the namespace/name in the key of a database, which may go on with the name of a component."""
    return key.partition(" ")[0]


def _read_clusters(client: Client, restores: Restores) -> dict[str, dict[str, Any] | None]:
    return {name: client.get(cluster_path(*name.split("/"))) for name in map(_get_cluster_name, restores)}


def read_present_restores(client: Client, namespace: str) -> Restores:
    """Return the last restore of each database, unless its Cluster has been deleted since. Raises ApiError."""
    restores = read_restores(client, namespace)
    return select_present(restores, _read_clusters(client, restores))


def get_finished(restore: Restore | None) -> Restore | None:
    """The last restore that was finished and has members to repair."""
    finished = restore if restore is None or restore["finished"] else restore.get("before")
    return finished if finished and finished.get("given_up") else None


def list_old_members(restores: Restores) -> dict[tuple[str, str], str]:
    """Database and Pod of each member that may still start with old data while the database goes on elsewhere, with its
    context. If a restore was interrupted, theirs may be the only data, so they are not listed."""
    finished = {database: get_finished(restore) for database, restore in restores.items()}
    return {
        (database, pod): context
        for database, restore in finished.items()
        if restore
        for pod, context in restore["given_up"].items()
        if pod not in restore.get("emptied", [])
    }


def find_given_up(restores: Restores) -> set[str]:
    """Contexts with members that were given up, and are not repaired yet."""
    return {context for restore in restores.values() for context in restore.get("given_up", {}).values()}


def is_interrupted(restore: Restore | None) -> bool:
    """Whether a run was interrupted that continues an etcd from one member, which may not use its new data yet."""
    return restore is not None and "cluster_id" in restore and not restore["finished"]


def describe_unfinished(client: Client, namespace: str) -> list[str]:
    """Return a line for status for each restore that may have replaced data, and has not finished.

    There are no lines if the credential may not read the record.
    """
    try:
        unfinished = {key: restore for key, restore in read_restores(client, namespace).items() if _is_halfway(restore)}
        present = select_present(unfinished, _read_clusters(client, unfinished))
    except ApiError:
        return []
    except ModuleError as problem:
        return [str(problem).removesuffix(".")]
    return [
        f"{database}: its restore from {restore['source']} has not finished. If none is running, run restore again, "
        "with the same variables"
        for database, restore in present.items()
    ]


def _is_halfway(restore: Restore) -> bool:
    """Check whether this restore may have replaced data, and has not finished."""
    has_begun = is_interrupted(restore) or restore.get("is_replacing", False)
    return has_begun and not restore["finished"]


def make_interruption_error(database: str, restore: Restore) -> ModuleError:
    return ModuleError(
        f"{database}: its restore from {restore['source']} was interrupted. Run restore again first, with the same "
        "variables."
    )
