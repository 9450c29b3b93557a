"""Test the differences between the ClusterRole of database Pods in a data plane and that in the control plane."""

import itertools
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import POD_ROLE
from ansible_collections.kubeblocks.multicluster.plugins.modules.cluster_role_replica import find_differences, make_role

EVENTS = {"apiGroups": [""], "resources": ["events"], "verbs": ["create", "get"]}
JOBS = {"apiGroups": ["", "batch"], "resources": ["pods", "jobs"], "verbs": ["list"]}
HEALTH = {"nonResourceURLs": ["/healthz"], "verbs": ["get"]}
HELM = {"app.kubernetes.io/managed-by": "Helm", "helm.sh/chart": "kubeblocks-1.0.2"}
AGGREGATION = {"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]}


def make_existing_role(*rules: dict[str, Any], labels: dict[str, str] | None = None, **fields: Any) -> dict[str, Any]:
    """Return the ClusterRole of database Pods as an API server has it, with these rules, labels and other fields."""
    body = make_role(POD_ROLE)
    return {**body, "metadata": {**body["metadata"], "uid": "1", "labels": labels or {}}, "rules": [*rules], **fields}


DESIRED = {**make_role(POD_ROLE), "rules": [EVENTS, JOBS]}
# Name → the existing role, expected differences.
CASES: dict[str, tuple[dict[str, Any] | None, list[str]]] = {
    "missing": (None, ["it does not exist"]),
    "equal": (make_existing_role(EVENTS, JOBS), []),
    "equal, in another order": (make_existing_role(JOBS, EVENTS), []),
    "equal, with labels of its own": (make_existing_role(EVENTS, JOBS, labels={"mine": "x"}), []),
    "equal, without labels": ({**make_existing_role(EVENTS, JOBS), "metadata": {"name": POD_ROLE}}, []),
    "aggregated": (
        make_existing_role(EVENTS, JOBS, aggregationRule=AGGREGATION),
        ["it has an aggregationRule, which would remove its rules"],
    ),
    "aggregationRule is null": (make_existing_role(EVENTS, JOBS, aggregationRule=None), []),
    "labels of Helm": (
        make_existing_role(EVENTS, JOBS, labels=HELM | {"mine": "x"}),
        ["it has labels of Helm (app.kubernetes.io/managed-by, helm.sh/chart)"],
    ),
    "missing rule": (make_existing_role(EVENTS), ["missing rule: list pods, jobs (core, batch)"]),
    "additional rule": (
        make_existing_role(EVENTS, JOBS, HEALTH),
        ["rule that the control plane's role does not have: get /healthz ()"],
    ),
    "additional verb": (
        make_existing_role({**EVENTS, "verbs": ["create", "get", "delete"]}, JOBS),
        [
            "missing rule: create, get events (core)",
            "rule that the control plane's role does not have: create, get, delete events (core)",
        ],
    ),
    "no rules": (
        make_existing_role(),
        ["missing rule: create, get events (core)", "missing rule: list pods, jobs (core, batch)"],
    ),
    "rules are null": (
        {**make_existing_role(), "rules": None},
        ["missing rule: create, get events (core)", "missing rule: list pods, jobs (core, batch)"],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_differences(name: str) -> None:
    observed, expected = CASES[name]
    assert find_differences(observed, DESIRED) == expected


def test_differences_of_all_combinations() -> None:
    rules = [EVENTS, JOBS, HEALTH]
    subsets = [list(subset) for size in range(4) for subset in itertools.combinations(rules, size)]
    for desired, observed in itertools.product(subsets, repeat=2):
        for labels, fields in itertools.product(({}, HELM), ({}, {"aggregationRule": AGGREGATION})):
            differences = find_differences(
                make_existing_role(*observed, labels=labels, **fields), {**DESIRED, "rules": desired}
            )
            rules_differ = [rule for rule in rules if (rule in desired) != (rule in observed)]
            assert len(differences) == len(rules_differ) + bool(labels) + bool(fields)


def test_labels_of_helm() -> None:
    for label in (
        "app.kubernetes.io/managed-by",
        "helm.sh/chart",
        "app.kubernetes.io/instance",
        "app.kubernetes.io/required-by",
    ):
        assert find_differences(make_existing_role(EVENTS, JOBS, labels={label: "x"}), DESIRED) == [
            f"it has labels of Helm ({label})"
        ]


def test_new_role_has_no_labels() -> None:
    assert make_role("x") == {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRole",
        "metadata": {"name": "x"},
    }
    assert object_path(make_role("x")).endswith("/clusterroles/x")
