# Private to this collection.
"""The Cluster object of an etcd. Pure functions."""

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

ETCD = "etcd"  # name of the engine, and prefix of its ComponentDefinitions
# The Service only exists in the cluster of its member. KubeBlocks would copy it, and take the address from any of the
# clusters.
_UNIQUE_SERVICE = {UNIQUE_KEY: UNIQUE}
PRIORITY = "priorityClassName"
_SCHEDULING, _SETTINGS = ("nodeSelector", "tolerations"), "kubeblocks.multicluster/pod-settings"
# KubeBlocks writes labels and annotations into running Pods, and removes none. A webhook only reads those of new Pods.
# With another value of this variable, the operator replaces the Pods one after the other.
_METADATA_VARIABLE = "POD_METADATA_ID"
_SERVICE_TYPES = {MESH: "ClusterIP", LOAD_BALANCER: "LoadBalancer"}


def make_cluster(params: Mapping[str, Any]) -> dict[str, Any]:
    """The Cluster object, with the placement in the given order and a peer Service for each member."""
    component = {
        "name": "etcd",
        "componentDef": params["definition"],
        "replicas": params["replicas"],
        "volumeClaimTemplates": [make_claim(params["storage"], params["storage_class"])],
        "services": [_make_peer_service(params)],
    }
    if params["version"]:
        component["serviceVersion"] = params["version"]
    if params["resources"]:
        component["resources"] = params["resources"]
    if params["tls"]:
        secret = {"namespace": params["namespace"], "name": get_files_name(params["name"])}
        keys = {"ca": SIGNERS, "cert": CERTIFICATE, "key": KEY}
        component |= {"tls": True, "issuer": {"name": "UserProvided", "secretRef": secret | keys}}
    names = (params["namespace"], params["name"])
    return make_placed_cluster(*names, params["placement"], params["termination_policy"], component)


def add_pod_settings(cluster: dict[str, Any], settings: Mapping[str, Any]) -> None:
    """Its pull Secrets come from the operator. An annotation says which settings are ours, and lets the operator notice
    another priority class."""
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
    for kind in ("labels", "annotations"):
        entries = own.get(kind, {})
        component[kind] = _replace_own(component.get(kind, {}), before.get(kind, {}), entries, entries)
    variable = {"name": _METADATA_VARIABLE, "value": make_id(json.dumps(own, sort_keys=True))}
    component["env"] = _replace(component.get("env") or [], variable)


def _replace_own(
    present: Mapping[str, Any], before: Mapping[str, Any], own: Mapping[str, Any], keys: Iterable[str]
) -> dict[str, Any]:
    """Keep what others have set, remove what we had set ``before``, and add these ``keys`` if ``own`` has them."""
    others = {key: value for key, value in present.items() if key not in before}
    return others | {key: own[key] for key in keys if key in own}


def list_removed_annotations(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> set[str]:
    """Return the keys that this collection has given to the members, and that they shall not have any more."""
    before, now = (get_pod_settings(each).get(METADATA, {}).get("annotations", {}) for each in (observed, desired))
    return {*before} - {*now}


def get_pod_settings(cluster: Mapping[str, Any]) -> dict[str, Any]:
    """Those that this collection has given it."""
    components = [each for each in cluster["spec"].get("componentSpecs") or [] if each["name"] == ETCD]
    try:
        return dict(json.loads(components[0]["annotations"][_SETTINGS]))
    except (LookupError, TypeError, ValueError):
        return {}


def select_clouds(observed: Mapping[str, Any] | None, clouds: Sequence[str]) -> list[str]:
    """One that was named after the Cluster was made has no member, because these cannot move."""
    present = get_member_service(observed, ETCD).get("annotations") or {} if observed else {}
    return [each for each in clouds if not observed or any(present.keys() & preset for preset in CLOUDS[each].values())]


def has_tls(cluster: Mapping[str, Any]) -> bool:
    return any(each.get("tls") for each in cluster["spec"].get("componentSpecs") or [] if each["name"] == ETCD)


def _make_peer_service(params: Mapping[str, Any]) -> dict[str, Any]:
    """A Service for each member, through which the other members reach it."""
    exposure, annotations_option = params["peer_exposure"], params["peer_annotations"]
    if exposure == MESH:
        annotations = GLOBAL_SERVICE if annotations_option is None else annotations_option
    else:
        annotations = (
            make_annotations(params["peer_clouds"], params["peer_scope"], annotations_option or {}) | _UNIQUE_SERVICE
        )
    return {
        "name": "peer",
        "podService": True,
        "serviceType": _SERVICE_TYPES[exposure],
        "annotations": {key: str(value) for key, value in annotations.items()},
    }


def keep_other_settings(observed: Mapping[str, Any] | None, desired: dict[str, Any]) -> None:
    """Add what the existing Cluster has and this collection does not set, such as other components, or the version
    that the operator has chosen. The API server replaces the whole list of components."""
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
    """The same list with a new entry in the place of the one with its name."""
    names = [entry["name"] for entry in entries]
    return [new if entry["name"] == new["name"] else entry for entry in entries] + (
        [] if new["name"] in names else [new]
    )
