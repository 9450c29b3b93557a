"""Test probe Pods in a namespace with strict rules for Pods, on a real API server with its controllers."""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import probe_pod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.operator import (
    get_pod_settings,
    list_operator_deployments,
)
from helpers.kubeblocks import make_client
from helpers.objects import create_objects
from helpers.waiting import wait_for
from lab.settings import Lab

NAMESPACE = "probe-test"
RESTRICTED = {"pod-security.kubernetes.io/enforce": "restricted"}
TOLERATION = {"key": "dedicated", "operator": "Equal", "value": "databases", "effect": "NoSchedule"}
OPERATOR: dict[str, Any] = {
    "serviceAccountName": "kubeblocks",
    "imagePullSecrets": [{"name": "registry"}],
    "tolerations": [TOLERATION],
    "nodeSelector": {"pool": "system"},
    "priorityClassName": "system-cluster-critical",
    "containers": [{"name": "manager", "image": "kubeblocks", "args": ["--multi-cluster-contexts=k8s-1"]}],
}


def make_object(api: str, kind: str, name: str, **fields: Any) -> dict[str, Any]:
    """Return an object with these fields, in the namespace of the test unless it is a Namespace itself."""
    namespaced = {"namespace": NAMESPACE} if kind != "Namespace" else {}
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **namespaced}, **fields}


def test_probe_pod_is_accepted_where_the_operator_is(api_lab: Lab) -> None:
    labels = {"app": "operator"}
    template = {"metadata": {"labels": labels}, "spec": OPERATOR}
    deployment = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    hard = dict.fromkeys(("limits.cpu", "limits.memory", "requests.cpu", "requests.memory"), "4Gi")
    namespace = make_object("v1", "Namespace", NAMESPACE)
    namespace["metadata"]["labels"] = RESTRICTED
    objects = [
        namespace,
        make_object("v1", "ServiceAccount", "kubeblocks"),
        make_object("v1", "ResourceQuota", "compute", spec={"hard": hard}),
        make_object("apps/v1", "Deployment", "kubeblocks", spec=deployment),
    ]
    client = make_client(api_lab)
    with create_objects(api_lab, "control", *objects):
        settings = get_pod_settings(list_operator_deployments(client, NAMESPACE))
        probe = probe_pod.ProbePod(NAMESPACE, "image", ["true"], {}, settings)
        with probe_pod._probe_job(client, probe, 40) as name:
            path, selector = f"/api/v1/namespaces/{NAMESPACE}/pods", f"{probe_pod.PROBE_LABEL}={name}"
            spec = wait_for(lambda: client.list(path, labels=selector))[0]["spec"]
    copied = ("serviceAccountName", "imagePullSecrets", "nodeSelector", "priorityClassName")
    assert {field: spec[field] for field in copied} == {field: OPERATOR[field] for field in copied}
    assert TOLERATION in spec["tolerations"]
    assert not [volume for volume in spec["volumes"] if "projected" in volume]  # no token
