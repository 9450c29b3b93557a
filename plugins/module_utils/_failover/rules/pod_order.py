# Private to this collection.
"""Decide in which order the operator replaces Pods while a context is marked.

By default KubeBlocks creates the Pods of a database one after the other, and waits for each. It would also wait for a
Pod in a marked context, and not replace lost Pods after it until failback. Nothing else depends on this order then,
because scaling is denied while a context is marked. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

ORIGINAL = "kubeblocks.multicluster/pod-management-policy"  # annotation with the policy from before the mark
_ORDERED = "OrderedReady"
_PARALLEL = "Parallel"


def make_order_patch(instance_set: Mapping[str, Any], affected: Collection[str]) -> dict[str, Any]:
    """Return the merge patch that lets an InstanceSet create its Pods in parallel, or restores its former policy.

    ``affected`` names the Clusters with members in marked contexts, as ``namespace/name``. Their InstanceSets get the
    policy ``Parallel``, and an annotation with the former policy. All others get that former policy back. The patch is
    empty if nothing has to change.
    """
    metadata = instance_set["metadata"]
    policy = instance_set["spec"].get("podManagementPolicy") or _ORDERED
    cluster = f"{metadata['namespace']}/{(metadata.get('labels') or {}).get('app.kubernetes.io/instance', '')}"
    original = (metadata.get("annotations") or {}).get(ORIGINAL)
    if cluster in affected and policy != _PARALLEL:
        return _make_patch(policy, _PARALLEL)
    if cluster not in affected and original:
        return _make_patch(None, original)
    return {}


def _make_patch(original: str | None, policy: str) -> dict[str, Any]:
    """Return a patch that sets ``podManagementPolicy``, and saves ``original`` in an annotation.

    If ``original`` is None, the patch removes the annotation.
    """
    return {"metadata": {"annotations": {ORIGINAL: original}}, "spec": {"podManagementPolicy": policy}}
