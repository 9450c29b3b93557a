"""Test the marks in the operator's Deployments, and the progress of the operator's rollout."""

import base64
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.operator_update import (
    set_disabled_in_values,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.rollout import (
    RolloutStep,
    get_progress,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import unpack_chart
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.operator import (
    DISABLED_FLAG,
    find_manual_change,
    find_unexpected_change,
    get_arguments,
    get_flag,
    replace_disabled_contexts,
)

CONTEXTS = "--multi-cluster-contexts=k8s-1,k8s-2,k8s-3"
DEPLOYMENTS = ("kubeblocks", "kubeblocks-dataprotection")
KubeObjects = list[dict[str, Any]]


def make_deployment(name: str, *marked: str, **changed: Any) -> dict[str, Any]:
    """Return a ready Deployment of the operator with these contexts marked, and these changes of its container."""
    args = ["--leader-elect", CONTEXTS, *([DISABLED_FLAG + ",".join(marked)] if marked else []), "--user-agent=x"]
    container = {"name": "manager", "image": "kubeblocks:1.0.2", "args": args, **changed}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "generation": 3},
        "spec": {"replicas": 1, "template": {"spec": {"containers": [container]}}},
        "status": {"observedGeneration": 3, "replicas": 1, "updatedReplicas": 1, "readyReplicas": 1},
    }


def make_config_map(value: str = "one") -> dict[str, Any]:
    """Return a ConfigMap of the operator's Helm release with this value."""
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config"}, "data": {"key": value}}


def make_release(*marked: str) -> KubeObjects:
    """Return the objects of the operator's Helm release: two Deployments with these marks, and a ConfigMap."""
    return [*(make_deployment(name, *marked) for name in DEPLOYMENTS), make_config_map()]


# Name → objects before and after, beginning of the message; empty if only the mark changes.
CHANGES: dict[str, tuple[KubeObjects, KubeObjects, str]] = {
    "only the mark": (make_release(), make_release("k8s-2"), ""),
    "another mark": (
        make_release("k8s-1"),
        make_release("k8s-1", "k8s-2"),
        "Deployment kubeblocks, kubeblocks-dataprotection would",
    ),
    "wrong order": (make_release(), make_release("k8s-3", "k8s-2"), "Deployment kubeblocks, kubeblocks-dataprotection"),
    "only in one Deployment": (
        make_release(),
        [make_deployment(DEPLOYMENTS[0], "k8s-2"), make_deployment(DEPLOYMENTS[1]), make_config_map()],
        "Deployment kubeblocks-dataprotection would not get the mark",
    ),
    "another image": (
        make_release(),
        [
            make_deployment(DEPLOYMENTS[0], "k8s-2", image="kubeblocks:1.0.3"),
            make_deployment(DEPLOYMENTS[1], "k8s-2"),
            make_config_map(),
        ],
        "Deployment kubeblocks would change beyond",
    ),
    "another ConfigMap": (
        make_release(),
        [*make_release("k8s-2")[:2], make_config_map("two")],
        "ConfigMap config would change beyond",
    ),
    "an added object": (
        make_release()[:2],
        make_release("k8s-2"),
        "objects would be added or removed: v1 ConfigMap config",
    ),
    "a removed object": (
        make_release(),
        make_release("k8s-2")[:2],
        "objects would be added or removed: v1 ConfigMap config",
    ),
    "only one Deployment": (
        make_release()[:1],
        make_release("k8s-2")[:1],
        "Deployments with multi-cluster arguments: 1, expected: 2",
    ),
    "no contexts before": (
        [make_deployment(DEPLOYMENTS[0], args=["--leader-elect"]), *make_release()[1:]],
        make_release("k8s-2"),
        "Deployment kubeblocks would change beyond",
    ),
}


@pytest.mark.parametrize("name", CHANGES)
def test_unexpected_changes(name: str) -> None:
    before, after, expected = CHANGES[name]
    message = find_unexpected_change(before, after, ["k8s-2"])
    assert message.startswith(expected) and bool(message) is bool(expected)


def test_removed_mark() -> None:
    assert find_unexpected_change(make_release("k8s-2"), make_release(), []) == ""
    assert find_unexpected_change(make_release("k8s-2"), make_release("k8s-2"), [])


# Name → live Deployments, the manual change that Helm would revert.
MANUAL_CHANGES: dict[str, tuple[KubeObjects, str]] = {
    "no change": (make_release()[:2], ""),
    "only a mark": (make_release("k8s-3")[:2], ""),
    "an image": (
        [make_deployment(DEPLOYMENTS[0], image="kubeblocks:hotfix"), make_deployment(DEPLOYMENTS[1])],
        "Deployment kubeblocks was changed by hand (images)",
    ),
    "an argument": (
        [make_deployment(DEPLOYMENTS[0], args=["--leader-elect", CONTEXTS])],
        "Deployment kubeblocks was changed by hand (arguments)",
    ),
    "a Deployment outside the release": ([make_deployment("other", image="x")], ""),
}


