"""Test that only the copy of a Cluster in its own namespace counts, whatever a ConfigMap contains."""

import json
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import (
    make_manifest,
    read_copy,
)

CLUSTER = make_manifest(
    {"metadata": {"namespace": "db", "name": "one"}, "spec": {"componentSpecs": [{"name": "etcd", "replicas": 3}]}}
)


def make_config_map(content: Any, namespace: str = "db", name: str = "one-cluster-copy") -> dict[str, Any]:
    """Return a ConfigMap that has ``content`` as its copy of a Cluster, in JSON unless it is a string."""
    text = content if isinstance(content, str) else json.dumps(content)
    return {"metadata": {"namespace": namespace, "name": name}, "data": {"cluster": text, "saved": "9"}}


def test_copy() -> None:
    assert read_copy(make_config_map(CLUSTER)) == CLUSTER


def test_only_a_cluster_comes_out() -> None:
    """Check that the kind in a copy of a Cluster is ignored, and so are all fields that such a copy never has."""
    more = {
        "kind": "Pod",
        "apiVersion": "v1",
        "status": {},
        "metadata": {**CLUSTER["metadata"], "ownerReferences": [1]},
    }
    assert read_copy(make_config_map({**CLUSTER, **more})) == CLUSTER


NO_COPIES = {
    "another namespace": make_config_map(CLUSTER, "dev-team-7"),
    "another name": make_config_map(CLUSTER, name="two-cluster-copy"),
    "no JSON": make_config_map("{"),
    "no object": make_config_map([]),
    "no spec": make_config_map({**CLUSTER, "spec": None}),
    "a Pod": make_config_map({**CLUSTER, "kind": "Pod", "spec": {"hostPID": True, "containers": []}}),
    "no components": make_config_map({**CLUSTER, "spec": {"componentSpecs": []}}),
    "no data": {"metadata": {"namespace": "db", "name": "one-cluster-copy"}},
}


@pytest.mark.parametrize("name", NO_COPIES)
def test_other_config_maps(name: str) -> None:
    assert read_copy(NO_COPIES[name]) is None
