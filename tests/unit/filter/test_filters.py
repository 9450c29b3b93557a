"""Test the filters: the contexts from the inventory, and the permissions of the operator and of this collection."""

import itertools
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from ansible.errors import AnsibleFilterError

from ansible_collections.kubeblocks.multicluster.plugins.filter.contexts import FilterModule as ContextsFilter
from ansible_collections.kubeblocks.multicluster.plugins.filter.contexts import contexts
from ansible_collections.kubeblocks.multicluster.plugins.filter.helm_error import FilterModule as HelmFilter
from ansible_collections.kubeblocks.multicluster.plugins.filter.helm_error import helm_error
from ansible_collections.kubeblocks.multicluster.plugins.filter.operator_rules import FilterModule as RulesFilter
from ansible_collections.kubeblocks.multicluster.plugins.filter.operator_rules import operator_rules as rules_of_version
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.rbac import (
    ALL_PERMISSIONS,
    Permission,
    expand_rules,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import (
    POD_ROLE,
    get_control_plane_permissions,
    get_data_plane_permissions,
    get_operator_rules,
    get_pod_rules,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import keepers

ROOT = Path(__file__).parents[3]
HOSTVARS: dict[str, dict[str, Any]] = {
    "control": {},
    "k8s-1": {"kubeblocks_context": "admin@one", "kubeblocks_kubeconfig": "/one", "kubeblocks_server": "https://one"},
    "k8s-2": {"kubeblocks_context": "", "kubeblocks_kubeconfig": "", "kubeblocks_server": None, "other": 1},
    "k8s-3": {"failure_domain": 0, "kubeblocks_control_plane_is_data_plane": "yes"},
    "k8s-4": {"kubeblocks_control_plane_is_data_plane": "false"},
}
CONTROL = {"name": "control", "context": "control", "plane": "control"}
ONE = {"name": "k8s-1", "context": "admin@one", "plane": "data", "kubeconfig": "/one", "server": "https://one"}
TWO = {"name": "k8s-2", "context": "k8s-2", "plane": "data"}
THREE = {"name": "k8s-3", "context": "k8s-3", "plane": "data", "failure_domain": "0", "may_be_control_plane": True}
CONTROL_THREE = {"name": "k8s-3", "context": "k8s-3", "plane": "control", "failure_domain": "0"}

# Name → groups, expected contexts.
INVENTORIES: dict[str, tuple[dict[str, list[str]], list[dict[str, Any]]]] = {
    "no groups": ({}, []),
    "groups without hosts": ({"control_plane": [], "data_plane": []}, []),
    "the control plane is first": (
        {"data_plane": ["k8s-1", "k8s-2"], "control_plane": ["control"]},
        [CONTROL, ONE, TWO],
    ),
    "order of the inventory": ({"data_plane": ["k8s-2", "k8s-1"]}, [TWO, ONE]),
    "variables of a host": ({"data_plane": ["k8s-3"]}, [THREE]),
    "false as a string": ({"data_plane": ["k8s-4"]}, [{"name": "k8s-4", "context": "k8s-4", "plane": "data"}]),
    "the control plane is not a data plane": ({"control_plane": ["k8s-3"]}, [CONTROL_THREE]),
    "other groups are ignored": ({"all": ["control", "k8s-1"], "control_plane": ["control"]}, [CONTROL]),
}

# Text → permission, attributes of an access review.
PERMISSIONS: dict[str, tuple[Permission, dict[str, str]]] = {
    "list nodes": (Permission("list", "", "nodes"), {"verb": "list", "resource": "nodes"}),
    "get clusters.apps.kubeblocks.io in namespace etcd": (
        Permission("get", "apps.kubeblocks.io", "clusters", namespace="etcd"),
        {"verb": "get", "group": "apps.kubeblocks.io", "resource": "clusters", "namespace": "etcd"},
    ),
    "create pods/exec in namespace etcd": (
        Permission("create", "", "pods", "exec", namespace="etcd"),
        {"verb": "create", "resource": "pods", "subresource": "exec", "namespace": "etcd"},
    ),
    "bind clusterroles.rbac.authorization.k8s.io 'x'": (
        Permission("bind", "rbac.authorization.k8s.io", "clusterroles", name="x"),
        {"verb": "bind", "group": "rbac.authorization.k8s.io", "resource": "clusterroles", "name": "x"},
    ),
    "* */*.*": (ALL_PERMISSIONS, {"verb": "*", "group": "*", "resource": "*", "subresource": "*"}),
}


@pytest.mark.parametrize("name", INVENTORIES)
def test_contexts_from_the_inventory(name: str) -> None:
    groups, expected = INVENTORIES[name]
    assert contexts(HOSTVARS, groups) == expected


def test_errors_of_helm_have_no_values() -> None:
    values = {"auth": {"users": [{"password": "s3cret-pw"}], "enabled": "true"}}
    failed = {"msg": "cannot use map[password:s3cret-pw] from https://me:pw@charts.invalid, enabled is true"}
    hidden = "*** hidden ***"
    expected = f"cannot use map[password:{hidden}] from https://{hidden}@charts.invalid, enabled is true"
    assert helm_error(failed, values) == expected
    assert helm_error({"status": None, "stdout": ""}, values) == ""
    assert helm_error({}, {}) == "no reason given"


def test_names_of_filters() -> None:
    assert ContextsFilter().filters() == {"contexts": contexts}
    assert HelmFilter().filters() == {"helm_error": helm_error}
    assert RulesFilter().filters().keys() == {"operator_rules", "version_defaults"}


@pytest.mark.parametrize("version", ["1.0.0", "1.0.2", "1.0.2-beta.1"])
def test_operator_rules_of_known_versions(version: str) -> None:
    assert rules_of_version(version) == get_operator_rules()


@pytest.mark.parametrize("version", ["", "1", "1.0", "1.1.0", "1.10.0", "11.0.1", "0.9.5", "v1.0.2", "2.1.0.2"])
def test_operator_rules_of_unknown_versions(version: str) -> None:
    with pytest.raises(AnsibleFilterError, match=r"Set kubeblocks_version to a 1\.0 release, "):
        rules_of_version(version)


# Permissions


@pytest.mark.parametrize("text", PERMISSIONS)
def test_text_and_access_review(text: str) -> None:
    permission, attributes = PERMISSIONS[text]
    assert str(permission) == text
    assert permission.review()["spec"] == {"resourceAttributes": attributes}
    assert permission.review()["kind"] == "SelfSubjectAccessReview"


def test_expand_rules() -> None:
    rule = {"apiGroups": ["", "apps"], "resources": ["pods", "pods/exec"], "verbs": ["get", "list"]}
    named = {"apiGroups": ["x"], "resources": ["y"], "verbs": ["bind"], "resourceNames": ["one", "two"]}
    expected = {
        Permission(verb, group, "pods", sub)
        for verb in ("get", "list")
        for group in ("", "apps")
        for sub in ("", "exec")
    }
    assert expand_rules([rule, named]) == sorted(
        expected | {Permission("bind", "x", "y", name="one"), Permission("bind", "x", "y", name="two")}
    )
    assert expand_rules([]) == []


def test_operator_rules_are_minimal() -> None:
    rules = get_operator_rules() + get_pod_rules()
    wide = [rule for rule in rules if "*" in {value for values in rule.values() for value in values}]
    assert wide == [{"apiGroups": ["*"], "resources": ["*/finalizers"], "verbs": ["update"]}]
    permissions = expand_rules(get_operator_rules())
    assert len(permissions) == len(set(permissions))
    assert [permission for permission in permissions if permission.verb in ("bind", "escalate", "impersonate")] == [
        Permission("bind", "rbac.authorization.k8s.io", "clusterroles", name=POD_ROLE)
    ]
    writes = {"create", "update", "patch", "delete", "deletecollection"}
    may_write = {permission.resource for permission in permissions if permission.verb in writes}
    assert not may_write & {"clusterroles", "clusterrolebindings", "namespaces", "nodes", "customresourcedefinitions"}


def test_this_collection_has_all_permissions_that_it_grants() -> None:
    with_access = set(get_data_plane_permissions(["etcd"], "kb-system", manage_access=True))
    without_access = set(get_data_plane_permissions(["etcd"], "kb-system", manage_access=False))
    assert set(expand_rules(get_operator_rules())) <= with_access
    assert set(expand_rules(get_pod_rules())) <= without_access
    assert not {
        permission
        for permission in without_access
        if permission.resource in ("clusterrolebindings", "persistentvolumes")
    }
    assert {replace(each, namespace="etcd") for each in expand_rules(keepers.make_rules())} <= without_access
    assert {permission for permission in without_access if permission.resource == "serviceaccounts"} == {
        *(Permission(verb, "", "serviceaccounts", namespace="etcd") for verb in ("get", "create", "patch", "delete")),
        Permission("create", "", "serviceaccounts", "token", namespace="kb-system"),
        Permission("get", "", "serviceaccounts", namespace="kb-system"),
    }


def make_cluster_wide(permission: Permission) -> Permission:
    """Return the same permission without its namespace."""
    return Permission(permission.verb, permission.group, permission.resource, permission.subresource, permission.name)


def is_granted(permission: Permission, permissions: set[Permission]) -> bool:
    """Return whether a permission is in the set, for its namespace or for the whole cluster."""
    return permission in permissions or make_cluster_wide(permission) in permissions


def test_permissions_by_namespace() -> None:
    for access, namespaces in itertools.product((True, False), (["b", "a"], ["a", "b", "a"])):
        permissions = get_data_plane_permissions(namespaces, "kb-system", manage_access=access)
        assert permissions == sorted(set(permissions))
        assert not [
            permission
            for permission in permissions
            if permission.namespace and make_cluster_wide(permission) in permissions
        ]
        for namespace in "ab":
            for verb in ("get", "create"):
                assert is_granted(Permission(verb, "", "pods", "exec", namespace=namespace), set(permissions))
            assert is_granted(Permission("list", "", "pods", namespace=namespace), set(permissions))
        assert {permission.namespace for permission in permissions} <= {"", "a", "b", "kb-system"}
    control = get_control_plane_permissions("kb-system", ["b", "a", "b"])
    assert control == sorted(set(control))
    clusters = [
        permission.namespace
        for permission in control
        if permission.resource == "clusters" and permission.verb == "patch"
    ]
    assert clusters == ["a", "b"]
    namespaces_of = {
        kind: {each.namespace for each in control if each.resource == kind} for kind in ("secrets", "leases")
    }
    assert namespaces_of == {"secrets": {"kb-system", "a", "b"}, "leases": {"kb-system"}}
