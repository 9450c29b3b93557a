#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Copy the ClusterRole for the Pods of databases from the control plane to a data plane."""

from __future__ import annotations

DOCUMENTATION = r"""
module: cluster_role_replica
short_description: Copy the role of database Pods to a data plane
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - The operator binds the Pods of a database to a ClusterRole, which its chart creates only in the control plane.
  - Copies the resolved rules without the aggregation rule and Helm's labels, which would empty the copy or make Helm
    take it over.
  - Returns the differences in words.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.cluster_role_replica
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Copy the role of database Pods
  kubeblocks.multicluster.cluster_role_replica:
    context: k8s-1
    source_context: control
"""

RETURN = r"""
differences:
  description: How the data plane's role differed from the control plane's, in words.
  returned: success
  type: list
  elements: str
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import make_client_config
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import Change, object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import RoleReplicaSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import Connection

_HELM_LABELS = (
    "app.kubernetes.io/managed-by",
    "helm.sh/chart",
    "app.kubernetes.io/instance",
    "app.kubernetes.io/required-by",
)


def run(module: Module[RoleReplicaSpec]) -> dict[str, Any]:
    """Copy the resolved rules of the control plane's ClusterRole to the ClusterRole in the task's data plane.

    Returns ``changed``, the ``differences`` in words, and usually a ``diff``. Nothing is written if the data plane is
    the control plane's own cluster. Raises ModuleError if the role in the control plane has no rules or does not exist.
    Check mode allows a missing role, because the operator may not be installed yet.
    """
    spec = module.spec
    source = Connection(context=spec.source_context, kubeconfig=spec.source_kubeconfig)
    desired = make_role(spec.name)
    path = object_path(desired)
    source_role = Client(make_client_config(source, spec.request_timeout)).get(path)
    client = module.client()
    observed = client.get(path)
    if source_role is None and module.check_mode:
        return {
            "changed": observed is None,
            "differences": [f"ClusterRole {spec.name} is created by the operator's chart, which is not installed yet"],
            "diff": {"before": {}, "after": {"kind": "ClusterRole", "metadata": {"name": spec.name}}},
        }
    if source_role is None or not source_role.get("rules"):
        raise ModuleError(
            f"{spec.source_context}: cannot copy ClusterRole {spec.name}: "
            f"{'it does not exist' if source_role is None else 'it has no rules'}. Install the operator first: its "
            "chart creates the role, and the aggregation controller fills in the rules."
        )
    if observed and observed["metadata"]["uid"] == source_role["metadata"]["uid"]:  # the control plane's own cluster
        return {"changed": False, "differences": []}
    desired["rules"] = source_role["rules"]
    differences = find_differences(observed, desired)
    module.display(*(f"{client.context}: ClusterRole {spec.name}: {line}" for line in differences))
    if differences and not module.check_mode:
        _apply(client, observed, desired)
    change = Change(observed, desired)
    return {"changed": bool(differences), "differences": differences, "diff": change.diff()}


def make_role(name: str) -> dict[str, Any]:
    """Return the body of a ClusterRole with this name and without rules."""
    return {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": name}}


def find_differences(observed: dict[str, Any] | None, desired: dict[str, Any]) -> list[str]:
    """Return a line for each way in which the existing ClusterRole differs from the desired one.

    ``observed`` is None if the role does not exist, and the only line then says so. Missing and surplus rules count,
    and so do an aggregation rule and the labels of Helm.
    """
    if observed is None:
        return ["it does not exist"]
    differences = []
    if observed.get("aggregationRule"):
        differences.append("it has an aggregationRule, which would remove its rules")
    labels = [label for label in _HELM_LABELS if label in observed["metadata"].get("labels", {})]
    if labels:
        differences.append(f"it has labels of Helm ({', '.join(labels)})")
    missing = [_describe_rule(rule) for rule in desired["rules"] if rule not in (observed.get("rules") or [])]
    surplus = [_describe_rule(rule) for rule in observed.get("rules") or [] if rule not in desired["rules"]]
    differences += [f"missing rule: {text}" for text in missing]
    differences += [f"rule that the control plane's role does not have: {text}" for text in surplus]
    return differences


def _describe_rule(rule: dict[str, Any]) -> str:
    """Return an RBAC rule as text, such as ``get, list pods (core)``."""
    resources = ", ".join(rule.get("resources", rule.get("nonResourceURLs", [])))
    groups = ", ".join(group or "core" for group in rule.get("apiGroups", []))
    return f"{', '.join(rule['verbs'])} {resources} ({groups})"


def _apply(client: Client, observed: dict[str, Any] | None, desired: dict[str, Any]) -> None:
    """Write the desired ClusterRole, without the aggregation rule and Helm's labels that it may have now.

    Server-side apply cannot remove fields that belong to other managers, so a merge patch removes them first.
    """
    if observed is not None:
        labels = {label: None for label in _HELM_LABELS if label in observed["metadata"].get("labels", {})}
        if labels or observed.get("aggregationRule"):
            client.patch(object_path(desired), {"metadata": {"labels": labels}, "aggregationRule": None})
    client.apply(object_path(desired), desired)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(RoleReplicaSpec, run)


if __name__ == "__main__":
    main()
