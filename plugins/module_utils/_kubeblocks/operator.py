# Private to this collection.
"""The operator's Deployments and their multi-cluster arguments."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .._kube.client import Client
from .._kube.credentials import find_missing_permissions
from .._kube.lines import Line
from .._kube.rbac import Permission, expand_rules
from .permissions import get_openshift_rules, get_operator_rules
from .rules.operator import CONTEXTS_FLAG, DISABLED_FLAG, get_arguments, get_flag, has_contexts_flag
from .rules.pod_settings import PodSettings, copy_pod_settings


def list_operator_deployments(client: Client, namespace: str, release: str = "") -> list[dict[str, Any]]:
    """The operator's Deployments with multi-cluster arguments: the manager and data protection. Without ``release``,
    those of any release."""
    path = f"/apis/apps/v1/namespaces/{namespace}/deployments"
    deployments = client.list(path, labels=f"app.kubernetes.io/instance={release}" if release else "")
    complete = [{**body, "apiVersion": "apps/v1", "kind": "Deployment"} for body in deployments]
    return [body for body in complete if has_contexts_flag(body)]


def list_installed_operators(client: Client) -> list[dict[str, str]]:
    """The managers of KubeBlocks in all namespaces of a cluster: ``namespace``, ``release`` and ``version`` of the
    chart."""
    labels = "app.kubernetes.io/name=kubeblocks,app.kubernetes.io/component=apps"
    return [
        {
            "namespace": body["metadata"]["namespace"],
            "release": body["metadata"]["labels"].get("app.kubernetes.io/instance", ""),
            "version": body["metadata"]["labels"].get("helm.sh/chart", "").removeprefix("kubeblocks-"),
        }
        for body in client.list("/apis/apps/v1/deployments", metadata_only=True, labels=labels)
    ]


def read_disabled_contexts(client: Client, namespace: str, release: str) -> list[str]:
    """The contexts that are disabled in the running operator."""
    return get_all_disabled_contexts(list_operator_deployments(client, namespace, release))


def find_missing_operator_permissions(operator: Client, line: Line) -> list[Permission]:
    """What the operator's credential lacks on a data plane."""

    def get_permissions() -> list[Permission]:
        is_openshift = operator.get("/apis/config.openshift.io") is not None
        # ClusterRoles of earlier versions lack these rules. Only OpenShift needs them.
        optional = [] if is_openshift else get_openshift_rules()
        return expand_rules(rule for rule in get_operator_rules(line) if rule not in optional)

    return find_missing_permissions(operator, get_permissions)


def get_pod_settings(deployments: Sequence[Mapping[str, Any]]) -> PodSettings:
    """What the operator's Pods need to start. Empty without a Deployment."""
    return copy_pod_settings(deployments[0]["spec"]["template"]["spec"]) if deployments else {}


def get_operator_contexts(deployment: Mapping[str, Any] | None) -> list[str]:
    """The contexts in the arguments of an operator's Deployment. Empty if there is no Deployment."""
    return get_flag(get_arguments(deployment), CONTEXTS_FLAG) if deployment else []


def get_all_disabled_contexts(deployments: Sequence[Mapping[str, Any]]) -> list[str]:
    """The contexts that are disabled in at least one of the operator's Deployments."""
    return list(dict.fromkeys(context for body in deployments for context in get_disabled_contexts(body)))


def get_disabled_contexts(deployment: Mapping[str, Any] | None) -> list[str]:
    """The contexts that are disabled in the arguments of an operator's Deployment."""
    return get_flag(get_arguments(deployment), DISABLED_FLAG) if deployment else []
