"""Test which engine a Cluster has."""

from __future__ import annotations

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import choose_database, find_engine
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import DatabaseName
from helpers.specs import to_spec


@pytest.mark.parametrize(
    ("component", "option", "definition", "expected"),
    [
        ("etcd", "", "etcd-3-1.0.2", "etcd"),
        ("etcd", "", "", "etcd"),
        ("etcd", "", "our-etcd-3", "etcd"),
        ("store", "store", "etcd-3-1.0.2", "etcd"),
        ("postgresql", "", "multicluster-patroni-2-18-0", "postgresql"),
        ("postgresql", "", "postgresql-14-1.0.2", None),
        ("redis", "redis", "redis-7", None),
    ],
)
def test_engine_of_a_component(component: str, option: str, definition: str, expected: str | None) -> None:
    names = {"namespace": "a", "name": "b"}
    cluster = {"metadata": names, "spec": {"componentSpecs": [{"name": component, "componentDef": definition}]}}
    engine = find_engine(choose_database(cluster, to_spec(DatabaseName, {**names, "component": option})).definition)
    assert (engine.name if engine else None) == expected
