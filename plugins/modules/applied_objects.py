#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Apply the objects of a role that are missing or different in a cluster."""

from __future__ import annotations

DOCUMENTATION = r"""
module: applied_objects
short_description: Apply the objects that differ from their definitions
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Compares definitions with the objects in the cluster. Fields that are not in the definition are ignored.
  - Writes the objects that are missing or different, with server-side apply.
  - In check mode, the API server checks these objects in a dry run. Objects whose namespace or role does not exist yet
    are left out of the dry run, because the API server would refuse them.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.applied_objects
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Create a namespace
  kubeblocks.multicluster.applied_objects:
    context: k8s-1
    definitions:
      - apiVersion: v1
        kind: Namespace
        metadata:
          name: etcd
"""

RETURN = r"""
objects:
  description: The objects that were written, with C(kind) and C(name).
  returned: success
  type: list
  elements: dict
"""

from collections.abc import Sequence
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    KINDS,
    Change,
    object_path,
    plan_changes,
    select_applicable,
    summarize_steps,
    write_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    CONTROL_PLANE_ANNOTATION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import ObjectsSpec


def run(module: Module[ObjectsSpec]) -> dict[str, Any]:
    """Apply each of the option ``definitions`` whose object is missing or different, and return what has changed.

    With the option ``name_control_plane``, the definition of the operator's namespace first gets the control plane's
    identity as an annotation. Returns ``changed``, ``objects`` and ``diff``. Raises ModuleError before any write if a
    kind is not supported, or if an existing binding has another ``roleRef``, which cannot be changed.
    """
    client = module.client()
    definitions = module.spec.definitions
    if module.spec.name_control_plane and module.spec.contexts:
        uid = module.uids.get(Contexts(module.spec).control)
        if uid:
            definitions = [_name_control_plane(body, module.spec.operator_namespace, uid) for body in definitions]
    for body in definitions:
        if (body.get("apiVersion"), body.get("kind")) not in KINDS:
            raise ModuleError(
                f"{client.context}: cannot apply {body.get('kind')}: this module does not support this kind."
            )
    changes = plan_changes([client.get(object_path(body)) for body in definitions], definitions)
    rebound = [change.desired for change in changes if _binds_another_role(change)]
    if rebound:
        raise ModuleError("\n".join(_describe_immutable(client.context, body) for body in rebound))
    if module.check_mode:
        _apply_in_dry_run(client, changes)
    else:
        write_steps([(client, change) for change in changes])
    return summarize_steps(changes)


def _apply_in_dry_run(client: Client, changes: Sequence[Change]) -> None:
    """Let the API server check the changes that do not depend on others, and raise ApiError if it refuses one."""
    namespaces = {name for change in changes if (name := change.desired["metadata"].get("namespace"))}
    missing = [name for name in namespaces if client.get(f"/api/v1/namespaces/{name}") is None]
    for body in select_applicable(changes, missing):
        client.apply(object_path(body), body, dry_run=True)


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


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ObjectsSpec, run)


if __name__ == "__main__":
    main()
