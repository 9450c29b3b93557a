"""Test in which order the operator replaces Pods while a context is marked."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.pod_order import (
    ORIGINAL,
    make_order_patch,
)

ORDERED, PARALLEL = "OrderedReady", "Parallel"


def make_instance_set(policy: str | None, original: str | None = None) -> dict[str, Any]:
    """Return an InstanceSet of ``db/one`` with this ``podManagementPolicy``, and ``original`` as its saved policy."""
    annotations = {"other": "kept"} if original is None else {ORIGINAL: original}
    labels = {"app.kubernetes.io/instance": "one"}
    metadata = {"namespace": "db", "name": "one-etcd", "labels": labels, "annotations": annotations}
    return {"metadata": metadata, "spec": {"podManagementPolicy": policy} if policy else {}}


# Name → policy, original policy in the annotation, whether the database is affected, expected annotation and policy.
CASES: dict[str, tuple[str | None, str | None, bool, tuple[str | None, str] | None]] = {
    "affected": (ORDERED, None, True, (ORDERED, PARALLEL)),
    "affected, default policy": (None, None, True, (ORDERED, PARALLEL)),
    "affected, already changed": (PARALLEL, ORDERED, True, None),
    "affected, never ordered": (PARALLEL, None, True, None),
    "not affected": (ORDERED, None, False, None),
    "not affected, never ordered": (PARALLEL, None, False, None),
    "no longer affected": (PARALLEL, ORDERED, False, (None, ORDERED)),
}


@pytest.mark.parametrize("name", CASES)
def test_patch(name: str) -> None:
    policy, original, is_affected, expected = CASES[name]
    patch = make_order_patch(make_instance_set(policy, original), ["db/one"] if is_affected else ["db/other"])
    if expected is None:
        assert patch == {}
        return
    annotation, new_policy = expected
    assert patch == {"metadata": {"annotations": {ORIGINAL: annotation}}, "spec": {"podManagementPolicy": new_policy}}


def test_instance_set_without_labels() -> None:
    body = {"metadata": {"namespace": "db", "name": "one"}, "spec": {}}
    assert make_order_patch(body, ["db/one"]) == {}
