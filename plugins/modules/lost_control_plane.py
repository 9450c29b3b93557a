#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Detach data planes from a control plane that is gone for good."""

from __future__ import annotations

DOCUMENTATION = r"""
module: lost_control_plane
short_description: Detach data planes from a control plane that is gone for good
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Creates the operator's ServiceAccount in each data plane again, so that the lost control plane has no access any
    more if it returns. Then removes the record that the data plane belongs to it.
  - All data planes must respond. Otherwise nothing is changed.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.lost_control_plane
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Detach the data planes from the lost control plane
  kubeblocks.multicluster.lost_control_plane:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    uid: 3f0c6f1e-6d0b-4a43-9d1e-2f5a1c0b7e11
"""

RETURN = r"""
detached:
  description: The data planes that were detached.
  returned: success
  type: list
  elements: str
"""

from collections.abc import Mapping
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import check_identity_itself, run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.orphans import KINDS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.takeover import (
    find_renamed_contexts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.takeover import list_objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import read_cluster_uid
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.credentials import (
    find_missing_permissions,
    service_account_path,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError, get_reason
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import collection_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.rbac import Permission, make_permissions
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.release_series import TAKEOVER
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import (
    get_control_plane_uid,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    CONTROL_PLANE_ANNOTATION,
    check_lost_control_plane,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import LostControlPlaneSpec

_SECONDS = 30.0


@check_identity_itself
def run(module: Module[LostControlPlaneSpec]) -> dict[str, Any]:
    """Detach the data planes that still belong to the lost control plane, whose identity is the option ``uid``.

    Each of them gets a new ServiceAccount for the operator, which ends the old tokens, and loses the annotation that
    names its control plane. Returns ``changed``, and these data planes as ``detached``. Raises ModuleError before any
    change if a data plane does not respond or belongs to a third control plane, if ``uid`` is empty or that of the
    present control plane, or if the takeover could not be finished afterwards.
    """
    spec = module.spec
    contexts = Contexts(module.spec)
    clients = {context: contexts.client(context) for context in contexts.data}
    namespace = f"/api/v1/namespaces/{spec.operator_namespace}"
    named, errors = query_all(clients, lambda name: get_control_plane_uid(clients[name].get(namespace)), _SECONDS)
    control = module.client()
    problems = [f"{context}: {get_reason(error)}" for context, error in errors.items()]
    problems += check_lost_control_plane(
        spec.uid, read_cluster_uid(control), get_control_plane_uid(control.get(namespace)), named
    )
    detached = [context for context, uid in named.items() if uid == spec.uid]
    if not problems:
        problems = _find_obstacles({context: clients[context] for context in detached}, spec.operator_namespace)
    if problems:
        lines = "\n".join(f"  {line}" for line in problems)
        raise ModuleError(f"cannot replace the control plane, and nothing was changed:\n{lines}")
    if not module.check_mode:
        for context in detached:
            _detach(clients[context], namespace, spec)
    return {"changed": bool(detached), "detached": detached}


def _find_obstacles(clients: Mapping[str, Client], namespace: str) -> list[str]:
    """Query these data planes, and return a line for each thing that would stop the takeover after they are detached.

    The lines name the permissions that a credential lacks. Only if none is missing, they name the contexts that had
    another name in KubeBlocks. ``namespace`` is the name of the operator's namespace. Raises ModuleError if the release
    series of KubeBlocks does not support a takeover.
    """
    for context, client in clients.items():
        client.series.require(context, TAKEOVER)
    missing = {
        context: find_missing_permissions(client, lambda: _list_permissions(namespace))
        for context, client in clients.items()
    }
    lines = [
        f"{context}: this credential may not {permission}"
        for context, permissions in missing.items()
        for permission in permissions
    ]
    return lines or find_renamed_contexts(list_objects(clients))


def _list_permissions(namespace: str) -> list[Permission]:
    """Return the permissions in a data plane that replacing the control plane needs, besides those of ``site``.

    They allow to create and delete ServiceAccounts in ``namespace``, and to list and patch the kinds of objects that
    databases have, in all namespaces.
    """
    needed = make_permissions("", "serviceaccounts", ("create", "delete"), namespace=namespace)
    for kind, api_version in KINDS.items():
        resource = collection_path(api_version, kind).rpartition("/")[2]
        needed += make_permissions(api_version.rpartition("/")[0], resource, ("list", "patch"))
    return needed


def _detach(client: Client, namespace: str, spec: LostControlPlaneSpec) -> None:
    """Delete and create the operator's ServiceAccount in a data plane, and remove the annotation of its control plane.

    All tokens of the old ServiceAccount end with it, and the new one keeps only its labels. ``namespace`` is the API
    path of the operator's namespace, which has the annotation. The annotation is removed last, so that the next run
    repeats the work of a killed run.
    """
    account = service_account_path(spec.operator_namespace, spec.service_account)
    existing = client.get(account)
    client.delete(account)
    metadata = {
        "name": spec.service_account,
        "labels": ((existing or {}).get("metadata") or {}).get("labels") or {},
    }
    client.create(account.rpartition("/")[0], {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})
    client.patch(namespace, {"metadata": {"annotations": {CONTROL_PLANE_ANNOTATION: None}}})


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(LostControlPlaneSpec, run)


if __name__ == "__main__":
    main()
