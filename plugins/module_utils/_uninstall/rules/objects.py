# Private to this collection.
"""Decide which objects ``uninstall`` may delete.

The functions are pure.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ..._failover.rules.orphans import ADOPTED_LABEL, CLAIM_KIND, INSTANCE_SET_LABEL, KUBEBLOCKS_LABEL, SHARED_KINDS
from ..._kube.ownership import FIELD_MANAGER, is_own_object
from ..._kubeblocks.rules.services import DATABASE_LABEL

Body = Mapping[str, Any]  # with kind and metadata
_INSTANCE = "app.kubernetes.io/instance"
_WORKLOAD = "workloads.kubeblocks.io/instance"
_RELEASE = "meta.helm.sh/release-name"
# Kubernetes creates these objects in every namespace.
_AUTOMATIC = {("ServiceAccount", "default"), ("ConfigMap", "kube-root-ca.crt")}
# KubeBlocks creates these, without labels, beside each Cluster that it could back up. Their names begin with its own.
_WORKERS = {"ServiceAccount": "-dataprotection-worker", "RoleBinding": "-dataprotection-worker-rolebinding"}
_SETTINGS = ("ConfigMap", "NetworkPolicy")
_TRACES = ("Event", "Lease")  # kinds that only show past activity, and do not count as content


def is_created_here(body: Body) -> bool:
    """Return whether this collection has written an object before anybody else, according to ``managedFields``.

    In case of doubt, the object counts as somebody else's.
    """
    entries = [each for each in body["metadata"].get("managedFields") or [] if not each.get("subresource")]
    own = [each.get("time", "") for each in entries if each["manager"] == FIELD_MANAGER]
    others = [each for each in entries if each["manager"] != FIELD_MANAGER]
    if body["kind"] == "Namespace":  # one that was applied with nothing but its name has no entry
        if any("f:kubernetes.io/metadata.name" in json.dumps(each) for each in others):
            return False
        own = own or ([] if others else [""])
    return bool(own) and all(each.get("time", "") > max(own) for each in others)


def is_of_database(body: Body, name: str, components: Collection[str], *, is_last: bool) -> bool:
    """Return whether an object is to be deleted with the Cluster ``name``, according to the object's labels.

    That is so if KubeBlocks or this collection has labelled it with that Cluster, or with its workload
    ``NAME-COMPONENT`` for one of ``components``, such as ``etcd``. ``name`` has no namespace: the caller must only pass
    objects from that of the Cluster. ``is_last`` says that no other Cluster is in the namespace, so that objects which
    Clusters share are deleted too. An adopted orphan is never deleted.
    """
    labels = body["metadata"].get("labels") or {}
    workloads = [f"{name}-{each}" for each in components]
    if ADOPTED_LABEL.items() <= labels.items():
        return False
    if any(each.items() <= labels.items() for each in (KUBEBLOCKS_LABEL, INSTANCE_SET_LABEL)):
        if body["kind"] in SHARED_KINDS:
            return is_last or body["metadata"]["name"] == f"kb-{name}"  # in 0.9, each Cluster has its own
        return labels[_INSTANCE] == name if _INSTANCE in labels else labels.get(_WORKLOAD) in workloads
    is_of_engine = any(labels.get(f"kubeblocks.multicluster/{each}") == name for each in components)
    return labels.get(DATABASE_LABEL) in workloads or (is_of_engine and is_own_object(body))


def has_other_database(objects: Iterable[Body], names: Collection[str]) -> bool:
    """Return whether KubeBlocks has made one of these objects for a Cluster whose name is not in ``names``.

    Only labels are used, so the answer does not need the control plane.
    """
    labels = [body["metadata"].get("labels") or {} for body in objects if body["kind"] not in SHARED_KINDS]
    return any(
        each[_INSTANCE] not in names
        for each in labels
        if _INSTANCE in each and KUBEBLOCKS_LABEL.items() <= each.items()
    )


def is_of_installation(body: Body, releases: Collection[str]) -> bool:
    """Return whether an object was made by this collection, or was left by one of the uninstalled Helm releases.

    The object is expected to be in the namespace of the operator or of MetalLB, where ``releases`` were uninstalled.
    Clusters, PersistentVolumeClaims, Events and Leases never count.
    """
    is_left_by_helm = (body["metadata"].get("annotations") or {}).get(_RELEASE) in releases
    is_data = body["kind"] in ("Cluster", CLAIM_KIND)
    return (
        body["kind"] not in _TRACES
        and not is_data
        and (is_left_by_helm or is_own_object(body) or is_created_here(body))
    )


def select_content(objects: Iterable[Body]) -> list[Body]:
    """Return the objects that keep a namespace from counting as empty.

    Events, Leases, and what Kubernetes and KubeBlocks create by themselves are left out. So are this collection's
    ConfigMaps and NetworkPolicies, which are the copies of Clusters and the settings of databases that were deleted
    earlier.
    """
    return [
        body
        for body in objects
        if body["kind"] not in _TRACES
        and (body["kind"], body["metadata"]["name"]) not in _AUTOMATIC
        and not (body["kind"] in _WORKERS and body["metadata"]["name"].endswith(_WORKERS[body["kind"]]))
        and not (body["kind"] in _SETTINGS and is_own_object(body))
    ]


def describe_object(body: Body) -> str:
    """Return ``Kind namespace/name`` for an object, or ``Kind name`` if it has no namespace."""
    return f"{body['kind']} {'/'.join(filter(None, [body['metadata'].get('namespace'), body['metadata']['name']]))}"
