# Private to this collection.
"""Find the ConfigMaps and Services of a database that a new cluster lacks.

The operator writes ConfigMaps and Services to all clusters when it creates the database. Later it only asks whether one
of the clusters has the object. So a cluster that replaces another never gets these objects, and its members do not
start. The functions are pure.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from ..._findings.finding import Finding, Severity
from .agreement import Version, choose_version, list_versions, select_accepted
from .database import PLACEMENT_ANNOTATION, POD_NAME_LABEL, Database
from .services import STAND_IN_LABEL

_OWN_ADDRESSES = ("clusterIP", "clusterIPs", "healthCheckNodePort")
_HEADLESS = "None"
_FINALIZER = "kubeblocks.io/"  # the operator's finalizers contain this; other controllers add their own
# The operator keeps this variable up to date only in the first cluster. In the other clusters it stays empty.
_LEADER_VARIABLE = "LEADER_POD_FQDN"
_RISK = "repair.copy"
Key = tuple[str, str]  # kind and name
Objects = Mapping[str, Sequence[Mapping[str, Any]]]  # context → its objects of the database


def plan_copies(
    objects: Objects, owners: Collection[str], clusters: int, accept: Iterable[str] = (), *, has_unique_services: bool
) -> tuple[list[tuple[str, dict[str, Any]]], dict[Key, str]]:
    """Decide which objects of a database to copy into the clusters that lack them.

    An object is only copied if the operator made it, and if most clusters have the same object or a person has accepted
    it in ``accept``. Returns a list with the context and the manifest of each object to create, and a dictionary that
    maps the kind and name of each object without such agreement to a message.

    ``objects`` has the existing ConfigMaps and Services by context. ``owners`` has the UIDs of the database's Component
    and InstanceSet in the control plane. ``clusters`` is the number of clusters with members. With
    ``has_unique_services``, the Service of a member exists only in its own context, and is not copied.
    """
    accepted = select_accepted(accept, _RISK)
    by_key = {(context, _get_key(body)): body for context, bodies in objects.items() for body in bodies}
    contents: dict[Key, dict[str, Any]] = {}
    for (context, key), body in by_key.items():
        if _is_of_operator(body, owners) and not (has_unique_services and _is_of_member(body)):
            contents.setdefault(key, {})[context] = _reduce(body)
    copies = []
    doubts = {}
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
    """Return the kind and the name of each ConfigMap and Service that the members need in every cluster.

    These are the ConfigMaps ``WORKLOAD-config`` and ``WORKLOAD-env``, and the Service of each member unless the
    database has unique Services. A run stops only for doubts about these objects, because anybody could create other
    objects.
    """
    services = [] if database.has_unique_services else database.pods
    config_maps = {("ConfigMap", f"{database.workload}-{name}") for name in ("config", "env")}
    return config_maps | {("Service", pod) for pod in services}


def find_foreign_services(
    context: str, services: Iterable[Mapping[str, Any]], owners: Collection[str]
) -> list[Finding]:
    """Return a warning for each of these Services in a context that the operator did not create for the database.

    ``owners`` has the UIDs of the database's Component and InstanceSet in the control plane. A Service that one of them
    owns gets no warning, and neither does a stand-in Service.
    """
    findings = []
    for body in services:
        if not _is_of_operator(body, owners) and STAND_IN_LABEL not in (body["metadata"].get("labels") or {}):
            name = body["metadata"]["name"]
            message = f"Service {name}: it has the labels of this database, but the operator did not create it"
            cure = "Delete it if clients must not reach the members through it"
            findings.append(
                Finding("status.foreign_object", context, message, "no playbook uses it", cure, Severity.WARN)
            )
    return findings


def _describe_doubt(key: Key, version: Version, lacking: Sequence[str]) -> str:
    """Return the message that shows one version of an object, why it is not copied, and how to accept it."""
    return (
        f"{' '.join(key)} exists in {', '.join(version.contexts)}, but not in {', '.join(lacking)}. It is not copied, "
        "because most clusters do not have it, so somebody could have created it there. If it belongs to the database, "
        f"add {_RISK}={version.id} to kubeblocks_accept_once: {json.dumps(version.content)}"
    )


def _is_of_operator(body: Mapping[str, Any], owners: Collection[str]) -> bool:
    """Return whether an object has an owner with one of these UIDs, which shows that the operator made it."""
    return any(reference.get("uid") in owners for reference in body["metadata"].get("ownerReferences") or [])


def _is_of_member(body: Mapping[str, Any]) -> bool:
    """Return whether an object is a Service that selects the Pod of one member."""
    return body["kind"] == "Service" and POD_NAME_LABEL in (body["spec"].get("selector") or {})


def _get_key(body: Mapping[str, Any]) -> Key:
    """Return the kind and the name of an object."""
    return body["kind"], body["metadata"]["name"]


def _reduce(body: Mapping[str, Any]) -> dict[str, Any]:
    """Return only what the operator has written into an object, so that its versions in clusters can be compared.

    The status, addresses, node ports, annotations and foreign finalizers are left out, because other controllers change
    them. A headless Service keeps its ``clusterIP``. The variable LEADER_POD_FQDN of a ConfigMap is set to "".
    """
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
    """Return the content of an object with the annotations that more than half of ``bodies`` have."""
    counts = Counter(item for body in bodies for item in (body["metadata"].get("annotations") or {}).items())
    common = {key: value for (key, value), count in counts.items() if 2 * count > len(bodies)}
    return {**content, "metadata": {**content["metadata"], "annotations": common}}


def _make_copy(content: Mapping[str, Any], context: str) -> dict[str, Any]:
    """Return an object with the placement annotation that the operator would give it in this context."""
    annotations = {**content["metadata"]["annotations"], PLACEMENT_ANNOTATION: context}
    return {**content, "metadata": {**content["metadata"], "annotations": annotations}}
