"""Test what preflight finds in clusters with quotas and other rules, and the copies of StorageClasses."""

import json
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from helpers.kubeblocks import make_client
from helpers.objects import create_objects
from helpers.playbooks import AuditLog, call_module, make_contexts, run_playbook
from helpers.preflight import DATA_PLANES, Setup, apply_objects, make_namespace, provoke_findings
from helpers.waiting import wait_for, wait_until
from lab.settings import Lab

CLASSES = "/apis/storage.k8s.io/v1/storageclasses"
BOTH: list[dict[str, Any]] = [
    {"namespace": "etcd", "name": "etcd"},
    {"engine": "postgresql", "namespace": "db", "name": "db", "etcd": "etcd/etcd"},
]


def make_object(kind: str, spec: dict[str, Any]) -> dict[str, Any]:
    """Return the manifest of the object ``db/rule`` with this kind of the core API group and this spec."""
    return {"apiVersion": "v1", "kind": kind, "metadata": {"namespace": "db", "name": "rule"}, "spec": spec}


def in_data_planes(finding: str) -> set[tuple[str, str, str]]:
    """Return the id, the context and the severity of this finding as a failure in each data plane."""
    return {(finding, context, "fail") for context in DATA_PLANES}


def copy_to_taken_name(lab: Lab, *_others: object) -> dict[str, Any]:
    """Return options that ask for a copy of a StorageClass under the name ``standard``, which is taken.

    In k8s-1, the original is a StorageClass that does not exist. In k8s-2, it is ``standard`` itself, which is allowed.
    """
    contexts = make_contexts(lab)
    contexts[1]["storage_classes"], contexts[2]["storage_classes"] = {"standard": "absent"}, {"standard": "standard"}
    return {"contexts": contexts}


CASES: dict[str, tuple[Setup, set[tuple[str, str, str]]]] = {
    "each Pod fits into the quota, but not all": (
        apply_objects(
            "k8s-2", make_namespace("db"), make_object("ResourceQuota", {"hard": {"pods": "3"}}), databases=BOTH
        ),
        {("pods.quota", "k8s-2", "fail")},
    ),
    "only the proxies exceed a limit": (
        apply_objects(
            "k8s-2",
            make_namespace("db"),
            make_object("LimitRange", {"limits": [{"type": "Container", "max": {"memory": "1Gi"}}]}),
            databases=[BOTH[0], BOTH[1] | {"proxy_resources": {"limits": {"memory": "2Gi"}}}],
        ),
        {("pods.refused", "k8s-2", "fail")},
    ),
    "invalid toleration": (
        apply_objects("k8s-1", make_namespace("etcd"), tolerations=[{"key": "a", "operator": "exists"}]),
        {("pods.refused", "k8s-1", "fail")},
    ),
    "name of a copy is taken": (
        copy_to_taken_name,
        {("storage.name_taken", "k8s-1", "fail"), ("storage.class_missing", "k8s-1", "fail")},
    ),
    "missing PriorityClass": (lambda *_: {"priority_class": "none-such"}, in_data_planes("pods.priority_class")),
    "missing pull Secret": (
        lambda *_: {"pull_secrets": ["none-such"]},
        in_data_planes("image.pull_secret_missing") | {("image.pull_secret_missing", "control", "fail")},
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(stocked_lab: Lab, tmp_path: Path, name: str) -> None:
    prepare, expected = CASES[name]
    assert provoke_findings(stocked_lab, tmp_path, prepare) == expected


def test_user_ids_of_openshift(stocked_lab: Lab, tmp_path: Path) -> None:
    """Check that preflight fails on OpenShift until the ServiceAccounts may use the SCC ``nonroot-v2``.

    A CRD in OpenShift's API group stands in for OpenShift, and the binding is what ``oc`` would create.
    """
    group, plural, rbac = "security.openshift.io", "securitycontextconstraints", "rbac.authorization.k8s.io"
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": group, "scope": "Cluster", "names": {"plural": plural, "kind": "SecurityContextConstraints"}}
    crd = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    named = {"apiVersion": f"{rbac}/v1", "metadata": {"name": "nonroot"}}
    rule = {"apiGroups": [group], "resources": [plural], "resourceNames": ["nonroot-v2"], "verbs": ["use"]}
    subjects = [{"kind": "Group", "name": f"system:serviceaccounts:{each}"} for each in ("kb-system", "etcd")]
    binding = {
        "kind": "ClusterRoleBinding",
        "roleRef": {"kind": "ClusterRole", "name": "nonroot"},
        "subjects": subjects,
    }

    def await_findings(expected: set[tuple[str, str, str]]) -> None:
        wait_for(lambda: provoke_findings(stocked_lab, tmp_path, lambda *_: {}), lambda found: found == expected)

    with create_objects(
        stocked_lab, "k8s-3", {**crd, "metadata": {"name": f"{plural}.{group}"}, "spec": spec | {"versions": [version]}}
    ):
        await_findings({("pods.user_ids", "k8s-3", "fail")})
        with create_objects(
            stocked_lab, "k8s-3", {**named, "kind": "ClusterRole", "rules": [rule]}, {**named, **binding}
        ):
            await_findings(set())
    wait_until(lambda: make_client(stocked_lab, "k8s-3").get(f"/apis/{group}") is None)


def test_postgresql_is_refused_before_anything_is_installed(stocked_lab: Lab) -> None:
    variables = {
        "postgresql_name": "db",
        "postgresql_storage": "1Mi",
        "postgresql_primary": "nowhere",
        "etcd_tls": False,
    }
    variables |= {
        "etcd_storage_class": "standard",
        "postgresql_storage_class": "standard",
        "preflight_in_cluster": "never",
    }
    variables |= {"kubeblocks_network": "load_balancer", "etcd_peer_scope": "internet"}
    audit, accept = AuditLog(stocked_lab), {"kubeblocks_accept": ["exposure.plain_internet"]}
    result = run_playbook(stocked_lab, "playbooks/site.yml", "-e", json.dumps(variables | accept))
    reasons = ("postgresql_storage is '1Mi'", "postgresql_primary is nowhere", "it has no TLS", "are on the internet")
    assert result.code and [each for each in reasons if each not in result.joined_output] == [], result
    assert not any(audit.writes().values())


def test_copy_of_a_storage_class(api_lab: Lab) -> None:
    def copy(name: str, original: str) -> dict[str, Any]:
        options = {"kubeconfig": str(api_lab.kubeconfig), "context": "k8s-1", "classes": {name: original}}
        return call_module("storage_class_copies", options)

    def make_class(name: str) -> dict[str, Any]:
        annotations = {"storageclass.kubernetes.io/is-default-class": "true", "driver/setting": name}
        body = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "lab.invalid/any"}
        return {**body, "metadata": {"name": name, "annotations": annotations}, "parameters": {name: "1"}}

    client = make_client(api_lab, "k8s-1")
    with create_objects(api_lab, "k8s-1", make_class("first"), make_class("second")), ExitStack() as stack:
        stack.callback(client.delete, f"{CLASSES}/copy")
        assert [copy("copy", name)["changed"] for name in ("first", "first", "second", "second")] == 2 * [True, False]
        made = client.get(f"{CLASSES}/copy")
        assert (made["parameters"], made["metadata"]["annotations"]) == ({"second": "1"}, {"driver/setting": "second"})
        assert "was not created by this collection" in copy("first", "second")["msg"]
        assert "it does not exist" in copy("copy", "third")["msg"]
