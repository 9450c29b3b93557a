"""Test which objects are copied to a new cluster because the operator created them only in the other clusters."""

import re
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    PLACEMENT_ANNOTATION,
    POD_NAME_LABEL,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.missing_objects import (
    Objects,
    find_foreign_services,
    plan_copies,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import STAND_IN_LABEL

OWNER = "of the Component"
CONTEXTS = ("k8s-1", "k8s-2", "k8s-3")


def make(kind: str, name: str, context: str, spec: dict[str, Any] | None = None, **annotations: str) -> dict[str, Any]:
    """Return an object that the operator has created in a context, with ``spec`` or else with some data."""
    metadata = {
        "namespace": "db",
        "name": name,
        "uid": f"{name} in {context}",
        "resourceVersion": "5",
        "labels": {"a": "b"},
        "ownerReferences": [{"uid": OWNER}],
        "finalizers": ["component.kubeblocks.io/finalizer", "example.org/load-balancer"],
        "annotations": {PLACEMENT_ANNOTATION: context, **annotations},
    }
    return {"kind": kind, "metadata": metadata, **({"spec": spec, "status": {}} if spec else {"data": {"x": "y"}})}


def plan(objects: Objects, *accept: str, clusters: int = 3, has_unique_services: bool = False) -> Any:
    """Return the objects to copy, each with its target context, and the messages about those that are not copied.

    ``objects`` has the objects of each context, and ``accept`` the accepted risks.
    """
    copies, doubts = plan_copies(objects, [OWNER], clusters, accept, has_unique_services=has_unique_services)
    return copies, [*doubts.values()]


def test_complete_clusters_get_nothing() -> None:
    assert plan({}) == ([], [])
    assert plan({context: [make("ConfigMap", "env", context)] for context in CONTEXTS}) == ([], [])


@pytest.mark.parametrize("has_unique_services", [False, True])
def test_services_of_members(has_unique_services: bool) -> None:
    """Check that the Service of a member is copied to a new cluster, unless the members have load balancers.

    Members with load balancers have a Service only in their own context.
    """
    service = make("Service", "one-etcd-0", "", {"selector": {POD_NAME_LABEL: "one-etcd-0"}})
    objects = [service, make("ConfigMap", "env", "")]
    copies, doubts = plan({"k8s-1": objects, "k8s-2": objects, "k8s-3": []}, has_unique_services=has_unique_services)
    kinds = [body["kind"] for _context, body in copies]
    assert kinds == (["ConfigMap"] if has_unique_services else ["Service", "ConfigMap"])
    assert doubts == []


def test_new_cluster_gets_what_the_others_have() -> None:
    """Check that a new cluster gets the objects that it lacks and the other clusters have.

    Addresses, and what other controllers have added in one cluster, are left out.
    """
    headless = {"clusterIP": "None", "clusterIPs": ["None"], "ports": [{"port": 1}]}

    def make_objects(context: str, number: int) -> list[dict[str, Any]]:
        address = f"10.0.0.{number}"
        service = {"clusterIP": address, "clusterIPs": [address], "ports": [{"port": 1, "nodePort": 31000 + number}]}
        return [
            make("ConfigMap", "env", context),
            make("Service", "env", context, service, global_="yes", **{f"only-{context}": "yes"}),
            make("Service", "headless", context, headless),
            make("ConfigMap", "headless", context),  # only the name is the same
        ]

    objects = {"k8s-1": make_objects("k8s-1", 1), "k8s-2": [], "k8s-3": make_objects("k8s-3", 3)}
    objects["k8s-2"] = [make("ConfigMap", "headless", "k8s-2")]
    copies, doubts = plan(objects)
    assert doubts == []
    assert [(context, body["kind"], body["metadata"]["name"]) for context, body in copies] == [
        ("k8s-2", "ConfigMap", "env"),
        ("k8s-2", "Service", "env"),
        ("k8s-2", "Service", "headless"),
    ]
    (_, config_map), (_, copied), (_, copied_headless) = copies
    assert config_map == {
        "kind": "ConfigMap",
        "data": {"x": "y"},
        "metadata": {
            "namespace": "db",
            "name": "env",
            "labels": {"a": "b"},
            "ownerReferences": [{"uid": OWNER}],
            "finalizers": ["component.kubeblocks.io/finalizer"],
            "annotations": {PLACEMENT_ANNOTATION: "k8s-2"},
        },
    }
    assert copied["metadata"]["annotations"] == {PLACEMENT_ANNOTATION: "k8s-2", "global_": "yes"}
    assert (copied["spec"], copied_headless["spec"]) == ({"ports": [{"port": 1}]}, headless)
    assert "status" not in copied


def test_object_of_one_cluster_is_not_copied() -> None:
    """Check that an object that only one cluster has is not copied until exactly that content is accepted.

    Somebody may have copied a Service to debug, and changed its type. Or the objects in the other clusters were lost,
    and this one is right.
    """
    objects = {context: [make("ConfigMap", "env", context)] for context in CONTEXTS}
    objects["k8s-1"].append(make("Service", "debug", "k8s-1", {"type": "LoadBalancer", "ports": []}))
    copies, (doubt,) = plan(objects)
    assert copies == []
    assert doubt.startswith("Service debug exists in k8s-1, but not in k8s-2, k8s-3. It is not copied")
    assert '"type": "LoadBalancer"' in doubt
    risk = re.findall(r"repair[.]copy=[0-9a-f]+", doubt)[0]
    copies, doubts = plan(objects, risk)
    assert ([context for context, _body in copies], doubts) == (["k8s-2", "k8s-3"], [])
    assert plan(objects, "repair.copy=000000000000")[0] == []
    objects["k8s-1"][-1]["metadata"]["annotations"]["scheme"] = "internet-facing"
    copies, (doubt,) = plan(objects, risk)
    assert copies == [] and "internet-facing" in doubt, "nobody has accepted this"


def test_objects_that_the_operator_did_not_create_are_ignored() -> None:
    body = make("Service", "debug", "k8s-1", {"ports": []})
    body["metadata"]["ownerReferences"] = []
    assert plan({"k8s-1": [body], "k8s-2": [body], "k8s-3": []}) == ([], [])
    (line,) = find_foreign_services("k8s-1", [body, make("Service", "env", "k8s-1")], [OWNER])
    assert line.advice.startswith("Service debug: it has the labels of this database")
    body["metadata"]["labels"] = {STAND_IN_LABEL: "k8s-2"}
    assert find_foreign_services("k8s-1", [body], [OWNER]) == [], "failover creates them"


@pytest.mark.parametrize(
    ("holders", "clusters", "is_copied"), [(1, 1, False), (1, 2, False), (2, 3, True), (2, 4, False), (3, 5, True)]
)
def test_most_clusters_must_agree(holders: int, clusters: int, is_copied: bool) -> None:
    objects = {f"k8s-{number}": [make("ConfigMap", "env", "")] for number in range(holders)}
    copies, doubts = plan({**objects, "new": []}, clusters=clusters)
    assert (bool(copies), bool(doubts)) == (is_copied, not is_copied)


def test_only_the_first_cluster_knows_the_leader() -> None:
    leaders = {"k8s-1": "one-etcd-0.one-etcd-headless", "k8s-3": ""}
    objects = {
        name: [make("ConfigMap", "env", name) | {"data": {"LEADER_POD_FQDN": pod}}] for name, pod in leaders.items()
    }
    copies, doubts = plan(objects | {"k8s-2": []})
    assert ([(context, body["data"]) for context, body in copies], doubts) == ([("k8s-2", {"LEADER_POD_FQDN": ""})], [])
