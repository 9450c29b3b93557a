"""Test which permissions are needed to install a chart."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.rbac import (
    Permission,
    deduplicate,
    get_chart_permissions,
    guess_plural,
)

RBAC = "rbac.authorization.k8s.io"


def make_object(api_version: str, kind: str, **more: Any) -> dict[str, Any]:
    """Return an object of this API version and kind with the name ``x``, and with ``more`` as further fields."""
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": "x"}, **more}


VERBS = ("get", "list", "watch", "create", "patch", "delete")
# Name → object of a chart, needed permissions.
CHARTS: dict[str, tuple[dict[str, Any], set[str]]] = {
    "in the release's namespace": (
        make_object("v1", "ConfigMap"),
        {f"{verb} configmaps in namespace kb" for verb in VERBS},
    ),
    "in another namespace": (
        make_object("v1", "ConfigMap", metadata={"name": "x", "namespace": "other"}),
        {f"{verb} configmaps in namespace other" for verb in VERBS},
    ),
    "cluster-scoped": (
        make_object("storage.k8s.io/v1", "StorageClass"),
        {f"{verb} storageclasses.storage.k8s.io" for verb in VERBS},
    ),
    "of KubeBlocks": (
        make_object("apps.kubeblocks.io/v1", "ComponentDefinition"),
        {f"{verb} componentdefinitions.apps.kubeblocks.io" for verb in VERBS},
    ),
    "a hook": (
        make_object("batch/v1", "Job"),
        {f"{verb} jobs.batch in namespace kb" for verb in VERBS},
    ),
    "a Deployment": (
        make_object("apps/v1", "Deployment"),
        {f"{verb} deployments.apps in namespace kb" for verb in VERBS}
        | {"list replicasets.apps in namespace kb", "list pods in namespace kb"},
    ),
    "a StatefulSet": (
        make_object("apps/v1", "StatefulSet"),
        {f"{verb} statefulsets.apps in namespace kb" for verb in VERBS} | {"list pods in namespace kb"},
    ),
    "a ClusterRole": (
        make_object(f"{RBAC}/v1", "ClusterRole"),
        {f"{verb} clusterroles.{RBAC}" for verb in (*VERBS, "escalate")},
    ),
    "a Role": (
        make_object(f"{RBAC}/v1", "Role"),
        {f"{verb} roles.{RBAC} in namespace kb" for verb in (*VERBS, "escalate")},
    ),
    "a ClusterRoleBinding": (
        make_object(f"{RBAC}/v1", "ClusterRoleBinding", roleRef={"kind": "ClusterRole", "name": "admin"}),
        {f"{verb} clusterrolebindings.{RBAC}" for verb in VERBS} | {f"bind clusterroles.{RBAC} 'admin'"},
    ),
}


@pytest.mark.parametrize("name", CHARTS)
def test_permissions_for_objects_of_a_chart(name: str) -> None:
    body, expected = CHARTS[name]
    assert {str(permission) for permission in get_chart_permissions([body], "kb")} == expected


@pytest.mark.parametrize(
    ("kind", "plural"),
    [("Pod", "pods"), ("Ingress", "ingresses"), ("NetworkPolicy", "networkpolicies"), ("Addon", "addons")],
)
def test_plurals_of_kinds(kind: str, plural: str) -> None:
    assert guess_plural(kind) == plural


def test_cluster_wide_permissions_include_those_in_namespaces() -> None:
    cluster_wide, namespaced, other = (
        Permission("get", "", "pods"),
        Permission("get", "", "pods", namespace="a"),
        Permission("list", "", "pods"),
    )
    assert deduplicate([namespaced, cluster_wide, cluster_wide, other]) == [cluster_wide, other]
