# Private to this collection.
"""List, adopt and delete orphans: objects in a returned context that their Cluster no longer has."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from .._engines import dismiss_member
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import Change, Removal, collection_path, object_path, summarize_steps
from .._kube.ownership import make_selector
from .._kubeblocks.clusters import CLUSTERS
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import COMPONENT_LABEL, Database
from .rules.orphans import ADOPTED_LABEL, CLAIM_KIND, INSTANCE_SET_LABEL, KINDS, KUBEBLOCKS_LABEL, Cluster, Orphan

_COMPONENTS = CLUSTERS.replace("clusters", "components")
_FINALIZER = ".kubeblocks.io/finalizer"  # suffix of KubeBlocks' finalizers
_UNLIMITED = 2**31  # higher than any ordinal
_ATTEMPTS = 5


def list_kubeblocks_objects(client: Client) -> list[dict[str, Any]]:
    """Return the objects that KubeBlocks has created for databases in one cluster, from all namespaces.

    Each has ``apiVersion``, ``kind`` and ``metadata``. Only Services are read whole, because their selectors are
    needed. Raises ApiError.
    """
    others = f"{make_selector(INSTANCE_SET_LABEL)},app.kubernetes.io/managed-by!=kubeblocks"
    queries = [*((kind, make_selector(KUBEBLOCKS_LABEL)) for kind in KINDS), ("Service", others), ("ConfigMap", others)]
    return [
        {**body, "apiVersion": KINDS[kind], "kind": kind}
        for kind, labels in queries
        for body in client.list(collection_path(KINDS[kind], kind), metadata_only=kind != "Service", labels=labels)
    ]


def read_clusters(control: Client) -> dict[str, Cluster]:
    """Return the placement and the components of each Cluster in the control plane, by ``namespace/name``.

    Call this after listing the objects of a data plane, so that a Cluster that was just created is included. Raises
    ModuleError if the API server does not have the kinds of KubeBlocks.
    """
    clusters, components = (_list_all(control, path) for path in (CLUSTERS, _COMPONENTS))
    return {
        f"{body['metadata']['namespace']}/{body['metadata']['name']}": _make_cluster(body, components)
        for body in clusters
    }


def _list_all(control: Client, path: str) -> list[dict[str, Any]]:
    """List the objects at the API path of a collection, or raise ModuleError if the API server lacks that kind."""
    response = control.get(path)
    if response is None:
        raise ModuleError(
            f"{control.context}: cannot list {path.rpartition('/')[2]}: this API server does not have this kind, "
            "so all objects of KubeBlocks would look like orphans. Check that this context is the control plane."
        )
    items: list[dict[str, Any]] = response["items"]
    return items


def _make_cluster(cluster: Mapping[str, Any], components: Iterable[Mapping[str, Any]]) -> Cluster:
    """Describe a Cluster by its placement, the components in its spec, and its existing Component objects.

    ``components`` may be all Component objects, of which only this Cluster's count. They add shards, and components
    that are being deleted. ``replicas`` of each component in the result is its number of possible ordinals.
    """
    namespace = cluster["metadata"]["namespace"]
    name = cluster["metadata"]["name"]
    placement = parse_database(cluster, "").placement
    components_by_name = {}
    for body in components:
        labels = body["metadata"].get("labels") or {}
        if (body["metadata"]["namespace"], labels.get("app.kubernetes.io/instance")) == (namespace, name):
            component = labels.get(COMPONENT_LABEL, "")
            components_by_name[component] = Database(
                namespace, name, component, placement, _count_ordinals(body["spec"])
            )
    for spec in cluster["spec"].get("componentSpecs") or []:
        components_by_name[spec["name"]] = replace(
            parse_database(cluster, spec["name"]), replicas=_count_ordinals(spec), offline=()
        )
    return Cluster(placement, components_by_name)


def _count_ordinals(spec: Mapping[str, Any]) -> int:
    """Return how many ordinals the members of a component can have, including those of offline members.

    That is ``replicas`` plus the number of ``offlineInstances`` in the component's ``spec``. The result is 2**31, which
    stands for no limit, if the user chooses the ordinals.
    """
    if spec.get("flatInstanceOrdinal") or spec.get("ordinals"):  # the user chooses ordinals, from KubeBlocks 1.1 on
        return _UNLIMITED
    return int(spec.get("replicas", 0)) + len(spec.get("offlineInstances") or [])


def adopt_orphans(client: Client, orphans: Sequence[Orphan]) -> dict[str, Any]:
    """Label orphans as adopted, so that they are kept and are not reported as orphans again.

    Returns ``changed``, ``objects`` and, if there are orphans, ``diff`` for a module's result. Raises ApiError.
    """
    changes = [_make_adoption(orphan) for orphan in orphans]
    for change in changes:
        retry_on_conflict(client, change.desired, _add_label)
    return summarize_steps(changes)


def _make_adoption(orphan: Orphan) -> Change:
    """Return the change that adds the label of adoption to an orphan."""
    body = _make_body(orphan)
    return Change(body, {**body, "metadata": {**body["metadata"], "labels": dict(ADOPTED_LABEL)}})


def plan_removals(orphans: Iterable[Orphan], claims: Collection[str]) -> list[Removal]:
    """Return a Removal for each orphan, with Services first and PersistentVolumeClaims last, and delete nothing.

    A PersistentVolumeClaim is only included if ``claims`` names it as ``namespace/name``.
    """
    order = list(KINDS)
    chosen = [orphan for orphan in orphans if orphan.kind != CLAIM_KIND or orphan.key in claims]
    return [Removal(_make_body(orphan)) for orphan in sorted(chosen, key=lambda orphan: order.index(orphan.kind))]


def delete_orphans(client: Client, orphans: Iterable[Orphan], claims: Collection[str]) -> dict[str, Any]:
    """Delete orphans in one cluster, and remove the finalizers of KubeBlocks from them.

    A PersistentVolumeClaim is only deleted if ``claims`` names it as ``namespace/name``. Objects that are gone or were
    created again are skipped. Returns ``changed``, ``objects`` and, if there is something to delete, ``diff`` for a
    module's result. Raises ApiError.
    """
    steps = plan_removals(orphans, claims)
    for step in steps:
        retry_on_conflict(client, step.observed, _delete_object)
    return summarize_steps(steps)


def _make_body(orphan: Orphan) -> dict[str, Any]:
    """Return a minimal Kubernetes object with the kind, namespace, name and UID of an orphan."""
    metadata = {"namespace": orphan.namespace, "name": orphan.name, "uid": orphan.uid}
    return {"apiVersion": KINDS[orphan.kind], "kind": orphan.kind, "metadata": metadata}


def retry_on_conflict(
    client: Client, body: Mapping[str, Any], action: Callable[[Client, str, Mapping[str, Any]], None]
) -> None:
    """Apply an action to the current state of an object, and try again if the object changes at the same time.

    ``body`` names the object by its apiVersion, kind, namespace, name and UID. ``action`` gets the client, the path of
    the object and its current metadata. Nothing happens if the object is gone, or another object has its name. Raises
    ApiError after the fifth conflict, and at once for other errors.
    """
    for attempts_left in reversed(range(_ATTEMPTS)):
        metadata = _read_metadata(client, body)
        if metadata is None:
            return
        try:
            action(client, object_path(dict(body)), metadata)
            return
        except ApiError as problem:
            if problem.status not in (404, 409) or not attempts_left:
                raise


def _read_metadata(client: Client, body: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Read the current metadata of the object ``body``, or return None if it is gone or now has another UID.

    The object is read with a list request, which returns only metadata and so no secrets.
    """
    expected = body["metadata"]
    path = collection_path(body["apiVersion"], body["kind"], expected["namespace"])
    objects = client.list(path, metadata_only=True, fields=f"metadata.name={expected['name']}")
    same: list[Mapping[str, Any]] = [body["metadata"] for body in objects if body["metadata"]["uid"] == expected["uid"]]
    return same[0] if same else None


