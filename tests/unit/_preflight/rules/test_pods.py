"""Test whether namespaces accept the Pods of the operator and the members, and which NetworkPolicies isolate them."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import GUARD_PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.network_policies import is_selected
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.engine import PostgreSQL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.pods import (
    OPERATOR,
    PROXIES,
    check_network_policies,
    check_pod_refusal,
    is_refusal,
)
from helpers.findings import Cases, make_finding_test, make_message_test

A = "k8s-1"
POD = 'pods "kubeblocks-multicluster-x" is forbidden: '
SECURITY = f'{POD}violates PodSecurity "restricted:latest": runAsNonRoot != true'
QUOTA = f"{POD}exceeded quota: compute, requested: limits.cpu=1, used: limits.cpu=4, limited: limits.cpu=4"
LIMIT = f"{POD}maximum cpu usage per Container is 500m, but limit is 1"
WEBHOOK = 'admission webhook "policies.example.net" denied the request: images must be signed'

# HTTP status and reason → whether the Pod was refused.
RESPONSES = {
    "PodSecurity": (403, SECURITY, True),
    "quota": (403, QUOTA, True),
    "webhook": (400, WEBHOOK, True),
    "webhook does not respond": (500, 'Internal error occurred: failed calling webhook "x": timeout', True),
    "webhook without dry run": (400, 'admission webhook "x" does not support dry run', False),
    "no permission": (403, 'pods is forbidden: User "x" cannot create resource "pods" in API group ""', False),
    "new namespace": (403, f'{POD}error looking up service account etcd/default: serviceaccount "default"', False),
    "deleted namespace": (
        403,
        f"{POD}unable to create new content in namespace x because it is being terminated",
        False,
    ),
    "new quota": (403, f"{POD}status unknown for quota: compute, resources: limits.cpu", False),
    "missing namespace": (404, 'namespaces "etcd" not found', False),
}


@pytest.mark.parametrize("name", RESPONSES)
def test_refusals(name: str) -> None:
    status, reason, expected = RESPONSES[name]
    assert is_refusal(status, reason) == expected


def make_pods(refusal: str = "", owner: str = "etcd/etcd", *policies: dict[str, Any]) -> dict[str, Any]:
    """Return the facts of the Pods of ``owner``: why their namespace refuses them, if so, and its NetworkPolicies."""
    labels = {"app.kubernetes.io/instance": "etcd"}
    return {"owner": owner, "namespace": "etcd", "labels": labels, "refusal": refusal, "policies": list(policies)}


def make_policy(**spec: Any) -> dict[str, Any]:
    """Return a NetworkPolicy that denies all ingress to all Pods, unless ``spec`` changes that."""
    return {"metadata": {"name": "deny"}, "spec": {"podSelector": {}, "policyTypes": ["Ingress"], **spec}}


def check_policies(*policies: dict[str, Any], owner: str = "etcd/etcd") -> Any:
    """Return a function that gives the findings about these NetworkPolicies for the Pods of ``owner``."""
    return lambda: check_network_policies(A, make_pods("", owner, *policies), [6443])


def check_proxies(**spec: Any) -> Any:
    """Return a function that gives the findings about a NetworkPolicy that only selects a PostgreSQL's proxies."""
    labels = {"kubeblocks.multicluster/postgresql": "db"}
    pods = make_pods("", "postgresql/db", make_policy(podSelector={"matchLabels": labels}, **spec))
    pods |= {"others": [{"kind": PROXIES, "labels": labels}], "proxy_ports": PostgreSQL.proxy_ports}
    return lambda: check_network_policies(A, pods, [6443])


def allow(*ports: int) -> list[dict[str, int]]:
    """Return these ports in the form that a rule of a NetworkPolicy has."""
    return [{"port": port} for port in ports]


