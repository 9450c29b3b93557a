# Private to this collection.
"""Finds objects of a database that a new cluster lacks. Pure functions.

The operator writes ConfigMaps and Services to all clusters when it creates the database. Later it only asks whether one
of them has the object, so a cluster that replaces another one never gets them, and its members do not start.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from .agreement import Version, choose_version, list_versions, select_accepted
from .database import PLACEMENT_ANNOTATION, POD_NAME_LABEL, Database
from .services import STAND_IN_LABEL

_OWN_ADDRESSES = ("clusterIP", "clusterIPs", "healthCheckNodePort")
_HEADLESS = "None"
_FINALIZER = "kubeblocks.io/"  # in those of the operator; other controllers add their own
# The operator keeps it up to date only in the first cluster. In the others it stays empty.
_LEADER_VARIABLE = "LEADER_POD_FQDN"
_RISK = "repair.copy"
Key = tuple[str, str]  # kind and name
Objects = Mapping[str, Sequence[Mapping[str, Any]]]  # context → its objects of the database


def plan_copies(
    objects: Objects, owners: Collection[str], clusters: int, accept: Iterable[str] = (), *, has_unique_services: bool
) -> tuple[list[tuple[str, dict[str, Any]]], dict[Key, str]]:
    """Context and body of each object to create, and why each of the others is not created.

    ``owners``: UIDs of the database's objects in the control plane. ``clusters``: how many have members.
    ``has_unique_services``: whether the Services of members exist only in their own context. An object is only copied
    if the operator made it, and if most clusters have the same one or a person has accepted it.
    """
    accepted = select_accepted(accept, _RISK)
    by_key = {(context, _get_key(body)): body for context, bodies in objects.items() for body in bodies}
    contents: dict[Key, dict[str, Any]] = {}
    for (context, key), body in by_key.items():
        if _is_of_operator(body, owners) and not (has_unique_services and _is_of_member(body)):
            contents.setdefault(key, {})[context] = _reduce(body)
    copies, doubts = [], {}
    for key, by_context in contents.items():
        lacking = [context for context in objects if (context, key) not in by_key]
        if not lacking:
            continue
        if common := choose_version(list_versions(by_context), clusters, ()):
            content = _annotate(common.content, [by_key[context, key] for context in common.contexts])
            copies += [(context, _make_copy(content, context)) for context in lacking]
            continue
        # A person must see all that would be written: an annotation can make a load balancer public.
        versions = list_versions({name: _annotate(each, [by_key[name, key]]) for name, each in by_context.items()})
        if chosen := choose_version(versions, clusters, accepted):
            copies += [(context, _make_copy(chosen.content, context)) for context in lacking]
        else:
            doubts[key] = "\n".join(_describe_doubt(key, version, lacking) for version in versions)
    return copies, doubts


def list_needed(database: Database) -> set[Key]:
    """What members need in every cluster. Only for these does a run stop: anybody could create other objects."""
    services = [] if database.has_unique_services else database.pods
    config_maps = {("ConfigMap", f"{database.workload}-{name}") for name in ("config", "env")}
    return config_maps | {("Service", pod) for pod in services}


def find_foreign_services(services: Iterable[Mapping[str, Any]], owners: Collection[str]) -> list[str]:
    """Those that neither the operator nor this collection created, a line each. ``services``: with the labels of the
    database, in one data plane."""
    return [
        f"Service {body['metadata']['name']}: it has the labels of this database, but the operator did not create it. "
        "No playbook uses it. Delete it if clients must not reach the members through it"
        for body in services
        if not _is_of_operator(body, owners) and STAND_IN_LABEL not in (body["metadata"].get("labels") or {})
    ]


def _describe_doubt(key: Key, version: Version, lacking: Sequence[str]) -> str:
    return (
        f"{' '.join(key)} exists in {', '.join(version.contexts)}, but not in {', '.join(lacking)}. It is not copied, "
        "because most clusters do not have it, so somebody could have created it there. If it belongs to the database, "
        f"add {_RISK}={version.id} to repair_accept: {json.dumps(version.content)}"
    )


def _is_of_operator(body: Mapping[str, Any], owners: Collection[str]) -> bool:
    return any(reference.get("uid") in owners for reference in body["metadata"].get("ownerReferences") or [])


def _is_of_member(body: Mapping[str, Any]) -> bool:
    return body["kind"] == "Service" and POD_NAME_LABEL in (body["spec"].get("selector") or {})


def _get_key(body: Mapping[str, Any]) -> Key:
    return body["kind"], body["metadata"]["name"]


def _reduce(body: Mapping[str, Any]) -> dict[str, Any]:
    """What the operator has written. Without addresses and annotations, because other controllers change them."""
    old = body["metadata"]
    metadata = {key: old[key] for key in ("namespace", "name", "labels", "ownerReferences") if key in old}
    metadata["finalizers"] = [each for each in old.get("finalizers") or [] if _FINALIZER in each]
    content = {key: value for key, value in body.items() if key not in ("metadata", "status")} | {"metadata": metadata}
    if _LEADER_VARIABLE in content.get("data", {}):
        content["data"] = {**content["data"], _LEADER_VARIABLE: ""}
    if "spec" in content:
        spec = content["spec"]
        is_headless = spec.get("clusterIP") == _HEADLESS
        content["spec"] = {key: value for key, value in spec.items() if is_headless or key not in _OWN_ADDRESSES}
        content["spec"]["ports"] = [
            {k: v for k, v in port.items() if k != "nodePort"} for port in spec.get("ports", [])
        ]
    return content


def _annotate(content: Mapping[str, Any], bodies: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """The content with the annotations that most of these objects have."""
    counts = Counter(item for body in bodies for item in (body["metadata"].get("annotations") or {}).items())
    common = {key: value for (key, value), count in counts.items() if 2 * count > len(bodies)}
    return {**content, "metadata": {**content["metadata"], "annotations": common}}


def _make_copy(content: Mapping[str, Any], context: str) -> dict[str, Any]:
    """The object as the operator would write it to this context."""
    annotations = {**content["metadata"]["annotations"], PLACEMENT_ANNOTATION: context}
    return {**content, "metadata": {**content["metadata"], "annotations": annotations}}
