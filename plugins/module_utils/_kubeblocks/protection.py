# Private to this collection.
"""Respect the termination policy DoNotTerminate, which keeps a database when somebody deletes its Cluster."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._findings.finding import Finding, select_blocking
from .._kube.errors import ModuleError
from .._kube.ownership import is_being_deleted
from .._module import Module
from .._spec.shared import DeclaredSpec
from .clusters import cluster_path

_PROTECTED = "DoNotTerminate"


def is_protected(cluster: Mapping[str, Any]) -> bool:
    """Return whether a Cluster has the policy DoNotTerminate, so that its database runs on after a deletion."""
    return bool(cluster["spec"].get("terminationPolicy") == _PROTECTED)


def check_protection(cluster: Mapping[str, Any], policy: str) -> list[Finding]:
    """Return a finding if the requested termination policy would take DoNotTerminate away from a Cluster.

    Somebody may have set that policy with kubectl, and an inventory that does not know this must not remove it unless a
    person accepts the finding.
    """
    if not is_protected(cluster) or policy == _PROTECTED:
        return []
    key = "{namespace}/{name}".format(**cluster["metadata"])
    is_deleted = is_being_deleted(cluster)
    return [
        Finding(
            f"cluster.unprotected={key}",
            key,
            f"it has the termination policy {_PROTECTED}, but {policy} was requested",
            "its data would be deleted now" if is_deleted else "a deletion of its Cluster would delete its data",
            f"Set its termination_policy to {_PROTECTED} in the inventory, or add this id to kubeblocks_accept",
        )
    ]


def finish_deletion(module: Module[DeclaredSpec], cluster: Mapping[str, Any]) -> None:
    """Raise ModuleError if a Cluster is being deleted, and do nothing for any other Cluster.

    DoNotTerminate holds up a deletion. If the option ``termination_policy`` differs and a person has accepted the risk
    ``cluster.unprotected``, that policy is first written to the Cluster, except in check mode. The operator then
    deletes the database, and the error is raised all the same.
    """
    metadata = cluster["metadata"]
    policy = module.spec.termination_policy
    if not metadata.get("deletionTimestamp"):
        return
    key = f"{metadata['namespace']}/{metadata['name']}"
    if is_protected(cluster):
        if policy == _PROTECTED or select_blocking(check_protection(cluster, policy), module.spec.accept):
            raise ModuleError(
                f"{key}: cannot change it: somebody has deleted its Cluster, and only {_PROTECTED} keeps it running. "
                "Kubernetes cannot take that back, so copy its data into a new database. To delete this one then, set "
                f"its termination_policy to Delete, and add cluster.unprotected={key} to kubeblocks_accept."
            )
        if not module.check_mode:
            path = cluster_path(metadata["namespace"], metadata["name"])
            module.client().patch(path, {"spec": {"terminationPolicy": policy}})
    raise ModuleError(
        f"{key}: it is being deleted. Remove it from the inventory, unless site is to create it again. Then run site "
        "without --tags, which waits until it is gone."
    )
