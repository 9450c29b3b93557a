# Private to this collection.
"""Keep a stub of a Cluster in each data plane with a member: an empty object of its name, and a minimal CRD.

The agent of KubeBlocks 0.9 looks for the Cluster in its own data plane. If there is none, the agent beside the leader
crashes.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from .._findings import commands
from .._findings.finding import Finding, Severity, advise
from .._kube.client import Client
from .._kube.cluster_info import read_cluster_uid
from .._kube.errors import ModuleError
from .._kube.objects import Change, collection_path, object_path, plan_changes, summarize_steps
from .._kube.ownership import OWN_LABELS, is_own_object, make_selector, require_own_objects
from .._kube.rbac import RBAC_GROUP
from .._kube.release_series import APPS, OLDER
from .._kube.wait import wait_until
from .._module import Module
from .._report import shorten_list
from .clusters import list_clusters
from .marks import connect_unmarked
from .rules.cluster_object import get_placement
from .rules.database import Database

API = OLDER.get_api(APPS)
_GROUP, _VERSION = API.split("/")
_SCHEMA = {"openAPIV3Schema": {"type": "object"}}  # without fields, so that nobody takes it for the real one
CRD: dict[str, Any] = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": f"clusters.{_GROUP}", "labels": OWN_LABELS},
    "spec": {
        "group": _GROUP,
        "scope": "Namespaced",
        "names": {"kind": "Cluster", "plural": "clusters"},
        "versions": [{"name": _VERSION, "served": True, "storage": True, "schema": _SCHEMA}],
    },
}
_CORE_KINDS = ("Pod", "Service", "ConfigMap", "Secret", "PersistentVolumeClaim", "ServiceAccount")
_WRITTEN_BY_OPERATOR = {**dict.fromkeys(_CORE_KINDS, "v1"), "RoleBinding": f"{RBAC_GROUP}/v1"}
_SECONDS = 60.0


def make_stub(namespace: str, name: str) -> dict[str, Any]:
    """Return the manifest of a stub: a Cluster object with this name and without a spec."""
    metadata = {"namespace": namespace, "name": name, "labels": OWN_LABELS}
    return {"apiVersion": API, "kind": "Cluster", "metadata": metadata}


def has_own_crd(client: Client) -> bool:
    """Return whether a cluster has the minimal CRD of Clusters that this collection creates for stubs.

    The versions are compared too, because a real CRD that was applied over ours can have kept our label. Raises
    ApiError.
    """
    crd = client.get(object_path(CRD))
    return bool(crd and is_own_object(crd) and crd["spec"]["versions"] == CRD["spec"]["versions"])


def create_stubs(module: Module, database: Database) -> dict[str, Any]:
    """Create the stub of a database's Cluster, and its CRD, in each unmarked data plane with a member.

    This does nothing unless the release series of KubeBlocks needs stubs, and it skips the control plane's own cluster.
    Returns the result of a module, with ``changed``. In check mode, nothing is written.

    Raises ApiError. Raises ModuleError before anything is written if the CRD or the stub is foreign, or if a new CRD
    would make Kubernetes delete objects of a real Cluster. Also raises ModuleError if an API server does not serve the
    CRD in time.
    """
    if not database.series.needs_stubs:
        return {"changed": False}
    control = module.client()
    own = read_cluster_uid(control)
    clusters = list_clusters(control)
    places = [client for name, client in connect_unmarked(module).items() if database.members_in(name)]
    plans = [(each, _plan(module, each, database, clusters)) for each in places if read_cluster_uid(each) != own]
    if not module.check_mode:
        for client, changes in plans:
            for change in changes:
                client.apply(object_path(change.desired), change.desired)
                _await(client, "serve", partial(client.get, collection_path(API, "Cluster")))
    return summarize_steps([change for _client, changes in plans for change in changes])


def _plan(module: Module, client: Client, database: Database, clusters: Mapping[str, Any]) -> list[Change]:
    """Return the changes that give one data plane the CRD and the stub, or raise ModuleError if they are unsafe.

    They are unsafe if the CRD or the stub is foreign, or if a new CRD would make Kubernetes delete objects of a real
    Cluster. If the CRD exists already, that danger only causes a warning. Nothing is written. Raises ApiError.
    """
    desired = [CRD, make_stub(database.namespace, database.name)]
    observed = [client.get(object_path(body)) for body in desired]
    refusal = f"{client.context}: cannot create the stub of Cluster {database.key}, which KubeBlocks 0.9 needs"
    if observed[0] and not has_own_crd(client):
        raise ModuleError(f"{refusal}: somebody else has created the CRD of Clusters there. Run preflight.")
    require_own_objects(client.context, observed[1:])
    if owned := _list_planned(client.context, clusters) + ([] if observed[0] else _list_owned(client)):
        reason = f"with its CRD, Kubernetes deletes all that belongs to a real Cluster: {shorten_list(owned)}"
        if not observed[0]:
            raise ModuleError(f"{refusal}: {reason}. Remove that, or leave this data plane out of etcd_placement.")
        module.warn(f"{client.context} has stubs of Clusters, and {reason}. Remove that.")
    return plan_changes(observed, desired)


def _list_planned(context: str, clusters: Mapping[str, Any]) -> list[str]:
    """Return a line for each field ``services`` or ``clusterDefinitionRef`` of the Clusters placed in this context.

    For these fields, the operator creates objects that the Cluster itself owns, and that Kubernetes would delete once
    the data plane has the CRD of stubs. ``clusters`` has the Clusters by ``namespace/name``.
    """
    return [
        f"what {field} of Cluster {key} asks for"
        for key, cluster in clusters.items()
        for field in ("services", "clusterDefinitionRef")
        if context in get_placement(cluster) and cluster["spec"].get(field)
    ]


def _list_owned(client: Client) -> list[str]:
    """Return a string ``KIND namespace/name`` for each object in a data plane whose owner is a Cluster.

    Only the kinds that the operator writes are searched, in all namespaces.
    """
    return [
        "{} {namespace}/{name}".format(kind, **body["metadata"])
        for kind, api in _WRITTEN_BY_OPERATOR.items()
        for body in client.list(collection_path(api, kind), metadata_only=True)
        for owner in body["metadata"].get("ownerReferences") or []
        if owner["kind"] == "Cluster" and owner["apiVersion"].startswith(f"{_GROUP}/")
    ]


def delete_stubs(client: Client, is_deleted: Callable[[str], bool], *, dry_run: bool) -> list[str]:
    """Delete the stubs of deleted Clusters whose Pods are gone in one data plane, and the CRD with the last stub.

    ``is_deleted`` gets the ``namespace/name`` of each stub, and says whether its Cluster is deleted. Returns a line for
    each deleted object, such as ``the stub of Cluster shop/db``. With ``dry_run``, nothing is deleted, and the Pods are
    assumed to be gone. Raises ApiError, and ModuleError if the CRD does not disappear in time. Nothing is done in a
    cluster that lacks the minimal CRD of this collection, and foreign stubs stay.
    """
    if client.series is not OLDER or not has_own_crd(client):
        return []
    stubs = list_clusters(client)
    unused = [key for key, body in stubs.items() if is_deleted(key) and is_own_object(body)]
    unused = [key for key in unused if dry_run or not _has_pods(client, *key.split("/"))]
    is_last = len(unused) == len(stubs)
    if not dry_run:
        for key in unused:
            client.delete(object_path(stubs[key]), uid=stubs[key]["metadata"]["uid"])
    if is_last and not dry_run:
        client.delete(object_path(CRD))
        _await(client, "delete", lambda: client.get(object_path(CRD)) is None)
    return [f"the stub of Cluster {key}" for key in unused] + (["the CRD of stubs"] if is_last else [])


def _has_pods(client: Client, namespace: str, name: str) -> bool:
    """Return whether a data plane has a Pod of the Cluster with this namespace and name."""
    labels = make_selector({"app.kubernetes.io/managed-by": "kubeblocks", "app.kubernetes.io/instance": name})
    return bool(client.list(collection_path("v1", "Pod", namespace), metadata_only=True, labels=labels))


def _await(client: Client, verb: str, is_done: Callable[[], object]) -> None:
    """Wait up to a minute until ``is_done``, or raise ModuleError that the API server does not ``verb`` the CRD."""
    if wait_until(lambda: [] if is_done() else [verb], _SECONDS, pause=0.2):
        name = CRD["metadata"]["name"]
        raise ModuleError(
            f"{client.context}: the API server does not {verb} CRD {name}. Check its status, and run again."
        )


def find_missing_stub(client: Client, database: Database) -> list[Finding]:
    """Return a list with one finding for ``status`` if a database needs a stub and this data plane has none.

    Only a database of KubeBlocks 0.9 needs one. Raises ApiError.
    """
    if not database.series.needs_stubs or client.get(object_path(make_stub(database.namespace, database.name))):
        return []
    message = f"{client.context} has no stub of its Cluster, so the agent can crash beside a leader there"
    return [advise("status.stub", database.key, message, commands.SITE, Severity.ACT)]
