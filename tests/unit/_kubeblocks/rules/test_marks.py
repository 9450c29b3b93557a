"""Test the differences between the record of marks and the operator, and the rules for stand-in Services."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.members import find_member_problems
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.stand_in_services import (
    ABSENT_CLASS,
    choose_host,
    make_address_status,
    make_stand_in,
    needs_stand_ins,
    select_superfluous,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import (
    get_active_marks,
    get_contexts_to_disable,
    get_unavailable_contexts,
    hash_samples,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.marks import (
    check_marks,
    is_replaced,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import (
    ListedMember,
    MemberSample,
)

MARKED_DEPLOYMENTS = {"kubeblocks": ["k8s-2"], "kubeblocks-dataprotection": ["k8s-2"]}
RECORD = {"k8s-2": {"state": "marked", "since": "2026-11-25T20:00:00Z", "by": "root on a", "why": "fire"}}
# Name → record of marks, disabled contexts of each Deployment, findings.
MARKS: dict[str, tuple[dict[str, Any], dict[str, list[str]], list[str]]] = {
    "no marks": ({}, {"kubeblocks": []}, []),
    "marked": (RECORD, MARKED_DEPLOYMENTS, ["host-2 mark.active"]),
    "mark dropped": (RECORD, {name: [] for name in MARKED_DEPLOYMENTS}, ["host-2 mark.active", "control mark.dropped"]),
    "mark dropped from one Deployment": (
        RECORD,
        MARKED_DEPLOYMENTS | {"kubeblocks": []},
        ["host-2 mark.active", "control mark.dropped"],
    ),
    "interrupted failover": (
        {"k8s-2": {"state": "marking"}},
        {name: [] for name in MARKED_DEPLOYMENTS},
        ["host-2 mark.active", "control mark.interrupted"],
    ),
    "interrupted after one Deployment": (
        {"k8s-2": {"state": "marking"}},
        MARKED_DEPLOYMENTS | {"kubeblocks": []},
        ["host-2 mark.active", "control mark.dropped"],
    ),
    "no Deployments": (RECORD, {}, ["host-2 mark.active"]),
    "marked manually": ({}, MARKED_DEPLOYMENTS, ["host-2 mark.active", "control mark.unrecorded"]),
    "another context marked manually": (
        RECORD,
        {name: ["k8s-1", "k8s-2"] for name in MARKED_DEPLOYMENTS},
        ["host-2 mark.active", "k8s-1 mark.active", "control mark.unrecorded"],
    ),
}


@pytest.mark.parametrize("name", MARKS)
def test_findings(name: str) -> None:
    recorded, disabled, expected = MARKS[name]
    findings = check_marks("control", recorded, disabled, {"k8s-2": "host-2"})
    assert [f"{finding.subject} {finding.id}" for finding in findings] == expected


def test_new_cluster_in_place_of_a_marked_one() -> None:
    mark = {"identity": {"uid": "old"}}
    assert not is_replaced(mark, {"uid": "old"})
    assert is_replaced(mark, {"uid": "new"})
    assert is_replaced(mark, None)  # a person removed the entry
    assert not is_replaced({"identity": {}}, {"uid": "new"})
    assert not is_replaced({}, None)


def test_messages() -> None:
    findings = check_marks("control", RECORD, MARKED_DEPLOYMENTS | {"kubeblocks": []}, {})
    assert findings[0].message == "it has been marked as unavailable since 2026-11-25T20:00:00Z by root on a (fire)"
    assert findings[1].message == "context k8s-2 is recorded as marked, but the mark is missing in kubeblocks"


def test_active_marks() -> None:
    assert get_active_marks(RECORD | {"k8s-1": {"state": "unmarking"}, "k8s-3": {"state": "marking"}}) == [
        "k8s-2",
        "k8s-3",
    ]


def make_deployment(*disabled: str) -> dict[str, Any]:
    """Return a Deployment of the operator in which these contexts are disabled."""
    arguments = [f"--multi-cluster-contexts-disabled={','.join(disabled)}"]
    container = {"name": "manager", "args": arguments}
    return {"metadata": {"name": "kubeblocks"}, "spec": {"template": {"spec": {"containers": [container]}}}}


def test_updates_of_the_operator_do_not_complete_an_interrupted_failover() -> None:
    marks = RECORD | {"k8s-1": {"state": "marking"}, "k8s-3": {"state": "unmarking"}}
    assert get_unavailable_contexts(marks, [make_deployment()]) == ["k8s-2", "k8s-1"]
    assert get_contexts_to_disable(marks, [make_deployment()]) == ["k8s-2"]
    assert get_contexts_to_disable(marks, [make_deployment(), make_deployment("k8s-1")]) == ["k8s-2", "k8s-1"]


def test_hash_of_samples() -> None:
    assert hash_samples([{"a": True}]) == hash_samples([{"a": True}]) != hash_samples([{"a": False}])


def test_unavailable_members_are_no_problem() -> None:
    members: list[ListedMember] = [
        {"id": str(number), "name": str(number), "learner": False, "peer_urls": [], "client_urls": []}
        for number in (1, 2, 3)
    ]
    samples: list[MemberSample] = [
        {
            "context": "k8s-1",
            "pod": "p",
            "phase": "Running",
            "address": "",
            "node_address": "",
            "cluster_id": "1",
            "member_id": str(number),
            "leader_id": "1",
            "version": "",
            "linearizable": True,
            "members": members,
            "error": "",
        }
        for number in (1, 2)
    ]
    assert find_member_problems(samples, 3) == ["2 of 3 Pods exist"]
    assert find_member_problems(samples, 3, unavailable=1) == []
    assert find_member_problems(samples[:1], 3, unavailable=1) == ["1 of 2 Pods exist"]


# Stand-in Services

DATABASE = Database("etcd", "one", "etcd", ("k8s-1", "k8s-2", "k8s-3"), 5)
SIBLING = {
    "metadata": {
        "name": "one-etcd-0",
        "labels": DATABASE.labels,
        "uid": "x",
        "finalizers": ["y"],
        "ownerReferences": [{}],
    },
    "spec": {
        "type": "LoadBalancer",
        "clusterIP": "10.0.0.1",
        "ports": [
            {"name": "peer", "port": 2380, "protocol": "TCP", "targetPort": "peer", "nodePort": 31000},
            {"name": "client", "port": 2379, "protocol": "TCP", "targetPort": 2379, "nodePort": 31001},
        ],
        "selector": {**DATABASE.labels, "apps.kubeblocks.io/pod-name": "one-etcd-0"},
    },
}


def test_unavailable_members() -> None:
    assert DATABASE.unavailable_members(["k8s-2"]) == ["one-etcd-1", "one-etcd-4"]
    assert DATABASE.unavailable_members([]) == []


# Marked contexts → context of the stand-in Services.
STAND_IN_CONTEXTS = {
    (): "k8s-1",
    ("k8s-2",): "k8s-1",
    ("k8s-1",): "k8s-2",
    ("k8s-1", "k8s-2"): "k8s-3",
    DATABASE.placement: "",
}


@pytest.mark.parametrize("marked", STAND_IN_CONTEXTS)
def test_context_of_stand_ins(marked: tuple[str, ...]) -> None:
    assert choose_host(DATABASE, marked) == STAND_IN_CONTEXTS[marked]


def test_stand_in_service() -> None:
    body = make_stand_in(DATABASE, "one-etcd-1", SIBLING, 2380)
    assert body["metadata"] == {
        "namespace": "etcd",
        "name": "one-etcd-1",
        "labels": {**DATABASE.labels, "kubeblocks.multicluster/stands-in-for": "k8s-2"},
        "annotations": {"apps.kubeblocks.io/multi-cluster-placement": "k8s-2"},
    }
    spec = body["spec"]
    assert (spec["type"], spec["loadBalancerClass"], spec["allocateLoadBalancerNodePorts"]) == (
        "LoadBalancer",
        ABSENT_CLASS,
        False,
    )
    assert spec["ports"] == [{"name": "peer", "port": 2380, "protocol": "TCP", "targetPort": "peer"}]
    assert spec["selector"] == {**DATABASE.labels, "apps.kubeblocks.io/pod-name": "one-etcd-1"}
    assert "clusterIP" not in spec


@pytest.mark.parametrize(
    ("address", "kind"), [("172.31.0.1", "ip"), ("fd00::1", "ip"), ("lb-1.example.org", "hostname"), ("1x", "hostname")]
)
def test_address_in_the_status(address: str, kind: str) -> None:
    assert make_address_status(address) == {"loadBalancer": {"ingress": [{kind: address}]}}


def test_superfluous_stand_ins() -> None:
    services = [{"metadata": {"name": name}} for name in ("one-etcd-1", "one-etcd-4")]
    assert select_superfluous(services, ["one-etcd-4"]) == services[:1]


def make_cluster(**changed: Any) -> dict[str, Any]:
    """Return a Cluster whose component ``etcd`` has a load balancer for each member, with these changes of it."""
    service = {
        "name": "peer",
        "podService": True,
        "serviceType": "LoadBalancer",
        "annotations": {"apps.kubeblocks.io/multi-cluster-service-placement": "unique"},
    }
    return {"spec": {"componentSpecs": [{"name": "etcd", "services": [service | changed]}, {"name": "proxy"}]}}


# Name → Cluster, component, whether the operator needs the address of each member.
CLUSTERS: dict[str, tuple[dict[str, Any] | None, str, bool]] = {
    "load balancers": (make_cluster(), "etcd", True),
    "of another component": (make_cluster(), "proxy", False),
    "ClusterIP": (make_cluster(serviceType="ClusterIP"), "etcd", False),
    "not for each Pod": (make_cluster(podService=False), "etcd", False),
    "mirrored": (make_cluster(annotations={}), "etcd", False),
    "no annotations": (make_cluster(annotations=None), "etcd", False),
    "no Cluster": (None, "etcd", False),
}


@pytest.mark.parametrize("name", CLUSTERS)
def test_clusters_that_need_stand_ins(name: str) -> None:
    body, component, expected = CLUSTERS[name]
    assert needs_stand_ins(body, component) is expected
