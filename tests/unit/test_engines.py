"""Test which engine a Cluster has, and that no module changes a PostgreSQL of a later release."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    choose_database,
    find_engine,
    read_cluster,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import render
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup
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


def test_setup_of_another_format_is_refused() -> None:
    database = Database("postgresql", "db", "postgresql", ["k8s-1", "k8s-2", "k8s-3"], 3)
    setup = Setup("x", "etcd/etcd", [], {}, 18, "", "1Gi", {}, "spilo", "haproxy", [], {}, 3)

    def read(number: int) -> dict[str, Any]:
        cluster = render(database, replace(setup, format=number), "Delete").cluster
        client: Any = SimpleNamespace(context="control", get=lambda _path: cluster)
        return read_cluster(client, DatabaseName.parse(database.key))

    assert read(1)["metadata"]["name"] == "db"
    with pytest.raises(ModuleError, match=r"\[version.format\]"):
        read(2)