@pytest.mark.parametrize("name", MANUAL_CHANGES)
def test_manual_changes(name: str) -> None:
    live, expected = MANUAL_CHANGES[name]
    message = find_manual_change(make_release(), live)
    assert expected in message and bool(message) is bool(expected)


def test_manually_scaled_operator() -> None:
    scaled = make_deployment(DEPLOYMENTS[0])
    scaled["spec"]["replicas"] = 3
    assert "Deployment kubeblocks was changed by hand (replicas)" in find_manual_change(make_release(), [scaled])


def test_position_of_the_argument() -> None:
    arguments = get_arguments(make_deployment("x"))
    with_mark = get_arguments(make_deployment("x", "k8s-2"))
    with_two_marks = get_arguments(make_deployment("x", "k8s-1", "k8s-2"))
    assert replace_disabled_contexts(arguments, ["k8s-2"]) == with_mark
    assert replace_disabled_contexts(with_mark, ["k8s-1", "k8s-2"]) == with_two_marks
    assert replace_disabled_contexts(with_mark, []) == arguments


# Name → arguments, disabled contexts.
ARGUMENTS = {
    "none": ([], []),
    "without the argument": ([CONTEXTS], []),
    "empty": ([DISABLED_FLAG], []),
    "two": ([CONTEXTS, DISABLED_FLAG + "k8s-1,k8s-2"], ["k8s-1", "k8s-2"]),
    "extra commas": ([DISABLED_FLAG + ",k8s-1,,"], ["k8s-1"]),
}


@pytest.mark.parametrize("name", ARGUMENTS)
def test_flags(name: str) -> None:
    arguments, expected = ARGUMENTS[name]
    assert get_flag(arguments, DISABLED_FLAG) == expected


def test_disabled_contexts_in_values() -> None:
    values = {"multiCluster": {"contexts": "k8s-1,k8s-2"}, "image": {"tag": "x"}}
    assert set_disabled_in_values(values, ["k8s-2"]) == {
        "multiCluster": {"contexts": "k8s-1,k8s-2", "contextsDisabled": "k8s-2"},
        "image": {"tag": "x"},
    }
    assert values["multiCluster"] == {"contexts": "k8s-1,k8s-2"}
    for nothing in ({}, {"multiCluster": None}):
        assert set_disabled_in_values(nothing, []) == {"multiCluster": {"contextsDisabled": ""}}


def test_unpack_chart(tmp_path: Path) -> None:
    data = base64.b64encode(b"kind: x").decode()
    chart = {"metadata": {"name": "c", "version": "1.0.0"}, "templates": [{"name": "templates/x.yaml", "data": data}]}
    unpack_chart(chart, tmp_path / "..")  # ".." in the path of the directory itself is allowed
    assert (tmp_path.parent / "templates" / "x.yaml").read_text() == "kind: x"
    for name in ("../x", "/etc/x", "templates/../../x"):
        with pytest.raises(ModuleError, match="file outside its directory"):
            unpack_chart({**chart, "templates": [{"name": name, "data": data}]}, tmp_path)


# Rollout


def make_pod(name: str, *marked: str) -> dict[str, Any]:
    """Return a Pod of the operator's Deployment ``name``, in which these contexts are marked."""
    body = make_deployment(name, *marked)["spec"]["template"]
    return {"metadata": {"name": f"{name}-5c6d-x7"}, "spec": body["spec"]}


def make_pods_with_proxy() -> list[dict[str, Any]]:
    """Return the operator's Pods with k8s-2 marked, each with a container that Istio has added."""
    pods = [make_pod(name, "k8s-2") for name in DEPLOYMENTS]
    for pod in pods:
        pod["spec"]["containers"].append({"name": "istio-proxy", "args": ["proxy", "sidecar"]})
    return pods


def make_rollout(**changed: Any) -> dict[str, Any]:
    """Return the state of a complete rollout of the mark for k8s-2, with these changes."""
    rollout = {
        "deployments": [make_deployment(name, "k8s-2") for name in DEPLOYMENTS],
        "pods": [make_pod(name, "k8s-2") for name in DEPLOYMENTS],
        "leaders": [f"{name}-5c6d-x7" for name in DEPLOYMENTS],
        "restarts": 0,
        "databases": 1,
        "reconciled": {"component": 2.0, "instanceset": 1.0, "cluster": 9.0},
    }
    return rollout | changed


def make_rolling_deployments(**status: int) -> KubeObjects:
    """Return the operator's two Deployments with k8s-2 marked, and these changes in the status of the second."""
    deployments = [make_deployment(name, "k8s-2") for name in DEPLOYMENTS]
    deployments[1]["status"] |= status
    return deployments


