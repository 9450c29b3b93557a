# Private to this collection.
"""The objects of the keeper of a database in one data plane. Pure functions. See keeper_pod.py for what it does."""

from __future__ import annotations

import inspect
import json
from collections.abc import Mapping, Sequence
from typing import Any

from ..._kube.ownership import OWN_LABELS
from ..._kube.pod_template import make_template
from ..._kube.rbac import RBAC_GROUP, Rule
from .. import keeper_pod
from ..keeper_pod import PAUSED, Body, get_claim_name
from .agreement import make_id
from .database import Database
from .pod_settings import PodSettings
from .services import DATABASE_LABEL

KEEPER_LABEL = "kubeblocks.multicluster/keeper-of"  # with the name of the Cluster
# Kind → apiVersion, in the order of deletion. The ConfigMap is the last, because a keeper is found by it.
KINDS = {
    "Deployment": "apps/v1",
    "RoleBinding": f"{RBAC_GROUP}/v1",
    "Role": f"{RBAC_GROUP}/v1",
    "ServiceAccount": "v1",
    "ConfigMap": "v1",
}
CONTAINER = "keeper"
RESOURCES = {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "500m", "memory": "64Mi"}}
_PROGRAM, _FOLDER = "keeper.py", "/opt/kubeblocks"
# An annotation of the Pod. It gives a new program a new Pod, and shows that a setting was removed.
_RENDERING = "kubeblocks.multicluster/rendering"
_NOBODY = 65534


def get_keeper_name(database: Database) -> str:
    """Return the name that all objects of the keeper have."""
    return f"{database.workload}-keeper"


def parse_keeper(metadata: Mapping[str, Any]) -> Database:
    """Return the database, with its names only, whose keeper has an object with this metadata."""
    name = metadata["labels"][KEEPER_LABEL]
    component = metadata["name"].removeprefix(f"{name}-").removesuffix("-keeper")
    return Database(metadata["namespace"], name, component)


def make_rules(config_map: str = "", members: Sequence[str] = ()) -> list[Rule]:
    """Return the rights of a keeper. Without names, these are the rights that one needs to grant them.

    Kubernetes cannot limit the creation of Pods to names.
    """
    rights = [
        ("pods", ["create"], []),
        ("pods", ["get", "delete"], [*members]),
        ("persistentvolumeclaims", ["get"], [*map(get_claim_name, members)]),
        ("configmaps", ["get", "patch"], [config_map] if config_map else []),
    ]
    return [
        {"apiGroups": [""], "resources": [resource], "verbs": verbs} | ({"resourceNames": names} if names else {})
        for resource, verbs, names in rights
    ]


def make_pod_spec(image: str) -> dict[str, Any]:
    """Return the part of the Pod's spec that decides whether a cluster admits it."""
    user = {"runAsUser": _NOBODY, "runAsGroup": _NOBODY, "runAsNonRoot": True}
    rights = {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
    container = {"name": CONTAINER, "image": image, "resources": RESOURCES, "securityContext": rights}
    return {"securityContext": {**user, "seccompProfile": {"type": "RuntimeDefault"}}, "containers": [container]}


def make_keeper(database: Database, context: str, image: str, settings: PodSettings) -> list[Body]:
    """Return the objects of the keeper in this context, with the Deployment last. ``image`` must have Python."""
    name, members = get_keeper_name(database), database.members_in(context)
    program = inspect.getsource(keeper_pod)
    role = {"apiGroup": RBAC_GROUP, "kind": "Role", "name": name}
    subject = {"kind": "ServiceAccount", "namespace": database.namespace, "name": name}
    contents: dict[str, Body] = {
        "ConfigMap": {"data": {_PROGRAM: program}},
        "ServiceAccount": {},
        "Role": {"rules": make_rules(name, members)},
        "RoleBinding": {"roleRef": role, "subjects": [subject]},
        "Deployment": {"spec": _make_deployment_spec(database, members, image, settings, program)},
    }
    labels = {**OWN_LABELS, **_make_selected_labels(database)}
    metadata = {"namespace": database.namespace, "name": name, "labels": labels}
    return [{"apiVersion": KINDS[kind], "kind": kind, "metadata": metadata, **each} for kind, each in contents.items()]


def _make_selected_labels(database: Database) -> dict[str, str]:
    return {DATABASE_LABEL: database.workload, KEEPER_LABEL: database.name}


def _make_deployment_spec(
    database: Database, members: Sequence[str], image: str, settings: PodSettings, program: str
) -> dict[str, Any]:
    name = get_keeper_name(database)
    spec = make_pod_spec(image)
    spec["containers"][0] |= {
        "command": ["python3", f"{_FOLDER}/{_PROGRAM}", name, *members],
        "volumeMounts": [{"name": "program", "mountPath": _FOLDER, "readOnly": True}],
    }
    source = {"name": name, "items": [{"key": _PROGRAM, "path": _PROGRAM}]}
    spec |= {"serviceAccountName": name, "volumes": [{"name": "program", "configMap": source}]}
    labels = _make_selected_labels(database)
    annotations = {_RENDERING: make_id(json.dumps([program, settings], sort_keys=True))}
    template = make_template(spec, settings, {"labels": labels, "annotations": annotations})
    return {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}


def plan_pauses(data: Mapping[str, str], members: Sequence[str], reasons: Mapping[str, str]) -> dict[str, str | None]:
    """Return a patch for the data of the ConfigMap, after which only the members in ``reasons`` are paused."""
    desired = {member + PAUSED: reasons.get(member) for member in members}
    return {key: reason for key, reason in desired.items() if data.get(key) != reason}
