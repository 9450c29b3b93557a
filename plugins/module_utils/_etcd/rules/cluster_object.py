# Private to this collection.
"""Make and read the Cluster object of an etcd.

The functions are pure, except that some change the Cluster that they are given.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ..._kube.exposure import CLOUDS, GLOBAL_SERVICE, LOAD_BALANCER, MESH, make_annotations
from ..._kube.pod_template import METADATA
from ..._kube.quantities import parse_size
from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.cluster_object import get_member_service, get_storage, make_claim, make_placed_cluster
from ..._kubeblocks.rules.database import UNIQUE, UNIQUE_KEY
from ..._kubeblocks.rules.tls import CERTIFICATE, KEY, SIGNERS, get_files_name
from ..._spec.etcd import EtcdSpec

ETCD = "etcd"  # name of the engine, and prefix of its ComponentDefinitions
# With this annotation, a Service only exists in the cluster of its member. Otherwise KubeBlocks would copy the Service
# to all clusters, and take the address from any of them.
_UNIQUE_SERVICE = {UNIQUE_KEY: UNIQUE}
PRIORITY = "priorityClassName"
_SCHEDULING = ("nodeSelector", "tolerations")
_SETTINGS = "kubeblocks.multicluster/pod-settings"
# KubeBlocks writes labels and annotations into running Pods, and removes none. A webhook only reads those of new Pods.
# With another value of this variable, the operator replaces the Pods one after the other.
_METADATA_VARIABLE = "POD_METADATA_ID"
_SERVICE_TYPES = {MESH: "ClusterIP", LOAD_BALANCER: "LoadBalancer"}


def make_cluster(spec: EtcdSpec) -> dict[str, Any]:
    """Return the Cluster of an etcd for a module's options.

    It has the placement in the given order, and a peer Service for each member.
    """
    component = {
        "name": "etcd",
        "componentDef": spec.definition,
        "replicas": spec.replicas,
        "volumeClaimTemplates": [make_claim(spec.storage, spec.storage_class)],
        "services": [_make_peer_service(spec)],
    }
    if spec.version:
        component["serviceVersion"] = spec.version
    if spec.resources:
        component["resources"] = spec.resources
    if spec.tls:
        secret = {"namespace": spec.namespace, "name": get_files_name(spec.name)}
        keys = {"ca": SIGNERS, "cert": CERTIFICATE, "key": KEY}
        component |= {"tls": True, "issuer": {"name": "UserProvided", "secretRef": secret | keys}}
    names = (spec.namespace, spec.name)
    return make_placed_cluster(*names, spec.placement, spec.termination_policy, component)


def add_pod_settings(cluster: dict[str, Any], settings: Mapping[str, Any]) -> None:
    """Write the node selector, tolerations, labels and annotations for an etcd's Pods into its Cluster.

    ``cluster`` is changed in place. ``settings`` comes from ``make_pod_settings``, and replaces our earlier settings,
    while those of others stay. An annotation of the component says which settings come from this collection, and lets
    the operator notice another priority class. Pull Secrets are left out, because the members get them from the
    operator.
    """
    component = next(each for each in cluster["spec"]["componentSpecs"] if each["name"] == ETCD)
    own = {field: settings[field] for field in (*_SCHEDULING, PRIORITY, METADATA) if field in settings}
    before = get_pod_settings(cluster)
    if own == before:
        return
    component["schedulingPolicy"] = _replace_own(component.get("schedulingPolicy", {}), before, own, _SCHEDULING)
    if own.get(METADATA) != before.get(METADATA):
        _replace_metadata(component, before.get(METADATA, {}), own.get(METADATA, {}))
    component["annotations"] = {**component.get("annotations", {}), _SETTINGS: json.dumps(own, sort_keys=True)}


def _replace_metadata(component: dict[str, Any], before: Mapping[str, Any], own: Mapping[str, Any]) -> None:
    """Replace our labels and annotations in a component, and set the variable that gives it new Pods.

    ``component`` is changed in place. ``before`` and ``own`` have our earlier and our new ``labels`` and
    ``annotations``. Those that others have set stay. The value of the environment variable is derived from ``own``.
    """
    for kind in ("labels", "annotations"):
        entries = own.get(kind, {})
        component[kind] = _replace_own(component.get(kind, {}), before.get(kind, {}), entries, entries)
    variable = {"name": _METADATA_VARIABLE, "value": make_id(json.dumps(own, sort_keys=True))}
    component["env"] = _replace(component.get("env") or [], variable)


def _replace_own(
    present: Mapping[str, Any], before: Mapping[str, Any], own: Mapping[str, Any], keys: Iterable[str]
) -> dict[str, Any]:
    """Return a copy of the dictionary ``present`` in which our earlier entries are replaced by our new entries.

    The keys of ``before`` are removed, and those ``keys`` that ``own`` has are added with their values from ``own``.
    All other entries stay, because others have set them.
    """
    others = {key: value for key, value in present.items() if key not in before}
    return others | {key: own[key] for key in keys if key in own}


def list_removed_annotations(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> set[str]:
    """Return the keys of the annotations that this collection has given the members and no longer desires.

    ``observed`` and ``desired`` are Clusters, of which the noted Pod settings are compared.
    """
    before, now = (get_pod_settings(each).get(METADATA, {}).get("annotations", {}) for each in (observed, desired))
    return {*before} - {*now}


def get_pod_settings(cluster: Mapping[str, Any]) -> dict[str, Any]:
    """Return the Pod settings that this collection has noted in an etcd's Cluster, or an empty dictionary.

    They are JSON in an annotation of the component ``etcd``: the node selector, the tolerations, the priority class,
    and the labels and annotations, as far as they are set.
    """
    components = [each for each in cluster["spec"].get("componentSpecs") or [] if each["name"] == ETCD]
    try:
        return dict(json.loads(components[0]["annotations"][_SETTINGS]))
    except LookupError, TypeError, ValueError:
        return {}


def select_clouds(observed: Mapping[str, Any] | None, clouds: Sequence[str]) -> list[str]:
    """Return those of the clouds whose annotations the peer Services already have, or all for a new Cluster.

    A cloud that was named after the Cluster was created has no member, because members cannot move.
    """
    present = get_member_service(observed, ETCD).get("annotations") or {} if observed else {}
    return [each for each in clouds if not observed or any(present.keys() & preset for preset in CLOUDS[each].values())]


def has_tls(cluster: Mapping[str, Any]) -> bool:
    """Check whether the component ``etcd`` of a Cluster has TLS enabled."""
    return any(each.get("tls") for each in cluster["spec"].get("componentSpecs") or [] if each["name"] == ETCD)


def _make_peer_service(spec: EtcdSpec) -> dict[str, Any]:
    """Return the entry of a Cluster that gives each member a Service through which the others reach it.

    It is the entry ``peer`` of the component's ``services``. The option ``peer_exposure`` chooses between a global
    ClusterIP Service in a mesh, and a LoadBalancer with the annotations of the clouds.
    """
    exposure = spec.peer_exposure
    annotations_option = spec.peer_annotations
    if exposure == MESH:
        annotations = GLOBAL_SERVICE if annotations_option is None else annotations_option
    else:
        annotations = make_annotations(spec.peer_clouds, spec.peer_scope, annotations_option or {}) | _UNIQUE_SERVICE
    return {
        "name": "peer",
        "podService": True,
        "serviceType": _SERVICE_TYPES[exposure],
        "annotations": {key: str(value) for key, value in annotations.items()},
    }


def keep_other_settings(observed: Mapping[str, Any] | None, desired: dict[str, Any]) -> None:
    """Copy into ``desired`` what the existing Cluster has and this collection does not set.

    Examples are other components, and the version that the operator has chosen. The API server replaces the whole list
    of components, so they would be lost. Volumes that are larger than requested keep their size.
    """
    if observed is None:
        return
    (own,) = desired["spec"]["componentSpecs"]
    existing = observed["spec"]["componentSpecs"]
    before: Mapping[str, Any] = next((each for each in existing if each["name"] == own["name"]), {})
    merged = {**before, **own, "services": _replace(before.get("services") or [], own["services"][0])}
    specs = {each["name"]: each["spec"] for each in before.get("volumeClaimTemplates") or []}
    for claim in own["volumeClaimTemplates"]:
        existing_spec = specs.get(claim["name"], {})
        size, requested = (parse_size(get_storage(spec)) for spec in (existing_spec, claim["spec"]))
        claim["spec"] = {**existing_spec, **claim["spec"]}  # without a StorageClass, it would get the default one
        if size > requested:  # volumes cannot shrink, and KubeBlocks would refuse all later changes
            claim["spec"]["resources"] = existing_spec["resources"]
    desired["spec"]["componentSpecs"] = _replace(existing, merged)


def _replace(entries: Sequence[Mapping[str, Any]], new: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the entries with ``new`` in place of the entry with the same name, or at the end if there is none."""
    names = [entry["name"] for entry in entries]
    return [new if entry["name"] == new["name"] else entry for entry in entries] + (
        [] if new["name"] in names else [new]
    )
