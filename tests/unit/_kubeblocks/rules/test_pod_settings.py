"""What temporary Pods copy from the operator's Pods."""

from __future__ import annotations

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import (
    POD_OPTIONS,
    adapt_pod_settings,
    copy_pod_settings,
    make_settings_from_values,
)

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


NONE = {name: each["default"] for name, each in POD_OPTIONS.items()}
OWN = {
    "pull_secrets": ["mine"],
    "tolerations": [{"key": "own"}],
    "node_selector": {"db": True},
    "priority_class": "high",
}


def test_control_plane() -> None:
    assert adapt_pod_settings(SETTINGS, NONE, in_control_plane=True) == SETTINGS


def test_other_cluster() -> None:
    expected = {"imagePullSecrets": [{"name": "registry"}], "tolerations": TOLERATIONS}
    assert adapt_pod_settings(SETTINGS, NONE, in_control_plane=False) == expected


def test_settings_of_the_user() -> None:
    """The control plane may lack the nodes and the class of the databases."""
    everywhere = {"imagePullSecrets": [{"name": "mine"}], "tolerations": [*TOLERATIONS, {"key": "own"}]}
    of_data_planes = {"nodeSelector": {"db": "true"}, "priorityClassName": "high"}
    assert adapt_pod_settings(SETTINGS, OWN, in_control_plane=True) == SETTINGS | everywhere
    assert adapt_pod_settings(SETTINGS, OWN, in_control_plane=False) == everywhere | of_data_planes
