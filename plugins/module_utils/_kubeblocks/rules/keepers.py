# Private to this collection.
"""Build the Kubernetes objects of a database's keeper in one data plane.

keeper_pod.py says what a keeper does. The functions are pure.
"""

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

KEEPER_LABEL = "kubeblocks.multicluster/keeper-of"  # its value is the name of the Cluster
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
_PROGRAM = "keeper.py"
_FOLDER = "/opt/kubeblocks"
# This annotation of the Pod is a hash of the program and the settings. So a new program gets a new Pod, and the removal
# of a setting is noticed.
_RENDERING = "kubeblocks.multicluster/rendering"
_NOBODY = 65534


def get_keeper_name(database: Database) -> str:
    """Return the name that all objects of a database's keeper have, such as ``db-postgresql-keeper``."""
    return f"{database.workload}-keeper"


def parse_keeper(metadata: Mapping[str, Any]) -> Database:
    """Return the database that an object of a keeper belongs to, from the metadata of that object.

    Only the namespace, the name and the component of the database are set.
    """
    name = metadata["labels"][KEEPER_LABEL]
    component = metadata["name"].removeprefix(f"{name}-").removesuffix("-keeper")
    return Database(metadata["namespace"], name, component)


def make_rules(config_map: str = "", members: Sequence[str] = ()) -> list[Rule]:
    """Return the RBAC rules of a keeper, limited to its ConfigMap and to the Pods and claims of its members.

    Without arguments, the rules name no objects: a user needs these rights to grant a keeper its own. The right to
    create Pods is never limited, because Kubernetes cannot limit it to names.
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
    """Return the part of a keeper's Pod spec that decides whether a cluster admits the Pod.

    That is a non-root ``securityContext``, and one container with its image and resources, but without a command.
    """
    user = {"runAsUser": _NOBODY, "runAsGroup": _NOBODY, "runAsNonRoot": True}
    rights = {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
    container = {"name": CONTAINER, "image": image, "resources": RESOURCES, "securityContext": rights}
    return {"securityContext": {**user, "seccompProfile": {"type": "RuntimeDefault"}}, "containers": [container]}


def make_keeper(database: Database, context: str, image: str, settings: PodSettings) -> list[Body]:
    """Return the manifests of a database's keeper in one context, with the Deployment last.

    The others are a ConfigMap, a ServiceAccount, a Role and a RoleBinding. The ConfigMap holds the source code of
    keeper_pod.py, so ``image`` must have Python.
    """
    name = get_keeper_name(database)
    members = database.members_in(context)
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
    """Return the labels by which the Deployment of a keeper selects its Pod."""
    return {DATABASE_LABEL: database.workload, KEEPER_LABEL: database.name}


def _make_deployment_spec(
    database: Database, members: Sequence[str], image: str, settings: PodSettings, program: str
) -> dict[str, Any]:
    """Return the spec of the Deployment that runs the keeper's program for these members."""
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
    """Return a patch for the data of a keeper's ConfigMap that pauses only the members in ``reasons``.

    ``reasons`` maps a member to the reason for its pause. The patch maps ``MEMBER.paused`` to that reason, or to None
    to end a pause. The patch is empty if ``data`` is already right for all ``members``.
    """
    desired = {member + PAUSED: reasons.get(member) for member in members}
    return {key: reason for key, reason in desired.items() if data.get(key) != reason}
