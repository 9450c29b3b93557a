"""Test how Clusters that were deleted while a context was marked are recognised, and what follows from them."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.configuration import (
    make_config_map,
    make_reference,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.former_members import (
    check_former_pods,
    check_taken_names,
    find_former_clusters,
)


def make_record(uid: str | None, *keys: str) -> dict[str, Any]:
    """Return a context's entry in the record of marks, with these databases, whose Clusters all have this UID."""
    return {"databases": {key: {"cluster": {"uid": uid}} for key in keys}}


def make_cluster(uid: str) -> dict[str, Any]:
    """Return a Cluster that has only this UID."""
    return {"metadata": {"uid": uid}}


# Name → the record of marks, existing Clusters, former Clusters and their contexts.
CASES: dict[str, tuple[dict[str, Any], dict[str, Any], dict[str, list[str]]]] = {
    "the same Cluster": ({"b": make_record("1", "db/one")}, {"db/one": make_cluster("1")}, {}),
    "a deleted Cluster": ({"b": make_record("1", "db/one")}, {}, {"db/one": ["b"]}),
    "a Cluster that was created again": (
        {"b": make_record("1", "db/one")},
        {"db/one": make_cluster("2")},
        {"db/one": ["b"]},
    ),
    "a recorded Cluster without a UID": ({"b": make_record(None, "db/one")}, {"db/one": make_cluster("2")}, {}),
    "two components": ({"b": make_record("1", "db/one", "db/one proxy")}, {}, {"db/one": ["b"]}),
    "in two contexts": ({"b": make_record("1", "db/one"), "c": make_record("1", "db/one")}, {}, {"db/one": ["b", "c"]}),
    "in another context": ({"d": make_record("1", "db/one")}, {}, {}),
    "marked manually": ({"b": {}}, {}, {}),
    "a deleted Cluster with shards": ({"b": {"clusters": {"db/s": "1"}}}, {}, {"db/s": ["b"]}),
    "the same Cluster with shards": ({"b": {"clusters": {"db/s": "1"}}}, {"db/s": make_cluster("1")}, {}),
}


@pytest.mark.parametrize("name", CASES)
def test_former_clusters(name: str) -> None:
    marks, clusters, expected = CASES[name]
    assert find_former_clusters(marks, clusters, ["b", "c"]) == expected


def test_taken_names() -> None:
    taken = {"db/one": ["b", "c"], "db/two": ["b"]}
    findings = check_taken_names({"b": "berlin"}, taken, ["db/one", "db/three"])
    assert [(finding.id, finding.subject, finding.severity) for finding in findings] == [
        ("mark.name_taken", "berlin", "fail"),
        ("mark.name_taken", "c", "fail"),
    ]
    assert str(findings[0]) == (
        "berlin: Cluster db/one was deleted while this context was marked, and its members still exist there. When the "
        "context returns, they answer under the names of the new Cluster's members, with old data. Give the new "
        "database another name, or run failback first. [mark.name_taken]"
    )


def test_pods_of_former_clusters() -> None:
    assert check_former_pods("b", []) == []
    (finding,) = check_former_pods("b", ["db/two", "db/one"])
    assert str(finding) == (
        "b: Pods of a deleted Cluster still run here, and a new Cluster has the same name: db/one, db/two. Clients and "
        "members of the new Cluster may connect to them and get old data. Run failback, which stops them and keeps "
        "their volumes. [mark.former_members]"
    )


def test_token_is_not_replaced_by_a_start_script() -> None:
    """Check that the key ``initial-cluster-token`` is quoted in etcd's configuration, so that its value stays.

    The start script of the public addon replaces the settings that it knows.
    """
    text = make_config_map("db", "one", "one-1234", has_tls=False)["data"]["etcd.conf"]
    replaced = ("name", "initial-cluster-token", "initial-cluster", "listen-peer-urls", "listen-client-urls")
    lines = [line for line in text.splitlines() if not line.startswith(tuple(f"{name}:" for name in replaced))]
    assert '"initial-cluster-token": "one-1234"' in lines
    assert "strict-reconfig-check: true" in lines
    assert len(text.splitlines()) - len(lines) == len(replaced) - 1
    assert (
        make_reference("one")["configMap"]["name"] == make_config_map("db", "one", "", has_tls=True)["metadata"]["name"]
    )
