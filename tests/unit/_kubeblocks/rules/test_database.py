"""Test which Services exist only in the context of their member, and to which Pod a volume belongs."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    UNIQUE,
    UNIQUE_KEY,
    get_pod_of_claim,
    is_unique,
)

_ANNOTATIONS = {UNIQUE_KEY: UNIQUE}
SERVICES: dict[str, tuple[dict[str, Any], bool]] = {
    "only in its context": ({"podService": True, "annotations": _ANNOTATIONS}, True),
    "not for each Pod": ({"podService": False, "annotations": _ANNOTATIONS}, False),
    "in all contexts": ({"podService": True, "annotations": None}, False),
}


@pytest.mark.parametrize("name", SERVICES)
def test_unique_services(name: str) -> None:
    service, expected = SERVICES[name]
    assert is_unique(service) is expected


# Name of the claim, its labels, its Pod.
CLAIMS: dict[str, tuple[str, dict[str, str], str]] = {
    "of a database whose name ends like another one": (
        "data-orders-etcd-etcd-1",
        {"apps.kubeblocks.io/vct-name": "data"},
        "orders-etcd-etcd-1",
    ),
    "another template": ("log-one-etcd-1", {"apps.kubeblocks.io/vct-name": "log"}, "one-etcd-1"),
    "its label counts": ("x", {"apps.kubeblocks.io/pod-name": "one-etcd-1"}, "one-etcd-1"),
    "restored by hand": ("data-one-etcd-1", {}, "one-etcd-1"),
    "somebody else's": ("x", {}, "x"),
}


@pytest.mark.parametrize("name", CLAIMS)
def test_pod_of_a_volume(name: str) -> None:
    claim, labels, pod = CLAIMS[name]
    assert get_pod_of_claim({"name": claim, "labels": labels}) == pod
