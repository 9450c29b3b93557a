"""Test the findings of preflight about the operator, versions, the inventory and the placement.

The tests use real API servers.
"""

import copy
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from helpers.kubeblocks import load_crds
from helpers.objects import create_objects
from helpers.preflight import (
    DATA_PLANES,
    Setup,
    await_full_access,
    create_operator,
    make_namespace,
    provoke_findings,
)
from lab.settings import Lab

FAIL, WARN, INFO = "fail", "warn", "info"
EXPERIMENTAL = ("version.experimental", "inventory", WARN)


def set_options(**changed: Any) -> Setup:
    """Return a function for ``provoke_findings`` that only changes these options of preflight_info."""
    return lambda _lab, _stack, _folder: changed


def use_contexts(*names: tuple[str, str, str], requested: str = "") -> Setup:
    """Return a function for ``provoke_findings`` that replaces the inventory by these hosts.

    Each host is a tuple of its name, its context and its plane. ``requested`` is the ``kubeblocks_name`` of the last
    host.
    """

    def enter(lab: Lab, _stack: ExitStack, _folder: Path) -> dict[str, Any]:
        kubeconfig = str(lab.kubeconfig)
        entries = [{"name": name, "context": context, "plane": plane} for name, context, plane in names]
        entries[-1]["operator_name"] = requested
        return {"contexts": [{**entry, "kubeconfig": kubeconfig} for entry in entries]}

    return enter


def grant_all_permissions(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Create a ServiceAccount for the operator that may do everything in each data plane, as a user might.

    Returns the option that tells preflight that the user manages this ServiceAccount.
    """
    account = {"name": "kubeblocks-operator", "namespace": "kb-system"}
    rbac = "rbac.authorization.k8s.io"
    binding = {
        "apiVersion": f"{rbac}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": "all-permissions"},
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", **account}],
    }
    service_account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account}
    for context in DATA_PLANES:
        stack.enter_context(create_objects(lab, context, make_namespace("kb-system"), service_account, binding))
        await_full_access(lab, context, account)
    return {"manage_access": False}


def interrupt_release(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Create what an interrupted run of this collection leaves: a pending Helm release and an expired Lease.

    Returns no changed options.
    """
    namespace = {"namespace": "kb-system"}
    labels = {"owner": "helm", "name": "kubeblocks", "status": "pending-install", "version": "1"}
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "type": "helm.sh/release.v1",
        "metadata": {**namespace, "name": "sh.helm.release.v1.kubeblocks.v1", "labels": labels},
    }
    lease = {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {
            **namespace,
            "name": "kubeblocks-multicluster",
            "annotations": {"kubeblocks.multicluster/releases": "kubeblocks"},
        },
        "spec": {"leaseDurationSeconds": 60, "renewTime": "2020-01-01T00:00:00.000000Z"},
    }
    stack.enter_context(create_objects(lab, "control", make_namespace("kb-system"), secret, lease))
    return {}