def _add_label(client: Client, path: str, metadata: Mapping[str, Any]) -> None:
    """Label an object as adopted, or raise ApiError with a conflict if it has changed since ``metadata`` was read."""
    client.patch(path, {"metadata": {**_make_precondition(metadata), "labels": dict(ADOPTED_LABEL)}})


def _delete_object(client: Client, path: str, metadata: Mapping[str, Any]) -> None:
    """Remove the finalizers of KubeBlocks from an object and delete it.

    The Pod of a member is first allowed to stop without waiting for its turn.
    """
    if path.endswith(f"/pods/{metadata['name']}"):
        dismiss_member(client, metadata)
    remove_finalizers(client, path, metadata)
    client.delete(path, uid=metadata["uid"])


def remove_finalizers(client: Client, path: str, metadata: Mapping[str, Any]) -> None:
    """Remove the finalizers of KubeBlocks from an object, for cases in which no operator would remove them.

    Other finalizers stay. Raises ApiError with a conflict if the object has changed since ``metadata`` was read.
    """
    finalizers = metadata.get("finalizers") or []
    kept = [finalizer for finalizer in finalizers if not finalizer.endswith(_FINALIZER)]
    if kept != finalizers:
        client.patch(path, {"metadata": {**_make_precondition(metadata), "finalizers": kept}})


def _make_precondition(metadata: Mapping[str, Any]) -> dict[str, Any]:
    """Return ``uid`` and ``resourceVersion`` of the metadata, with which a patch fails if the object has changed."""
    return {key: metadata[key] for key in ("uid", "resourceVersion")}
