"""Test which settings temporary Pods take from the operator's Pods and from the user."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import (
    ProbePod,
    make_probe_template,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import (
    adapt_pod_settings,
    check_pod_metadata,
    copy_pod_settings,
    make_settings_from_values,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import PodOptions
from helpers.specs import to_spec

TOLERATIONS = [{"key": "dedicated", "operator": "Exists"}]
NODE_AFFINITY: dict[str, Any] = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": []}}
SETTINGS: dict[str, Any] = {
    "imagePullSecrets": [{"name": "registry"}],
    "nodeSelector": {"pool": "system"},
    "priorityClassName": "important",
    "serviceAccountName": "kubeblocks",
    "tolerations": TOLERATIONS,
    "affinity": {"nodeAffinity": NODE_AFFINITY},
}


def test_settings_of_the_operator() -> None:
    affinity = {"nodeAffinity": NODE_AFFINITY, "podAntiAffinity": {"required": "another node than the operator's"}}
    spec = {**SETTINGS, "affinity": affinity, "containers": [], "securityContext": {}, "volumes": []}
    assert copy_pod_settings(spec) == SETTINGS


def test_operator_without_settings() -> None:
    assert copy_pod_settings({"containers": [], "tolerations": [], "affinity": {"podAntiAffinity": {}}}) == {}
    assert copy_pod_settings({"affinity": None}) == {}


def test_values_of_the_chart() -> None:
    values = {
        "image": {"imagePullSecrets": [{"name": "registry"}]},
        "tolerations": TOLERATIONS,
        "nodeSelector": {"pool": "system"},
        "affinity": {"nodeAffinity": NODE_AFFINITY},
        "replicaCount": 2,
    }
    created_by_chart = ("priorityClassName", "serviceAccountName")
    assert make_settings_from_values(values) == {
        field: value for field, value in SETTINGS.items() if field not in created_by_chart
    }
    assert make_settings_from_values({}) == {}


NONE: dict[str, Any] = {}
OWN = NONE | {
    "pull_secrets": ["mine"],
    "tolerations": [{"key": "own"}],
    "node_selector": {"db": True},
    "priority_class": "high",
}


def test_control_plane() -> None:
    assert adapt_pod_settings(SETTINGS, to_spec(PodOptions, NONE), in_control_plane=True) == SETTINGS


def test_other_cluster() -> None:
    expected = {"imagePullSecrets": [{"name": "registry"}], "tolerations": TOLERATIONS}
    assert adapt_pod_settings(SETTINGS, to_spec(PodOptions, NONE), in_control_plane=False) == expected


def test_settings_of_the_user() -> None:
    """Check that a temporary Pod only gets the user's node selector and PriorityClass in a data plane.

    The control plane may lack the nodes and the PriorityClass of the databases.
    """
    everywhere = {"imagePullSecrets": [{"name": "mine"}], "tolerations": [*TOLERATIONS, {"key": "own"}]}
    of_data_planes = {"nodeSelector": {"db": "true"}, "priorityClassName": "high"}
    assert adapt_pod_settings(SETTINGS, to_spec(PodOptions, OWN), in_control_plane=True) == SETTINGS | everywhere
    assert adapt_pod_settings(SETTINGS, to_spec(PodOptions, OWN), in_control_plane=False) == everywhere | of_data_planes


@pytest.mark.parametrize("in_control_plane", [False, True])
def test_temporary_pod_has_the_labels_and_no_sidecar(in_control_plane: bool) -> None:
    options = NONE | {"pod_labels": {"cost": 7, "sidecar.istio.io/inject": True}, "pod_annotations": {"audit": True}}
    settings = adapt_pod_settings({}, to_spec(PodOptions, options), in_control_plane=in_control_plane)
    template = make_probe_template(ProbePod("shop", "image", [], {}, settings))
    assert template["metadata"]["labels"].items() >= {("cost", "7"), ("sidecar.istio.io/inject", "false")}
    assert template["metadata"]["annotations"]["audit"] == "true"
    assert "metadata" not in template["spec"]


@pytest.mark.parametrize(
    ("option", "key", "value", "cure"),
    [
        ("pod_labels", "example.com/team", "", ""),
        ("pod_labels", "app.kubernetes.io/part-of", "shop_1.0", ""),
        ("pod_annotations", "proxy.istio.io/config", '{"holdApplicationUntilProxyStarts": true}', ""),
        ("pod_labels", "owner", "jo@example.com", "at most 63"),
        ("pod_labels", "owner", 64 * "a", "at most 63"),
        ("pod_labels", "version", 1.10, "quotes"),
        ("pod_labels", "team", None, "quotes"),
        ("pod_annotations", "proxy.istio.io/config", {"concurrency": 1}, "quotes"),
        ("pod_labels", "cost center", "7", "such as team"),
        ("pod_labels", "Example.com/team", "a", "such as team"),
        ("pod_labels", "kubeblocks.multicluster/postgresql", "db", "Remove"),
        ("pod_labels", "app.kubernetes.io/instance", "db", "Remove"),
        ("pod_annotations", "apps.kubeblocks.io/multi-cluster-placement", "a", "Remove"),
    ],
)
def test_entries_that_no_pod_can_have(option: str, key: str, value: object, cure: str) -> None:
    findings = check_pod_metadata("inventory", to_spec(PodOptions, NONE | {option: {key: value}}))
    assert [cure in each.remediation for each in findings] == ([True] if cure else [])