def create_invalid_record(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Create a record of contexts that is not valid JSON, and return no changed options."""
    metadata = {"namespace": "kb-system", "name": "kubeblocks-multicluster-contexts"}
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"contexts": "invalid"}}
    stack.enter_context(create_objects(lab, "control", make_namespace("kb-system"), body))
    return {}


def reorder_placement(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Create the Cluster of an etcd, and return options whose placement has its contexts in another order."""
    _install_cluster_crd(lab, stack)
    stack.enter_context(create_objects(lab, "control", make_namespace("etcd"), CLUSTER))
    return {"placement": ["k8s-2", "k8s-1", "k8s-3"]}


def drop_context_with_members(lab: Lab, stack: ExitStack, folder: Path) -> dict[str, Any]:
    """Create an operator and a Cluster that use the context k8s-4, which the inventory does not have.

    The database of that Cluster is not in the inventory either. Returns no changed options.
    """
    _install_cluster_crd(lab, stack)
    annotations = {"apps.kubeblocks.io/multi-cluster-placement": "k8s-3,k8s-4"}
    other = {**CLUSTER, "metadata": {"namespace": "default", "name": "other", "annotations": annotations}}
    stack.enter_context(create_objects(lab, "control", other))
    return create_operator("k8s-1,k8s-2,k8s-3,k8s-4")(lab, stack, folder)


def _install_cluster_crd(lab: Lab, stack: ExitStack) -> dict[str, Any]:
    """Install only the CRD of Clusters in the control plane, and return its manifest."""
    crd = load_crds()["clusters.apps.kubeblocks.io"]
    stack.enter_context(create_objects(lab, "control", crd))
    return crd


def prepare_next_version(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Prepare clusters that do not fit KubeBlocks 1.1, and return the options that ask for that version.

    k8s-1 has the same CRD of Clusters as the control plane, k8s-2 has a different one, and k8s-3 has none. The control
    plane has a Cluster of an older version.
    """
    crd = _install_cluster_crd(lab, stack)
    other = copy.deepcopy(crd)
    other["spec"]["versions"][0]["additionalPrinterColumns"] = []
    stack.enter_context(create_objects(lab, "control", make_namespace("etcd"), CLUSTER))
    for context, body in (("k8s-1", crd), ("k8s-2", other)):
        stack.enter_context(create_objects(lab, context, body))
    return {"kubeblocks_version": "1.1.0", "experimental": True}


CLUSTER = {
    "apiVersion": "apps.kubeblocks.io/v1",
    "kind": "Cluster",
    "metadata": {
        "namespace": "etcd",
        "name": "etcd",
        "annotations": {"apps.kubeblocks.io/multi-cluster-placement": ",".join(DATA_PLANES)},
    },
    "spec": {"terminationPolicy": "Delete", "componentSpecs": [{"name": "etcd", "replicas": 3}]},
}
TWO_HOSTS = (("control", "control", "control"), ("k8s-1", "k8s-1", "data"))

# Name → a change of the lab, and the expected findings.
CASES: dict[str, tuple[Setup, set[tuple[str, str, str]]]] = {
    "no data plane": (use_contexts(TWO_HOSTS[0]), {("inventory.data_planes", "inventory", FAIL)}),
    "two control planes": (
        use_contexts(*TWO_HOSTS, ("k8s-2", "k8s-2", "control")),
        {("inventory.control_plane", "inventory", FAIL)},
    ),
    "invalid name": (
        use_contexts(*TWO_HOSTS, ("k8s-2", "k8s-2", "data"), requested="k8s 2"),
        {("inventory.context_name", "k8s-2", FAIL)},
    ),
    "IPv6 address without brackets": (
        set_options(servers={"k8s-1": "https://fd00::1:6443"}),
        {("inventory.server", "k8s-1", FAIL)},
    ),
    "two hosts with the same context": (
        use_contexts(*TWO_HOSTS, ("again", "k8s-1", "data")),
        {("inventory.context_duplicate", "again", FAIL)},
    ),
    "duplicate context in the placement": (
        set_options(placement=["k8s-1", "k8s-1", "k8s-2"]),
        {("placement.duplicate", "k8s-1", FAIL)},
    ),
    "unknown context in the placement": (
        set_options(placement=["k8s-1", "k8s-2", "k8s-9"]),
        {("placement.unknown", "k8s-9", FAIL)},
    ),
    "ten members": (set_options(replicas=10), {("placement.replicas", "placement", FAIL)}),
    "marked context in the placement": (
        create_operator(",".join(DATA_PLANES), "k8s-2"),
        {("placement.marked", "k8s-2", FAIL), ("mark.unrecorded", "control", WARN), ("mark.active", "k8s-2", INFO)},
    ),
    "interrupted failover": (
        create_operator(",".join(DATA_PLANES), marks='{"k8s-3": {"state": "marking"}}'),
        {("placement.marked", "k8s-3", FAIL), ("mark.interrupted", "control", WARN), ("mark.active", "k8s-3", INFO)},
    ),
    "empty values that the role sets": (
        set_options(operator_values={"multiCluster": {"contexts": "", "kubeConfig": ""}}),
        {("values.multi_cluster_set", "control plane", FAIL)},
    ),
    "values of a wrong type": (
        set_options(operator_values={"image": {"imagePullSecrets": ["regcred"]}}),
        {("values.shape", "control plane", FAIL)},
    ),
    "context removed from the inventory": (
        create_operator("k8s-1,k8s-2,k8s-3,k8s-4"),
        {("inventory.context_dropped", "k8s-4", FAIL)},
    ),
    "dropped context with members": (drop_context_with_members, {("inventory.context_in_use", "k8s-4", FAIL)}),
    "invalid record of contexts": (create_invalid_record, {("identity.record", "control", FAIL)}),
    "changed placement": (
        reorder_placement,
        {("placement.changed", "placement", FAIL)},
    ),
    "loopback address": (
        set_options(servers={"k8s-2": "https://127.0.0.1:6443"}),
        {("server.loopback", "k8s-2", FAIL)},
    ),
    "missing StorageClass": (
        set_options(storage_class="none-such"),
        {("storage.class_missing", context, FAIL) for context in DATA_PLANES},
    ),
    "operator with all permissions": (
        grant_all_permissions,
        {("operator.access_excess", context, WARN) for context in DATA_PLANES},
    ),
    "interrupted run": (interrupt_release, {("release.interrupted", "control", INFO)}),
    "next version of KubeBlocks": (
        prepare_next_version,
        {
            EXPERIMENTAL,
            ("crds.differ", "k8s-2", FAIL),
            ("crds.absent", "k8s-3", FAIL),
            ("version.instance_api", "control plane", FAIL),
        },
    ),
    "next version of KubeBlocks without CRDs": (
        set_options(kubeblocks_version="1.1.0", experimental=True),
        {EXPERIMENTAL, *(("crds.absent", context, FAIL) for context in DATA_PLANES)},
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(stocked_lab: Lab, tmp_path: Path, name: str) -> None:
    prepare, expected = CASES[name]
    assert provoke_findings(stocked_lab, tmp_path, prepare) == expected
