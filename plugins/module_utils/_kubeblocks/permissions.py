# Private to this collection.
"""List the RBAC permissions that the operator needs in a data plane, and that the user of the playbooks needs.

The source of the operator's rules are the call sites in KubeBlocks 1.0.x, which was tested with exactly these rules.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from .._kube.objects import KINDS
from .._kube.rbac import (
    RBAC_GROUP,
    Permission,
    Rule,
    deduplicate,
    expand_rules,
    get_chart_permissions,
    make_permissions,
)
from .._kube.release_series import CURRENT, OPERATIONS, ReleaseSeries
from .rules import keepers

POD_ROLE = "kubeblocks-cluster-pod-role"
_ALL_VERBS = ("get", "list", "watch", "create", "update", "patch", "delete")


_STORAGE_GROUP = "storage.k8s.io"


# The kinds in Cilium's chart, and its roles by name.
_CILIUM_OBJECTS: tuple[dict[str, Any], ...] = (
    *({"apiVersion": "v1", "kind": kind} for kind in ("ConfigMap", "Secret", "Service", "ServiceAccount")),
    *({"apiVersion": "apps/v1", "kind": kind} for kind in ("DaemonSet", "Deployment")),
    *({"apiVersion": f"{RBAC_GROUP}/v1", "kind": kind} for kind in ("ClusterRole", "Role")),
    *(
        {"apiVersion": f"{RBAC_GROUP}/v1", "kind": f"{kind}Binding", "roleRef": {"kind": kind, "name": name}}
        for kind, names in (
            ("ClusterRole", ("cilium", "cilium-operator", "clustermesh-apiserver")),
            ("Role", ("cilium-config-agent",)),
        )
        for name in names
    ),
)
_CILIUM_JOBS = tuple({"apiVersion": "batch/v1", "kind": kind} for kind in ("CronJob", "Job"))


# The operator never needs these on a data plane. They would make its token attractive to attackers.
EXCESSIVE_PERMISSIONS = (
    Permission("escalate", RBAC_GROUP, "clusterroles"),
    Permission("bind", RBAC_GROUP, "clusterroles"),
    Permission("impersonate", "", "users"),
    Permission("create", "", "pods", "exec"),
    Permission("create", "", "serviceaccounts", "token"),
    Permission("create", RBAC_GROUP, "clusterrolebindings"),
    Permission("delete", "", "nodes"),
    Permission("delete", "", "namespaces"),
)


def get_operator_rules(series: ReleaseSeries = CURRENT) -> list[Rule]:
    """Return the rules of the operator's ClusterRole in a data plane, for one release series of KubeBlocks.

    The operator lists and watches in all namespaces.
    """
    return [
        _make_rule("", ("pods", "services", "configmaps", "secrets", "persistentvolumeclaims"), _ALL_VERBS),
        _make_rule("", ("pods/resize", "pods/status"), ("update",)),
        _make_rule("", ("persistentvolumes",), ("get", "list", "update", "patch")),
        _make_rule("", ("serviceaccounts",), ("get", "list", "watch", "create", "update")),
        _make_rule("", ("events",), ("get", "list", "watch", "patch")),
        _make_rule("batch", ("jobs",), ("list", "watch")),
        _make_rule(RBAC_GROUP, ("rolebindings",), ("get", "list", "watch", "create", "update")),
        _make_rule(RBAC_GROUP, ("roles",), ("get", "create", "update")),
        _make_rule(RBAC_GROUP, ("clusterroles",), ("bind",), (POD_ROLE,)),
        _make_rule(_STORAGE_GROUP, ("storageclasses",), _ALL_VERBS),
        _make_rule(_STORAGE_GROUP, ("csidrivers",), ("get", "list", "watch")),
        _make_rule("snapshot.storage.k8s.io", ("volumesnapshotclasses",), ("list",)),
        *get_openshift_rules(),
        *series.operator_rules,
    ]


def get_openshift_rules() -> list[Rule]:
    """Return the RBAC rule that the operator needs only on OpenShift: to update the finalizers of any resource.

    OpenShift demands it for objects whose owner has an unknown kind, as InstanceSets have in data planes.
    """
    return [_make_rule("*", ("*/finalizers",), ("update",))]


def get_renewal_permission(namespace: str, account: str) -> Permission:
    """Return the permission that the operator's ServiceAccount needs to create a new token for itself."""
    return Permission("create", "", "serviceaccounts", "token", account, namespace)


