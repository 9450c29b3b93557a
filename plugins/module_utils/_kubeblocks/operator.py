# Private to this collection.
"""Read the operator's Deployments with their multi-cluster arguments, and check the operator's permissions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .._kube.client import Client
from .._kube.credentials import find_missing_permissions
from .._kube.rbac import Permission, expand_rules
from .._kube.release_series import ReleaseSeries
from .permissions import get_openshift_rules, get_operator_rules
from .rules.operator import CONTEXTS_FLAG, DISABLED_FLAG, get_arguments, get_flag, has_contexts_flag
from .rules.pod_settings import PodSettings, copy_pod_settings


def list_operator_deployments(client: Client, namespace: str, release: str = "") -> list[dict[str, Any]]:
    """Return the operator's Deployments that have multi-cluster arguments: the manager and data protection.

    If ``release`` is empty, the Deployments of any Helm release in the namespace count. Raises ApiError.
    """
    path = f"/apis/apps/v1/namespaces/{namespace}/deployments"
    deployments = client.list(path, labels=f"app.kubernetes.io/instance={release}" if release else "")
    complete = [{**body, "apiVersion": "apps/v1", "kind": "Deployment"} for body in deployments]
    return [body for body in complete if has_contexts_flag(body)]


def list_installed_operators(client: Client) -> list[dict[str, str]]:
    """Return ``namespace``, Helm ``release`` and chart ``version`` of each KubeBlocks installed in a cluster.

    The facts come from the labels of the managers' Deployments in all namespaces. Raises ApiError.
    """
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
    """Read the operator's Deployments, and return the contexts that at least one of them disables. Raises ApiError."""
    return get_all_disabled_contexts(list_operator_deployments(client, namespace, release))


def find_missing_operator_permissions(operator: Client, series: ReleaseSeries) -> list[Permission]:
    """Return the permissions that the operator needs in a data plane and does not have.

    ``operator`` is a client for that data plane with the operator's own credential. Raises ApiError.
    """

    def get_permissions() -> list[Permission]:
        is_openshift = operator.get("/apis/config.openshift.io") is not None
        # Only OpenShift needs these rules, so a ClusterRole that the user manages may lack them elsewhere.
        optional = [] if is_openshift else get_openshift_rules()
        return expand_rules(rule for rule in get_operator_rules(series) if rule not in optional)

    return find_missing_permissions(operator, get_permissions)


def get_pod_settings(deployments: Sequence[Mapping[str, Any]]) -> PodSettings:
    """Return the fields of the first Deployment's Pod spec with which it gets a node and its images, or {} without one.

    Examples are ``nodeSelector``, ``tolerations`` and ``imagePullSecrets``. ``deployments`` are the operator's.
    """
    return copy_pod_settings(deployments[0]["spec"]["template"]["spec"]) if deployments else {}


def get_operator_contexts(deployment: Mapping[str, Any] | None) -> list[str]:
    """Return the contexts in ``--multi-cluster-contexts`` of an operator's Deployment, or an empty list for None.

    These are all data planes that the operator manages, including the disabled ones.
    """
    return get_flag(get_arguments(deployment), CONTEXTS_FLAG) if deployment else []


def get_all_disabled_contexts(deployments: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the contexts that are disabled in at least one of the operator's Deployments."""
    return list(dict.fromkeys(context for body in deployments for context in get_disabled_contexts(body)))


def get_disabled_contexts(deployment: Mapping[str, Any] | None) -> list[str]:
    """Return the contexts that the arguments of an operator's Deployment disable, or an empty list for None."""
    return get_flag(get_arguments(deployment), DISABLED_FLAG) if deployment else []
