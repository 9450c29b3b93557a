# Private to this collection.
"""Read and write the record of restores, a ConfigMap in the control plane with each database's last restore.

The record is written before any data is replaced.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NotRequired, TypedDict

from .._findings.finding import Finding, Severity
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import object_path
from .._kube.ownership import OWN_LABELS
from .clusters import cluster_path

RESTORES_CONFIG_MAP = "kubeblocks-multicluster-restores"


class Restore(TypedDict):
    """Describe the last restore of an etcd, and how far it has got.

    The optional keys other than ``is_replacing`` exist if the etcd was continued from one of its members.
    """

    uid: str  # the UID of the Cluster
    by: str  # who started the restore
    since: str  # when the restore was started
    source: str  # the member or the backup that has the data
    revision: int  # the revision up to which all writes are there
    token: str  # the cluster token of the new etcd
    finished: bool  # whether the new etcd works
    given_up: NotRequired[dict[str, str]]  # each other member, which may return with old data → its context
    emptied: NotRequired[list[str]]  # the members in given_up that can no longer use their old data
    cluster_id: NotRequired[str]  # the cluster ID of the etcd that was given up
    new_id: NotRequired[str]  # the cluster ID of the new etcd
    voters: NotRequired[int]  # how many voters the etcd had that was given up
    is_replacing: NotRequired[bool]  # whether members may already have the data of the backup
    before: NotRequired[Restore]  # the restore before an interrupted one, if some of its members are not repaired yet


Restores = dict[str, Restore]  # database → its last restore


def read_restores(client: Client, namespace: str) -> Restores:
    """Return the last restore of each database by its key, from the record in the operator's namespace.

    The result is empty without a record of restores. Raises ApiError, and ModuleError if the content is invalid.
    """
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
    """Write the entry of one database into the record of restores, or remove the entry if ``restore`` is None.

    ``database`` is the key of the database. Raises ApiError, and ModuleError if the existing record is invalid.
    """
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
    """Return the last restore of a database, or None if it has none since its Cluster was created.

    ``uid`` is the UID of the present Cluster, because the Cluster may have been deleted and created again since a
    restore. Raises ApiError, and ModuleError if the record of restores is invalid.
    """
    restore = read_restores(client, namespace).get(database)
    return restore if restore and restore["uid"] == uid else None


def select_present(restores: Restores, clusters: Mapping[str, Mapping[str, Any] | None]) -> Restores:
    """Return the restores whose Cluster still exists with the UID that it had at the restore.

    ``clusters`` has the present Clusters by ``namespace/name``.
    """
    uids = {name: cluster["metadata"]["uid"] for name, cluster in clusters.items() if cluster}
    return {key: restore for key, restore in restores.items() if restore["uid"] == uids.get(_get_cluster_name(key))}


def _get_cluster_name(key: str) -> str:
    """Return the ``namespace/name`` in the key of a database, such as ``shop/db`` for ``shop/db component``."""
    return key.partition(" ")[0]


def _read_clusters(client: Client, restores: Restores) -> dict[str, dict[str, Any] | None]:
    """Return the Cluster of each restored database by ``namespace/name``, with None if it does not exist."""
    return {name: client.get(cluster_path(*name.split("/"))) for name in map(_get_cluster_name, restores)}


def read_present_restores(client: Client, namespace: str) -> Restores:
    """Return the last restore of each database, unless its Cluster has been deleted since.

    Raises ApiError, and ModuleError if the record of restores is invalid.
    """
    restores = read_restores(client, namespace)
    return select_present(restores, _read_clusters(client, restores))


def get_finished(restore: Restore | None) -> Restore | None:
    """Return the last finished restore if it has given up members that are not repaired yet, or else None.

    That is ``restore`` itself if it has finished, and otherwise the restore before it.
    """
    finished = restore if restore is None or restore["finished"] else restore.get("before")
    return finished if finished and finished.get("given_up") else None


def list_old_members(restores: Restores) -> dict[tuple[str, str], str]:
    """Return the members that a finished restore has given up, and that could still start with their old data.

    The result maps the key of the database and the name of the Pod to the member's context. The members that an
    interrupted restore gives up are not listed, because theirs may be the only data.
    """
    finished = {database: get_finished(restore) for database, restore in restores.items()}
    return {
        (database, pod): context
        for database, restore in finished.items()
        if restore
        for pod, context in restore["given_up"].items()
        if pod not in restore.get("emptied", [])
    }


def find_given_up(restores: Restores) -> set[str]:
    """Return the contexts with members that the last restore of a database has given up, and that are not repaired.

    Unlike in ``list_old_members``, a restore that has not finished counts too, and so do members that can no longer use
    their old data. The restore ``before`` an interrupted one does not count.
    """
    return {context for restore in restores.values() for context in restore.get("given_up", {}).values()}


def is_interrupted(restore: Restore | None) -> bool:
    """Return whether a restore that continues an etcd from one member has begun and has not finished.

    That member may not use its new data yet. For a restore from a backup, the result is always False.
    """
    return restore is not None and "cluster_id" in restore and not restore["finished"]


def describe_unfinished(client: Client, namespace: str) -> list[Finding]:
    """Return a finding for status for each restore that may have replaced data, and has not finished.

    Restores of Clusters that were deleted since are left out. There are no findings if a request fails, for example
    because the credential may not read the record. An invalid record causes one finding, and no error.
    """
    try:
        unfinished = {key: restore for key, restore in read_restores(client, namespace).items() if _is_halfway(restore)}
        present = select_present(unfinished, _read_clusters(client, unfinished))
    except ApiError:
        return []
    except ModuleError as problem:
        return [Finding("status.unfinished_restore", "restores", str(problem).removesuffix("."), severity=Severity.ACT)]
    findings = []
    for database, restore in present.items():
        message = f"its restore from {restore['source']} has not finished"
        cure = "If none is running, run restore again, with the same variables"
        findings.append(Finding("status.unfinished_restore", database, message, "", cure, Severity.ACT))
    return findings


def _is_halfway(restore: Restore) -> bool:
    """Return whether this restore may have replaced data, and has not finished.

    A restore from a member may have done so from its start, and one from a backup once it has ``is_replacing``.
    """
    has_begun = is_interrupted(restore) or restore.get("is_replacing", False)
    return has_begun and not restore["finished"]


def make_interruption_error(database: str, restore: Restore) -> ModuleError:
    """Return the error that tells the user to finish the interrupted restore of a database first."""
    return ModuleError(
        f"{database}: its restore from {restore['source']} was interrupted. Run restore again first, with the same "
        "variables."
    )