def get_pod_rules() -> list[Rule]:
    """Return the RBAC rules that a database's Pods need with KubeBlocks 1.0.x: to create, get and update events.

    A user needs the same permissions to copy the ClusterRole of these Pods into a data plane.
    """
    return [_make_rule("", ("events",), ("create", "get", "update"))]


def _make_rule(group: str, resources: Iterable[str], verbs: Iterable[str], names: Iterable[str] = ()) -> Rule:
    """Return an RBAC rule for one API group, which is limited to the objects in ``names`` if there are any."""
    rule = {"apiGroups": [group], "resources": list(resources), "verbs": list(verbs)}
    if names:
        rule["resourceNames"] = list(names)
    return rule


def get_data_plane_permissions(
    namespaces: Iterable[str],
    operator_namespace: str,
    *,
    manage_access: bool,
    may_be_control_plane: bool = False,
    series: ReleaseSeries = CURRENT,
) -> list[Permission]:
    """Return the permissions that the user of the playbooks needs in each data plane.

    ``namespaces`` are those of the databases. ``manage_access`` says that the roles create the operator's
    ServiceAccount and its rights. Then the operator's rules are included, because RBAC lets users grant only
    permissions that they have. ``may_be_control_plane`` adds the right to read the cluster's CA in the ConfigMap
    ``kube-root-ca.crt``.
    """
    needed = [
        *make_permissions("", "namespaces", ("get", "create", "patch")),
        *make_permissions("", "nodes", ("list",)),
        *make_permissions("networking.k8s.io", "servicecidrs", ("list",)),
        *make_permissions(_STORAGE_GROUP, "storageclasses", ("list",)),
        *make_permissions(_STORAGE_GROUP, "csidrivers", ("list",)),
        *make_permissions("apiextensions.k8s.io", "customresourcedefinitions", ("list",)),
        *make_permissions(RBAC_GROUP, "clusterroles", ("get", "create", "patch")),
        *expand_rules([*get_pod_rules(), *series.user_rules]),
    ]
    for namespace in sorted(set(namespaces)):
        needed += make_permissions("", "pods", ("list", "get", "patch"), namespace=namespace)
        needed += make_permissions("", "secrets", ("get", "create", "patch"), namespace=namespace)
        needed += [Permission(verb, "", "pods", "exec", namespace=namespace) for verb in ("get", "create")]
        needed += make_permissions("", "services", ("list", "get", "create", "patch", "delete"), namespace=namespace)
        needed.append(Permission("patch", "", "services", "status", namespace=namespace))
        needed.append(Permission("get", "", "pods", "log", namespace=namespace))
        needed += make_permissions("", "events", ("list",), namespace=namespace)
        needed += make_permissions("", "persistentvolumeclaims", ("list",), namespace=namespace)
        needed += make_permissions("", "configmaps", ("list", "get", "create", "patch"), namespace=namespace)
        for_policies = ("list", "get", "create", "patch")
        needed += make_permissions("networking.k8s.io", "networkpolicies", for_policies, namespace=namespace)
        needed += make_permissions("batch", "jobs", ("create", "delete"), namespace=namespace)
        needed += _get_keeper_permissions(namespace)
    needed.append(Permission("create", "", "serviceaccounts", "token", namespace=operator_namespace))
    needed += make_permissions("", "serviceaccounts", ("get",), namespace=operator_namespace)
    if may_be_control_plane:
        needed.append(Permission("get", "", "configmaps", name="kube-root-ca.crt", namespace="default"))
    if manage_access:
        needed += make_permissions("", "serviceaccounts", ("create", "patch"), namespace=operator_namespace)
        needed += make_permissions(RBAC_GROUP, "clusterrolebindings", ("get", "create", "patch"))
        needed += make_permissions(RBAC_GROUP, "roles", ("patch",), namespace=operator_namespace)
        needed += make_permissions(RBAC_GROUP, "rolebindings", ("patch",), namespace=operator_namespace)
        needed += expand_rules(get_operator_rules(series))
    return deduplicate(needed)


def _get_keeper_permissions(namespace: str) -> list[Permission]:
    """Return what it takes to write the objects of keepers in this namespace, and to grant them their rights."""
    needed = [replace(each, namespace=namespace) for each in expand_rules(keepers.make_rules())]
    for kind, api_version in keepers.KINDS.items():
        group = api_version.rpartition("/")[0]
        resource = KINDS[api_version, kind][0]
        needed += make_permissions(group, resource, ("get", "create", "patch", "delete"), namespace=namespace)
    return needed


