# Private to this collection.
"""Let the operator replace lost Pods in any order while a context is marked.

Marks do not depend on this, so errors are only warnings.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.objects import collection_path
from .._module import Module
from .rules.pod_order import make_order_patch

_INSTANCE_SETS = ("workloads.kubeblocks.io/v1", "InstanceSet")
Patches = Mapping[str, Mapping[str, Any]]  # by the path of the InstanceSet


def plan_pod_order(module: Module, client: Client, affected: Collection[str]) -> Patches:
    """Return the patches that let affected databases get their Pods in parallel, and undo that for the others.

    ``affected`` names the Clusters with members in marked contexts, as ``namespace/name``. The result maps the path of
    an InstanceSet to its merge patch. If the InstanceSets cannot be listed, the result is empty and the user gets a
    warning.
    """
    patches: dict[str, Mapping[str, Any]] = {}
    try:
        instance_sets = client.list(collection_path(*_INSTANCE_SETS))
    except ApiError as problem:
        _warn(module, problem)
        return patches
    for body in instance_sets:
        metadata = body["metadata"]
        if patch := make_order_patch(body, affected):
            patches[f"{collection_path(*_INSTANCE_SETS, metadata['namespace'])}/{metadata['name']}"] = patch
    return patches


def apply_pod_order(module: Module, client: Client, patches: Patches) -> None:
    """Patch the order of Pod creation in InstanceSets of the control plane, as ``plan_pod_order`` has planned.

    An InstanceSet that no longer exists is skipped. After any other error of the API server, the user gets a warning
    and the remaining patches are not applied.
    """
    for path, patch in patches.items():
        try:
            client.patch(path, patch)
        except ApiError as problem:
            if problem.status != 404:  # its database may have been deleted since then
                _warn(module, problem)
                return


def update_pod_order(module: Module, client: Client, affected: Collection[str]) -> None:
    """Patch the InstanceSets of affected Clusters to create Pods in parallel, and undo that for the others.

    ``affected`` names the Clusters with members in marked contexts, as ``namespace/name``. Errors of the API server are
    only warnings.
    """
    apply_pod_order(module, client, plan_pod_order(module, client, affected))


def _warn(module: Module, problem: ApiError) -> None:
    """Warn that KubeBlocks may not replace lost Pods, because a request for InstanceSets has failed."""
    module.warn(f"KubeBlocks may not replace lost Pods while a cluster is marked: {problem}")