ALL_STEPS = {RolloutStep.CONFIGURED, RolloutStep.ROLLED_OUT, RolloutStep.LEADER, RolloutStep.RECONCILES}
# Name → state of the rollout, steps that are not reached, beginning of the message.
ROLLOUTS: dict[str, tuple[dict[str, Any], set[RolloutStep], str]] = {
    "complete": (make_rollout(), set(), ""),
    "with a container that a service mesh has added": (make_rollout(pods=make_pods_with_proxy()), set(), ""),
    "not configured": (
        make_rollout(
            deployments=[make_deployment(name) for name in DEPLOYMENTS], pods=[make_pod(name) for name in DEPLOYMENTS]
        ),
        {RolloutStep.CONFIGURED, RolloutStep.RECONCILES},
        "the new list of marked contexts is missing in kubeblocks, kubeblocks-dataprotection",
    ),
    "configured in one Deployment": (
        make_rollout(deployments=[make_deployment(DEPLOYMENTS[0], "k8s-2"), make_deployment(DEPLOYMENTS[1])]),
        {RolloutStep.CONFIGURED, RolloutStep.LEADER, RolloutStep.RECONCILES},
        "the new list of marked contexts is missing in kubeblocks-dataprotection",
    ),
    "no Deployments": (make_rollout(deployments=[]), ALL_STEPS, "the operator's Deployments were not found"),
    "not observed": (
        make_rollout(deployments=make_rolling_deployments(observedGeneration=2)),
        {RolloutStep.ROLLED_OUT, RolloutStep.RECONCILES},
        DEPLOYMENTS[1],
    ),
    "not ready": (
        make_rollout(deployments=make_rolling_deployments(readyReplicas=0)),
        {RolloutStep.ROLLED_OUT, RolloutStep.RECONCILES},
        DEPLOYMENTS[1],
    ),
    "an old Pod exists": (
        make_rollout(deployments=make_rolling_deployments(replicas=2)),
        {RolloutStep.ROLLED_OUT, RolloutStep.RECONCILES},
        DEPLOYMENTS[1],
    ),
    "not updated": (
        make_rollout(deployments=make_rolling_deployments(updatedReplicas=0)),
        {RolloutStep.ROLLED_OUT, RolloutStep.RECONCILES},
        DEPLOYMENTS[1],
    ),
    "no leader": (
        make_rollout(leaders=[]),
        {RolloutStep.LEADER, RolloutStep.RECONCILES},
        "kubeblocks, kubeblocks-dataprotection: no new Pod",
    ),
    "an old Pod is the leader": (
        make_rollout(pods=[make_pod(DEPLOYMENTS[0]), make_pod(DEPLOYMENTS[1], "k8s-2")]),
        {RolloutStep.LEADER, RolloutStep.RECONCILES},
        "kubeblocks: no new Pod is the leader",
    ),
    "data protection has no leader": (
        make_rollout(leaders=[f"{DEPLOYMENTS[0]}-5c6d-x7"]),
        {RolloutStep.LEADER, RolloutStep.RECONCILES},
        "kubeblocks-dataprotection: no new Pod is the leader",
    ),
    "idle controllers": (
        make_rollout(reconciled={"cluster": 9.0}),
        {RolloutStep.RECONCILES},
        "the controllers component, instanceset",
    ),
    "one idle controller": (
        make_rollout(reconciled={"component": 1.0, "instanceset": 0.0}),
        {RolloutStep.RECONCILES},
        "the controllers instanceset",
    ),
}


@pytest.mark.parametrize("name", ROLLOUTS)
def test_progress(name: str) -> None:
    rollout, unreached, expected = ROLLOUTS[name]
    progress = get_progress(rollout, ["k8s-2"])
    assert progress.reached == ALL_STEPS - unreached
    assert "; ".join(progress.missing).startswith(expected) and bool(progress.missing) is bool(expected)
    assert progress.is_counted


def test_progress_without_metrics() -> None:
    progress = get_progress(make_rollout(reconciled=None), ["k8s-2"])
    assert (
        progress.missing == () and progress.reached == ALL_STEPS - {RolloutStep.RECONCILES} and not progress.is_counted
    )
    without_databases = get_progress(make_rollout(databases=0, reconciled={"cluster": 0.0}, restarts=3), ["k8s-2"])
    assert without_databases.missing == () and not without_databases.is_counted and without_databases.restarts == 3


def test_terminating_pod_is_no_leader() -> None:
    pods = [make_pod(name, "k8s-2") for name in DEPLOYMENTS]
    for body in pods:
        body["metadata"]["deletionTimestamp"] = "now"
    assert RolloutStep.LEADER not in get_progress(make_rollout(pods=pods), ["k8s-2"]).reached
