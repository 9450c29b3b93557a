"""Test which NetworkPolicies leave the port of KubeBlocks' agent open."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules import ports
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import join_findings
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database

ETCD = Database("etcd", "etcd", "etcd")
MEMBERS = [ETCD.labels, ETCD.labels | {"role": "leader"}]
OWN = ports.make_policy(ETCD)


def make_policy(**spec: Any) -> dict[str, Any]:
    """Return a NetworkPolicy that denies all ingress to all Pods, unless ``spec`` changes that."""
    return {"metadata": {"name": "other"}, "spec": {"podSelector": {}, "policyTypes": ["Ingress"], **spec}}


@pytest.mark.parametrize(
    "spec",
    [
        {"ingress": [{}]},
        {"ingress": [{"from": [{"namespaceSelector": {"matchLabels": {"name": "monitoring"}}}]}]},
        {"ingress": [{"ports": [{"protocol": "TCP"}]}]},
        {"ingress": [{"ports": [{"port": 3502}]}]},
        {"ingress": [{"ports": [{"port": "http"}]}]},
        {"ingress": [{"ports": [{"port": 2379, "endPort": 3501}]}]},
        {"ingress": [{}], "podSelector": {"matchLabels": {"role": "leader"}}},
    ],
)
def test_another_policy_opens_it(spec: dict[str, Any]) -> None:
    (finding,) = ports.check_policies("k8s-1", [OWN, make_policy(**spec)], MEMBERS)
    assert finding.message.startswith("NetworkPolicy other opens")


@pytest.mark.parametrize(
    "spec",
    [
        {},
        {"ingress": [{"ports": [{"port": 2379, "endPort": 3500}, {"port": "metrics"}]}]},
        {"ingress": [{}], "podSelector": {"matchLabels": {"app": "shop"}}},
        {"ingress": [{}], "policyTypes": ["Egress"]},
    ],
)
def test_another_policy_leaves_it_closed(spec: dict[str, Any]) -> None:
    assert ports.check_policies("k8s-1", [OWN, make_policy(**spec)], MEMBERS) == []


@pytest.mark.parametrize(
    ("entries", "is_replaced"),
    [
        ([{"port": 2380}], True),
        ([{"port": "peer"}], True),
        ([{"port": 2379, "endPort": 2380}], True),
        ([{"port": 2379}], False),
        ([{"protocol": "TCP"}], False),
        ([], False),
    ],
)
def test_only_a_policy_for_the_peers_replaces_ours(entries: list[dict[str, Any]], is_replaced: bool) -> None:
    assert ports.is_replaced([make_policy(ingress=[{"ports": entries}])], MEMBERS) is is_replaced


def test_each_member_needs_a_policy() -> None:
    for policies in ([], [make_policy(podSelector={"matchLabels": {"role": "leader"}})]):
        assert ports.check_policies("k8s-1", policies, MEMBERS)[0].message.startswith("no NetworkPolicy")


def test_only_a_check_shows_that_it_is_closed() -> None:
    results = {"k8s-1": ports.CLOSED, "k8s-2": ports.OPEN, "k8s-3": ports.OPEN, "k8s-4": ports.UNKNOWN, "k8s-5": "yes"}
    findings = [
        finding
        for context, result in results.items()
        for finding in ports.check_result(context, ports.parse_record(ports.make_record(ETCD, result)))
    ]
    assert [(each.subject, each.id) for each in join_findings(findings)] == [
        ("k8s-2, k8s-3", "network_policy.ignored"),
        ("k8s-4", "network_policy.unchecked"),
        ("k8s-5", "network_policy.unchecked"),
    ]