REFUSED, ISOLATED = [("pods.refused", A, Severity.FAIL)], [("network_policy.isolates", A, Severity.WARN)]
OTHERS = {"matchLabels": {"app.kubernetes.io/instance": "other"}}
SAME_CLUSTER: list[dict[str, Any]] = [{"podSelector": {}}]
EVERYWHERE = [{"ipBlock": {"cidr": "0.0.0.0/0"}}]
ETCD = [{"port": 2379, "endPort": 2380}]
EGRESS = {"policyTypes": ["Egress"]}
CASES: Cases = {
    "accepted": (lambda: check_pod_refusal(A, make_pods(), running=False), []),
    "restricted": (lambda: check_pod_refusal(A, make_pods(SECURITY), running=False), REFUSED),
    "restricted since they run": (lambda: check_pod_refusal(A, make_pods(SECURITY), running=True), REFUSED),
    "quota": (lambda: check_pod_refusal(A, make_pods(QUOTA), running=False), REFUSED),
    "quota used by the members": (lambda: check_pod_refusal(A, make_pods(QUOTA), running=True), []),
    "limit of the operator": (lambda: check_pod_refusal(A, make_pods(LIMIT, OPERATOR), running=False), REFUSED),
    "limit of a container": (lambda: check_pod_refusal(A, make_pods(LIMIT), running=False), REFUSED),
    "no policy": (check_policies(), []),
    "ingress: nothing allowed": (check_policies(make_policy()), ISOLATED),
    "ingress: other Pods": (check_policies(make_policy(podSelector=OTHERS)), []),
    "ingress: everything allowed": (check_policies(make_policy(ingress=[{}])), []),
    "ingress: a protocol allowed": (check_policies(make_policy(ingress=[{"ports": [{"protocol": "TCP"}]}])), []),
    "ingress: all ports allowed": (check_policies(make_policy(ingress=[{"ports": ETCD}])), []),
    "ingress: one port allowed": (check_policies(make_policy(ingress=[{"ports": [{"port": "client"}]}])), ISOLATED),
    "ingress: only from this cluster": (check_policies(make_policy(ingress=[{"from": SAME_CLUSTER}])), ISOLATED),
    "ingress: from everywhere": (check_policies(make_policy(ingress=[{"from": EVERYWHERE}])), []),
    "ingress: allowed by another policy": (check_policies(make_policy(), make_policy(ingress=[{"ports": ETCD}])), []),
    "ingress: allowed for other Pods": (
        check_policies(make_policy(), make_policy(podSelector=OTHERS, ingress=[{}])),
        ISOLATED,
    ),
    "ingress: of the operator": (check_policies(make_policy(), owner=OPERATOR), []),
    "proxies: the ports of members": (check_proxies(ingress=[{"ports": allow(5432, 8008)}]), ISOLATED),
    "proxies: from here": (check_proxies(ingress=[{"from": SAME_CLUSTER, "ports": allow(5432, 5433, 6432)}]), []),
    "proxies: only to this cluster": (check_proxies(**EGRESS, egress=[{"to": SAME_CLUSTER}]), ISOLATED),
    "proxies: to all members": (check_proxies(**EGRESS, egress=[{"ports": allow(53, 5432, GUARD_PORT)}]), []),
    "egress: of the operator": (check_policies(make_policy(**EGRESS), owner=OPERATOR), ISOLATED),
    "egress: DNS of this cluster, API servers and members": (
        check_policies(
            make_policy(**EGRESS, egress=[{"to": SAME_CLUSTER, "ports": [{"port": 53}]}]),
            make_policy(**EGRESS, egress=[{"to": EVERYWHERE, "ports": [{"port": 6443}, *ETCD]}]),
        ),
        [],
    ),
}
test_findings = make_finding_test(CASES)
test_message = make_message_test(
    CASES,
    {
        "restricted": "kubectl label namespace etcd --overwrite pod-security.kubernetes.io/enforce=baseline",
        "limit of a container": "namespace etcd refuses Pods of etcd/etcd: maximum cpu usage per Container is 500m",
        "proxies: the ports of members": "blocks ingress of the proxies of postgresql/db on ports 5433, 6432",
        "quota": "exceeded quota: compute, requested: limits.cpu=1",
        "limit of the operator": "control_plane_values.resources",
        "ingress: nothing allowed": "NetworkPolicy deny in namespace etcd blocks ingress of etcd/etcd on ports 2379,",
        "ingress: one port allowed": "on port 2380",
        "egress: of the operator": "on ports 53, 6443",
    },
)

LABELS = {"app": "etcd", "zone": "north"}
SELECTORS: dict[str, tuple[dict[str, Any], bool]] = {
    "all": ({}, True),
    "label": ({"matchLabels": {"app": "etcd"}}, True),
    "one of two labels": ({"matchLabels": {"app": "etcd", "zone": "south"}}, False),
    "In": ({"matchExpressions": [{"key": "zone", "operator": "In", "values": ["north", "south"]}]}, True),
    "In, another": ({"matchExpressions": [{"key": "zone", "operator": "In", "values": ["south"]}]}, False),
    "NotIn": ({"matchExpressions": [{"key": "zone", "operator": "NotIn", "values": ["north"]}]}, False),
    "NotIn, no label": ({"matchExpressions": [{"key": "x", "operator": "NotIn", "values": ["north"]}]}, True),
    "Exists": ({"matchExpressions": [{"key": "zone", "operator": "Exists"}]}, True),
    "Exists, no label": ({"matchExpressions": [{"key": "x", "operator": "Exists"}]}, False),
    "DoesNotExist": ({"matchExpressions": [{"key": "zone", "operator": "DoesNotExist"}]}, False),
}


@pytest.mark.parametrize("name", SELECTORS)
def test_selectors(name: str) -> None:
    selector, expected = SELECTORS[name]
    assert is_selected(selector, LABELS) == expected