def get_control_plane_permissions(
    namespace: str, cluster_namespaces: Iterable[str], series: ReleaseSeries = CURRENT
) -> list[Permission]:
    """Return the permissions that the user of the playbooks needs in the control plane, except for the Helm chart.

    ``namespace`` is that of the operator, and ``cluster_namespaces`` are those of the databases. The permissions for a
    failover are included.
    """
    needed = [
        *make_permissions("", "namespaces", ("get", "create", "patch")),
        *make_permissions("", "nodes", ("list",)),
        *make_permissions("networking.k8s.io", "servicecidrs", ("list",)),
        *make_permissions("apiextensions.k8s.io", "customresourcedefinitions", ("list", "get", "create", "patch")),
        *make_permissions(RBAC_GROUP, "clusterroles", ("get", "create", "patch")),
        *make_permissions(RBAC_GROUP, "clusterrolebindings", ("get", "create", "patch")),
        *make_permissions("apps.kubeblocks.io", "componentdefinitions", ("list", "get", "create", "patch")),
        *make_permissions("apps.kubeblocks.io", "componentversions", ("get", "create", "patch")),
        *make_permissions("", "secrets", ("get", "list", "create", "update", "patch", "delete"), namespace=namespace),
        *make_permissions("", "configmaps", ("get", "create", "patch"), namespace=namespace),
        *make_permissions("", "serviceaccounts", ("get", "create", "patch"), namespace=namespace),
        *make_permissions(RBAC_GROUP, "roles", ("get", "create", "patch"), namespace=namespace),
        *make_permissions(RBAC_GROUP, "rolebindings", ("get", "create", "patch"), namespace=namespace),
        *make_permissions("batch", "cronjobs", ("get", "create", "patch"), namespace=namespace),
        *make_permissions("", "pods", ("list",), namespace=namespace),
        *make_permissions("apps", "deployments", ("list",)),
        *make_permissions("apps", "deployments", ("get", "create", "patch"), namespace=namespace),
        *make_permissions("coordination.k8s.io", "leases", ("get", "create", "update"), namespace=namespace),
        *get_failover_permissions(namespace, series),
    ]
    for other in sorted(set(cluster_namespaces)):
        needed += make_permissions("apps.kubeblocks.io", "clusters", ("get", "create", "patch"), namespace=other)
        needed += make_permissions("", "configmaps", ("get", "create", "patch"), namespace=other)
        needed += make_permissions("", "secrets", ("get", "create", "patch"), namespace=other)
    return deduplicate(needed)


def get_dependent_permissions(namespaces: Iterable[str], *, in_data_plane: bool) -> list[Permission]:
    """Return the further permissions that the user needs for a PostgreSQL, in a data plane or the control plane.

    They are for its passwords, its files, its proxies and its trial, and to change it. ``namespaces`` are those of the
    databases.
    """
    verbs = ("get", "list", "create", "patch", "delete")
    needed: list[tuple[str, str, Sequence[str]]] = [("", "secrets", verbs)]
    if in_data_plane:
        needed += [("", "configmaps", verbs), ("apps", "deployments", verbs), ("batch", "jobs", verbs)]
        needed += [("", "pods", ("get", "delete")), ("", "persistentvolumeclaims", verbs)]
        needed += [("policy", "poddisruptionbudgets", ("get", "create", "patch", "delete"))]
    else:
        needed += [("workloads.kubeblocks.io", "instancesets", ("get", "patch"))]
    return [each for name in namespaces for kind in needed for each in make_permissions(*kind, namespace=name)]


def get_link_permissions(namespaces: Iterable[str]) -> list[Permission]:
    """Return the permissions on EndpointSlices that the user needs for the links of a PostgreSQL.

    Only a PostgreSQL with load balancers has links. ``namespaces`` are its namespace and that of its coordinator.
    """
    kind = ("discovery.k8s.io", "endpointslices", ("list", "create", "patch"))
    return [each for name in namespaces for each in make_permissions(*kind, namespace=name)]


def get_storage_class_permissions() -> list[Permission]:
    """Return the permissions that the user needs to copy StorageClasses to other names in a data plane."""
    return make_permissions(_STORAGE_GROUP, "storageclasses", ("get", "create", "patch", "delete"))


