# Private to this collection.
"""Describe RBAC permissions, derive them from rules and charts, and turn them into access reviews."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

RBAC_GROUP = "rbac.authorization.k8s.io"


# Cluster-scoped kinds of Kubernetes. KubeBlocks' kinds in a chart are cluster-scoped too.
_CLUSTER_SCOPED = frozenset(
    {
        "APIService",
        "CSIDriver",
        "ClusterRole",
        "ClusterRoleBinding",
        "CustomResourceDefinition",
        "IngressClass",
        "MutatingWebhookConfiguration",
        "Namespace",
        "PersistentVolume",
        "PriorityClass",
        "RuntimeClass",
        "StorageClass",
        "ValidatingAdmissionPolicy",
        "ValidatingAdmissionPolicyBinding",
        "ValidatingWebhookConfiguration",
    }
)


Rule = dict[str, list[str]]


@dataclass(frozen=True, order=True)
class Permission:
    """Describe the permission for one verb on one resource, as in an access review.

    An empty namespace means the whole cluster, and an empty name means all objects.
    """

    verb: str
    group: str
    resource: str
    subresource: str = ""
    name: str = ""
    namespace: str = ""

    def __str__(self) -> str:
        resource = self.resource + (f"/{self.subresource}" if self.subresource else "")
        resource += f".{self.group}" if self.group else ""
        named = f" {self.name!r}" if self.name else ""
        where = f" in namespace {self.namespace}" if self.namespace else ""
        return f"{self.verb} {resource}{named}{where}"

    def review(self) -> dict[str, Any]:
        """Return the body of a SelfSubjectAccessReview that asks for this permission."""
        fields = {
            "verb": self.verb,
            "group": self.group,
            "resource": self.resource,
            "subresource": self.subresource,
            "name": self.name,
            "namespace": self.namespace,
        }
        attributes = {key: value for key, value in fields.items() if value}
        return {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes},
        }


ALL_PERMISSIONS = Permission("*", "*", "*", "*")


def expand_rules(rules: Iterable[Rule]) -> list[Permission]:
    """Return every single permission that these rules of a Role or ClusterRole grant, sorted.

    The result is a list of Permission without namespaces. Overlapping rules give duplicates, and ``*`` is not expanded.
    """
    return sorted(
        Permission(verb, group, resource.partition("/")[0], resource.partition("/")[2], name)
        for rule in rules
        for verb in rule["verbs"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
        for name in rule.get("resourceNames", [""])
    )


def get_chart_permissions(objects: Iterable[Mapping[str, Any]], namespace: str) -> list[Permission]:
    """Return the permissions that Helm needs to install and upgrade these rendered objects, sorted and distinct.

    Each kind needs ``get``, ``create``, ``patch`` and ``delete``. ``namespace`` is for namespaced objects that name
    none. To wait, Helm 4 also lists and watches each kind, and lists the ReplicaSets and Pods of workloads. Roles need
    ``escalate`` and bindings ``bind``, because the user would otherwise need all permissions of the role.
    """
    needed: list[Permission] = []
    for body in objects:
        group = str(body["apiVersion"]).rpartition("/")[0]
        kind = str(body["kind"])
        own = body.get("metadata", {}).get("namespace") or namespace
        where = "" if kind in _CLUSTER_SCOPED or group.endswith(".kubeblocks.io") else own
        verbs = ["get", "list", "watch", "create", "patch", "delete"]
        if kind == "Deployment":
            needed += make_permissions("apps", "replicasets", ("list",), namespace=where)
        if kind in ("Deployment", "StatefulSet"):
            needed += make_permissions("", "pods", ("list",), namespace=where)
        if kind in ("Role", "ClusterRole"):
            verbs.append("escalate")
        if kind in ("RoleBinding", "ClusterRoleBinding"):
            role = body["roleRef"]
            needed.append(
                Permission("bind", RBAC_GROUP, guess_plural(role["kind"]), name=role["name"], namespace=where)
            )
        needed += make_permissions(group, guess_plural(kind), verbs, namespace=where)
    return deduplicate(needed)


def guess_plural(kind: str) -> str:
    """Return the resource name of a kind, such as ``pods`` for ``Pod``.

    The rule is that of Kubernetes' own ``UnsafeGuessKindToResource``.
    """
    single = kind.lower()
    if single.endswith("s"):
        return f"{single}es"
    return f"{single[:-1]}ies" if single.endswith("y") else f"{single}s"


def deduplicate(permissions: Iterable[Permission]) -> list[Permission]:
    """Return these permissions sorted and without duplicates.

    A permission for a namespace is left out if the same permission is listed for the whole cluster.
    """
    unique = set(permissions)
    return sorted(
        permission
        for permission in unique
        if not permission.namespace or replace(permission, namespace="") not in unique
    )


def make_permissions(group: str, resource: str, verbs: Iterable[str], *, namespace: str = "") -> list[Permission]:
    """Return a permission for each of these verbs on one resource.

    ``group`` is the API group, and "" for the core group. An empty ``namespace`` means the whole cluster.
    """
    return [Permission(verb, group, resource, namespace=namespace) for verb in verbs]
