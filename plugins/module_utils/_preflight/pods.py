# Private to this collection.
"""Asks API servers, by a dry run, whether Pods like the operator's and the members' may be created in their namespaces,
and lists NetworkPolicies. Nothing is created."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from .._engines import ENGINES
from .._helm.releases import RenderedCharts
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.rules.database import Database
from .rules.pods import OPERATOR, is_refusal

_ENFORCED_LEVEL = "pod-security.kubernetes.io/enforce"
# They are created together with the operator. The API server would refuse a Pod without them.
_CREATED_BY_CHART = ("priorityClassName", "serviceAccountName")


def read_operator_pods(
    client: Client, namespace: str, deployments: list[dict[str, Any]], charts: RenderedCharts
) -> dict[str, Any]:
    """``owner``, ``namespace``, ``labels``, ``running``, ``refusal`` (the API server's words) and ``policies``
    (NetworkPolicies).

    Before the first installation, the chart tells what the Pods look like.
    """
    has_pods = bool(deployments) and all(body["status"].get("replicas") for body in deployments)
    deployment = next(iter(deployments or charts.find_objects("Deployment")), None)
    template = deployment["spec"]["template"] if deployment else {"metadata": {}, "spec": {}}
    spec = {field: value for field, value in template["spec"].items() if field not in _CREATED_BY_CHART}
    labels = template["metadata"].get("labels") or {}
    refusal = find_refusal(client, namespace, labels, spec) if deployment else ""
    return {
        "owner": OPERATOR,
        "namespace": namespace,
        "labels": labels,
        "running": has_pods,
        "refusal": refusal,
        "policies": _list_policies(client, namespace),
    }


def read_member_pods(client: Client, database: Mapping[str, Any], image: str) -> dict[str, Any]:
    """The same for the members of a database."""
    engine = next(each for each in ENGINES if each.name == database["engine"])
    namespace, labels = database["namespace"], Database(database["namespace"], database["name"], engine.name).labels
    spec: dict[str, Any] = engine.make_pod_spec(image, database["resources"])
    return {
        "owner": f"{namespace}/{database['name']}",
        "engine": engine.name,
        "ports": {port["name"]: port["containerPort"] for port in spec["containers"][0].get("ports", [])},
        "namespace": namespace,
        "labels": labels,
        "refusal": find_refusal(client, namespace, labels, spec),
        "policies": _list_policies(client, namespace),
    }


def find_refusal(client: Client, namespace: str, labels: Mapping[str, str], spec: Mapping[str, Any]) -> str:
    """Why the API server would not create such a Pod. Empty if it would, or if the namespace does not exist yet."""
    metadata = {"name": "kubeblocks-multicluster-check", "labels": dict(labels)}
    body = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": dict(spec)}
    try:
        client.create(f"/api/v1/namespaces/{namespace}/pods", body, dry_run=True)
    except ApiError as problem:
        if not problem.status:
            raise
        if "cannot create resource" in problem.reason:  # then only the namespace can tell
            return _read_restriction(client, namespace)
        return problem.reason if is_refusal(problem.status, problem.reason) else ""
    return ""


def _read_restriction(client: Client, namespace: str) -> str:
    body = _unless_forbidden(lambda: client.get(f"/api/v1/namespaces/{namespace}"))
    labels = body["metadata"].get("labels") or {} if body else {}
    return "it enforces PodSecurity restricted" if labels.get(_ENFORCED_LEVEL) == "restricted" else ""


def _list_policies(client: Client, namespace: str) -> list[dict[str, Any]]:
    path = f"/apis/networking.k8s.io/v1/namespaces/{namespace}/networkpolicies"
    return _unless_forbidden(lambda: client.list(path)) or []


def _unless_forbidden(read: Callable[[], Any]) -> Any:
    """None if the credential may not read it. Another check reports the permissions that the roles need."""
    try:
        return read()
    except ApiError as problem:
        if problem.status != 403:
            raise
        return None