def get_budget_permissions(namespaces: Iterable[str]) -> list[Permission]:
    """Return the permissions that the user needs to write PodDisruptionBudgets in these namespaces.

    They are needed in a data plane that has several members of one database.
    """
    verbs = ("get", "create", "patch")
    return [
        each
        for name in namespaces
        for each in make_permissions("policy", "poddisruptionbudgets", verbs, namespace=name)
    ]


def get_failover_permissions(namespace: str, series: ReleaseSeries = CURRENT) -> list[Permission]:
    """Return the further permissions that the user needs in the control plane to mark a context.

    ``namespace`` is that of the operator. These permissions are checked early, and not only during a failover.
    """
    needed = [
        Permission("get", "", "pods", "proxy", namespace=namespace),
        *make_permissions("coordination.k8s.io", "leases", ("list",), namespace=namespace),
        *make_permissions("apps.kubeblocks.io", "clusters", ("list",)),
        *make_permissions("apps.kubeblocks.io", "components", ("list",)),
        *make_permissions(series.get_api(OPERATIONS).partition("/")[0], "opsrequests", ("list",)),
        *make_permissions("workloads.kubeblocks.io", "instancesets", ("list", "patch")),
    ]
    for resource in ("validatingadmissionpolicies", "validatingadmissionpolicybindings"):
        needed += make_permissions("admissionregistration.k8s.io", resource, ("get", "create", "patch", "delete"))
    return deduplicate(needed)


def get_load_balancer_permissions(objects: Iterable[Mapping[str, Any]], namespace: str) -> list[Permission]:
    """Return the permissions that the user needs to install and configure MetalLB in a data plane.

    ``objects`` are the objects of its Helm chart, and ``namespace`` is that of MetalLB.
    """
    needed = get_chart_permissions(objects, namespace)
    for resource in ("ipaddresspools", "bgppeers", "l2advertisements", "bgpadvertisements"):
        verbs = ("get", "list", "create", "patch", "delete")
        needed += make_permissions("metallb.io", resource, verbs, namespace=namespace)
    needed += make_permissions("metallb.io", "configurationstates", ("list",), namespace=namespace)
    needed += make_permissions(
        "", "secrets", ("get", "list", "create", "update", "patch", "delete"), namespace=namespace
    )
    needed += make_permissions("", "pods", ("list",), namespace=namespace)
    needed += make_permissions("coordination.k8s.io", "leases", ("get", "create", "update"), namespace=namespace)
    needed += make_permissions("", "services", ("list",))
    return deduplicate(needed)


def get_load_balancer_check_permissions() -> list[Permission]:
    """Return the permissions that the user needs in a data plane for the checks of its load balancers.

    They allow listing Cilium's pools of addresses and all Deployments, and reading the ConfigMap of kube-proxy.
    """
    return [
        *make_permissions("cilium.io", "ciliumloadbalancerippools", ("list",)),
        *make_permissions("apps", "deployments", ("list",)),
        Permission("get", "", "configmaps", name="kube-proxy", namespace="kube-system"),
    ]


def get_mesh_permissions(namespace: str, *, manage: bool, with_job: bool) -> list[Permission]:
    """Return the permissions that the user needs in a cluster of a Cilium Cluster Mesh.

    They allow reading the state of the mesh and disconnecting dead peers, and with ``manage`` also installing Cilium in
    ``namespace``. ``with_job`` says whether Cilium's own Job signs the certificates. The source are the kinds in
    Cilium's charts 1.17 to 1.20.
    """
    needed = [
        *make_permissions("", "nodes", ("list",)),
        *make_permissions("", "services", ("list",)),
        *make_permissions("networking.k8s.io", "servicecidrs", ("list",)),
        *make_permissions("apps", "daemonsets", ("list",)),
        *make_permissions("apps", "daemonsets", ("get",), namespace=namespace),
        *make_permissions("", "configmaps", ("get",), namespace=namespace),
        *make_permissions("", "secrets", ("get", "list", "create", "patch", "delete"), namespace=namespace),
        *make_permissions("", "pods", ("list", "patch"), namespace=namespace),
        *(Permission(verb, "", "pods", "exec", namespace=namespace) for verb in ("get", "create")),
    ]
    if manage:
        needed += make_permissions("", "secrets", ("update",), namespace=namespace)
        needed += make_permissions("coordination.k8s.io", "leases", ("get", "create", "update"), namespace=namespace)
        needed += get_chart_permissions([*_CILIUM_OBJECTS, *(_CILIUM_JOBS if with_job else ())], namespace)
    return deduplicate(needed)
