#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Compare the definitions of objects with the cluster, so that a run without changes applies nothing."""

DOCUMENTATION = r"""
module: object_drift_info
short_description: Compare objects with their definitions
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Compares definitions with the objects in the cluster. Fields that are not in the definition are ignored.
  - So the following task needs to apply only the objects that differ.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.object_drift_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.info
"""

EXAMPLES = r"""
- name: Compare with the cluster
  kubeblocks.multicluster.object_drift_info:
    context: k8s-1
    definitions:
      - apiVersion: v1
        kind: Namespace
        metadata:
          name: etcd
  register: drift
"""

RETURN = r"""
identity:
  description: For tasks of kubernetes.core, as from M(kubeblocks.multicluster.context_identity_info).
  returned: with O(contexts)
  type: dict
drifted:
  description: The definitions whose object is missing or different.
  returned: success
  type: list
  elements: dict
applicable:
  description:
    - Those that can be applied in check mode. The API server refuses objects whose namespace does not exist yet, and
      bindings of roles that do not exist yet.
  returned: success
  type: list
  elements: dict
differences:
  description: The differences in words.
  returned: success
  type: list
  elements: str
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    KINDS,
    Change,
    object_path,
    plan_changes,
    select_applicable,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.identity import describe_identity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    CONTROL_PLANE_ANNOTATION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import DriftSpec


def run(module: Module[DriftSpec]) -> dict[str, Any]:
    """Compare each of the option ``definitions`` with its object in the cluster, and return those that differ.

    Nothing is written. With the option ``name_control_plane``, the definition of the operator's namespace first gets
    the control plane's identity as an annotation. Returns the ``drifted`` definitions, those of them that are
    ``applicable`` in check mode, the ``differences`` in words, and with ``contexts`` the ``identity`` of the cluster.
    Raises ModuleError for a kind that is not supported, and if an existing binding has another ``roleRef``, which
    cannot be changed.
    """
    client = module.client()
    definitions = module.spec.definitions
    identity = describe_identity(module) if module.spec.contexts else {}
    if module.spec.name_control_plane and (uid := identity.get("control_plane_uid")):
        definitions = [_name_control_plane(body, module.spec.operator_namespace, uid) for body in definitions]
    for body in definitions:
        if (body.get("apiVersion"), body.get("kind")) not in KINDS:
            raise ModuleError(
                f"{client.context}: cannot compare {body.get('kind')}: this module does not support this kind."
            )
    changes = plan_changes([client.get(object_path(body)) for body in definitions], definitions)
    rebound = [change.desired for change in changes if _binds_another_role(change)]
    if rebound:
        raise ModuleError("\n".join(_describe_immutable(client.context, body) for body in rebound))
    drifted = [change.desired for change in changes]
    namespaces = {body["metadata"]["namespace"] for body in drifted if "namespace" in body["metadata"]}
    missing = [name for name in namespaces if client.get(f"/api/v1/namespaces/{name}") is None]
    return {
        "drifted": drifted,
        "applicable": select_applicable(changes, missing),
        "differences": [_describe_difference(change.observed, change.desired) for change in changes],
    } | ({"identity": identity} if identity else {})


def _name_control_plane(body: dict[str, Any], namespace: str, uid: str) -> dict[str, Any]:
    """Return a copy of ``body`` annotated with the control plane's ``uid``, if it is the Namespace ``namespace``.

    Any other object is returned as it is.
    """
    if body.get("kind") != "Namespace" or body["metadata"]["name"] != namespace:
        return body
    annotations = body["metadata"].get("annotations", {}) | {CONTROL_PLANE_ANNOTATION: uid}
    return body | {"metadata": body["metadata"] | {"annotations": annotations}}


def _binds_another_role(change: Change) -> bool:
    """Return whether the object exists with another ``roleRef`` than the desired one."""
    return change.observed is not None and change.observed.get("roleRef") != change.desired.get("roleRef")


def _describe_immutable(context: str, body: dict[str, Any]) -> str:
    """Return the error message for a binding whose ``roleRef`` would have to change, with a command to delete it."""
    kind = body["kind"]
    name = body["metadata"]["name"]
    role = body["roleRef"]["name"]
    return (
        f"{context}: cannot apply {kind} {name}: its roleRef is not {role}, and Kubernetes does not allow changes "
        f"to a roleRef. Find out who created it, then delete it: kubectl --context {context} delete {kind.lower()} "
        f"{name}"
    )


def _describe_difference(observed: dict[str, Any] | None, desired: dict[str, Any]) -> str:
    """Return ``KIND NAME does not exist`` if ``observed`` is None, and otherwise ``KIND NAME differs``."""
    name = f"{desired['kind']} {desired['metadata']['name']}"
    return f"{name} does not exist" if observed is None else f"{name} differs"


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(DriftSpec, run)


if __name__ == "__main__":
    main()
