# Private to this collection.
"""Lists, adopts and deletes orphans: objects in a returned context whose Cluster no longer has them."""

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
    """Objects that KubeBlocks created for databases in a context: only metadata, except for Services, whose selectors
    are needed."""
    others = f"{make_selector(INSTANCE_SET_LABEL)},app.kubernetes.io/managed-by!=kubeblocks"
    queries = [*((kind, make_selector(KUBEBLOCKS_LABEL)) for kind in KINDS), ("Service", others), ("ConfigMap", others)]
    return [
        {**body, "apiVersion": KINDS[kind], "kind": kind}
        for kind, labels in queries
        for body in client.list(collection_path(KINDS[kind], kind), metadata_only=kind != "Service", labels=labels)
    ]


def read_clusters(control: Client) -> dict[str, Cluster]:
    """The Clusters of the control plane by namespace/name. Read them after the objects, so that a Cluster that was just
    created is included. Raises ModuleError if the API server does not have this kind."""
    clusters, components = (_list_all(control, path) for path in (CLUSTERS, _COMPONENTS))
    return {
        f"{body['metadata']['namespace']}/{body['metadata']['name']}": _make_cluster(body, components)
        for body in clusters
    }


def _list_all(control: Client, path: str) -> list[dict[str, Any]]:
    response = control.get(path)
    if response is None:
        raise ModuleError(
            f"{control.context}: cannot list {path.rpartition('/')[2]}: this API server does not have this kind, "
            "so all objects of KubeBlocks would look like orphans. Check that this context is the control plane."
        )
    items: list[dict[str, Any]] = response["items"]
    return items


def _make_cluster(cluster: Mapping[str, Any], components: Iterable[Mapping[str, Any]]) -> Cluster:
    """The components of the Cluster's spec, and existing Components, which include shards and those being deleted."""
    namespace, name = cluster["metadata"]["namespace"], cluster["metadata"]["name"]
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
    """How many ordinals the members of a component can have. An offline member keeps its ordinal."""
    if spec.get("flatInstanceOrdinal") or spec.get("ordinals"):  # the user chooses ordinals, from KubeBlocks 1.1 on
        return _UNLIMITED
    return int(spec.get("replicas", 0)) + len(spec.get("offlineInstances") or [])


def adopt_orphans(client: Client, orphans: Sequence[Orphan]) -> dict[str, Any]:
    """Label them, so that they are not reported as orphans again."""
    changes = [_make_adoption(orphan) for orphan in orphans]
    for change in changes:
        retry_on_conflict(client, change.desired, _add_label)
    return summarize_steps(changes)


def _make_adoption(orphan: Orphan) -> Change:
    body = _make_body(orphan)
    return Change(body, {**body, "metadata": {**body["metadata"], "labels": dict(ADOPTED_LABEL)}})


def plan_removals(orphans: Iterable[Orphan], claims: Collection[str]) -> list[Removal]:
    """The deletions, one kind after the other. PersistentVolumeClaims only if they are named in ``claims``
    (namespace/name)."""
    order = list(KINDS)
    chosen = [orphan for orphan in orphans if orphan.kind != CLAIM_KIND or orphan.key in claims]
    return [Removal(_make_body(orphan)) for orphan in sorted(chosen, key=lambda orphan: order.index(orphan.kind))]


def delete_orphans(client: Client, orphans: Iterable[Orphan], claims: Collection[str]) -> dict[str, Any]:
    """Delete them. Objects that are gone or were created again are skipped."""
    steps = plan_removals(orphans, claims)
    for step in steps:
        retry_on_conflict(client, step.observed, _delete_object)
    return summarize_steps(steps)


def _make_body(orphan: Orphan) -> dict[str, Any]:
    metadata = {"namespace": orphan.namespace, "name": orphan.name, "uid": orphan.uid}
    return {"apiVersion": KINDS[orphan.kind], "kind": orphan.kind, "metadata": metadata}


def retry_on_conflict(
    client: Client, body: Mapping[str, Any], action: Callable[[Client, str, Mapping[str, Any]], None]
) -> None:
    """Apply an action to the current state of an object, and retry if it was changed at the same time. Nothing happens
    if it is gone."""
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
    """None if the object is gone or another one has its name. Read as a list, which returns only metadata and so no
    secrets."""
    expected = body["metadata"]
    path = collection_path(body["apiVersion"], body["kind"], expected["namespace"])
    objects = client.list(path, metadata_only=True, fields=f"metadata.name={expected['name']}")
    same: list[Mapping[str, Any]] = [body["metadata"] for body in objects if body["metadata"]["uid"] == expected["uid"]]
    return same[0] if same else None


def _add_label(client: Client, path: str, metadata: Mapping[str, Any]) -> None:
    client.patch(path, {"metadata": {**_make_precondition(metadata), "labels": dict(ADOPTED_LABEL)}})


def _delete_object(client: Client, path: str, metadata: Mapping[str, Any]) -> None:
    if path.endswith(f"/pods/{metadata['name']}"):
        dismiss_member(client, metadata)
    remove_finalizers(client, path, metadata)
    client.delete(path, uid=metadata["uid"])


def remove_finalizers(client: Client, path: str, metadata: Mapping[str, Any]) -> None:
    """Those of KubeBlocks, where no operator would remove them."""
    finalizers = metadata.get("finalizers") or []
    kept = [finalizer for finalizer in finalizers if not finalizer.endswith(_FINALIZER)]
    if kept != finalizers:
        client.patch(path, {"metadata": {**_make_precondition(metadata), "finalizers": kept}})


def _make_precondition(metadata: Mapping[str, Any]) -> dict[str, Any]:
    """Makes a patch fail with a conflict if the object has changed."""
    return {key: metadata[key] for key in ("uid", "resourceVersion")}
