"""Test that preflight reports each missing permission of the user and the operator, and writes nothing."""

import json
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import get_probe_permissions
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.rbac import Permission, expand_rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import (
    get_openshift_rules,
    get_operator_rules,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import PreflightSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import preflight_info as _preflight
from helpers.kubeblocks import make_small_crd
from helpers.objects import create_node, create_objects, delete_namespace, delete_objects, write_objects
from helpers.playbooks import AuditLog, kubectl, make_contexts, make_preflight_options, run_playbook
from helpers.rbac import (
    LAB_CHARTS,
    NAMESPACES,
    USER,
    await_authorizer,
    grant,
    list_control_plane_permissions,
    list_data_plane_permissions,
    make_roles,
    make_rules,
    prepare_user,
)
from helpers.specs import to_spec
from helpers.waiting import poll
from lab.settings import Lab

pytestmark = pytest.mark.usefixtures("render_charts_once")
ACCOUNT = "kubeblocks-operator"


@pytest.fixture(scope="module")
def limited_user(api_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Lab, Path]]:
    """Provide the lab and the path of a kubeconfig whose user has no permissions in control and k8s-1.

    The user is a ServiceAccount. It is deleted at the end, with its roles and the namespaces that were created for
    them.
    """
    path = tmp_path_factory.mktemp("limited") / "kubeconfig"
    contexts = ("control", "k8s-1")
    prepare_user(api_lab, contexts, path)
    yield api_lab, path
    for context in contexts:
        account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": USER, "namespace": "default"}}
        delete_objects(api_lab, context, account, *make_roles([], {}), *make_roles([], {}, ACCOUNT))
        for namespace in NAMESPACES:
            delete_namespace(api_lab, context, namespace)


@dataclass(frozen=True)
class Case:
    """Describe the permissions that an account needs in one context, and the finding if one is missing."""

    context: str
    permissions: list[Permission]
    text: str  # the finding, with the placeholders {context} and {permission}
    account: str = USER


def list_operator_permissions() -> list[Permission]:
    """Return the permissions that the operator needs in a data plane that is not OpenShift."""
    return expand_rules(rule for rule in get_operator_rules() if rule not in get_openshift_rules())


def make_cases() -> dict[str, Case]:
    """Return the permissions of each account with the text of their finding, by the names in ``NAMES``."""
    user_text = (
        "{context}: the credential may not {permission}. The roles need this permission and would fail halfway without "
        "it. Grant {permission} to the user of this kubeconfig. [access.missing]"
    )
    operator_text = (
        "{context}: the operator's ServiceAccount kb-system/kubeblocks-operator may not {permission}. The operator "
        "needs this permission to create databases. Grant {permission} to ServiceAccount "
        "kb-system/kubeblocks-operator. [operator.access_missing]"
    )
    return {
        "the user on the control plane": Case("control", list_control_plane_permissions(), user_text),
        "the user on a data plane": Case("k8s-1", list_data_plane_permissions(), user_text),
        "the user with a ServiceAccount for the operator": Case(
            "k8s-1", list_data_plane_permissions(manage_access=False), user_text
        ),
        "the operator": Case("k8s-1", list_operator_permissions(), operator_text, ACCOUNT),
    }


NAMES = [
    "the user on the control plane",
    "the user on a data plane",
    "the user with a ServiceAccount for the operator",
    "the operator",
]


@pytest.mark.parametrize("name", NAMES)
def test_each_missing_permission(limited_user: tuple[Lab, Path], name: str) -> None:
    """Check that preflight has exactly one finding for each missing permission.

    Each permission is removed once, in groups of 16.
    """
    lab, path = limited_user
    case = make_cases()[name]
    managed = "operator" not in name
    grant(lab, "control", list_control_plane_permissions())
    grant(lab, "k8s-1", list_data_plane_permissions(manage_access=managed))
    if not managed:
        create_operator_account(lab, expand_rules(get_operator_rules()))
    charts = LAB_CHARTS if case.context == "control" else []  # charts need permissions only there
    assert await_findings(path, [], managed=managed, charts=charts) == []
    admin = Client(ClientConfig(case.context, str(lab.kubeconfig)))
    for removed in split_into_groups(case.permissions, 16):
        kept = [permission for permission in case.permissions if permission not in removed]
        replace_rules(admin, case.account, kept, removed)
        for permission in removed:
            await_denial(admin, case, permission)
        expected = [case.text.format(context=case.context, permission=permission) for permission in removed]
        assert await_findings(path, expected, managed=managed, charts=charts) == expected
        replace_rules(admin, case.account, case.permissions, removed)


def split_into_groups(permissions: list[Permission], size: int) -> list[list[Permission]]:
    """Split the permissions into consecutive lists of at most ``size`` entries, and return those lists."""
    return [permissions[first : first + size] for first in range(0, len(permissions), size)]


def await_denial(admin: Client, case: Case, permission: Permission) -> None:
    """Wait until the API server denies this permission to the account of the case.

    Asking the authorizer of the API server is faster than repeating preflight.
    """
    namespace = "default" if case.account == USER else "kb-system"
    await_authorizer(admin, namespace, case.account, permission.review()["spec"], allowed=False)


def create_operator_account(lab: Lab, permissions: list[Permission]) -> None:
    """Create the operator's ServiceAccount in k8s-1 with these permissions.

    A user does the same with ``data_plane_manage_access: false``.
    """
    metadata = {"name": ACCOUNT, "namespace": "kb-system"}
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}
    write_objects(lab, "k8s-1", account, *make_roles(permissions, metadata, ACCOUNT))


def make_options(kubeconfig: Path, **changed: Any) -> dict[str, Any]:
    """Return the options of preflight_info for control and k8s-1 with this kubeconfig.

    ``changed`` overrides options, including ``contexts``.
    """
    contexts = [
        {"name": name, "context": name, "kubeconfig": str(kubeconfig), "plane": plane}
        for name, plane in (("control", "control"), ("k8s-1", "data"))
    ]
    accepted = ["storage.default_class", "placement.domains"]
    return make_preflight_options(
        changed.pop("contexts", contexts), **({"charts": LAB_CHARTS, "accept": accepted} | changed)
    )


def await_findings(
    kubeconfig: Path,
    expected: list[str],
    *,
    managed: bool,
    prepare: Callable[[], AbstractContextManager[None]] = nullcontext,
    **changed: Any,
) -> list[str]:
    """Repeat preflight until its blocking findings are the expected ones, and return the last findings.

    The authorizer of the API server may learn of changed permissions late. A timeout is no error, so the caller must
    compare the result. ``managed`` is the option ``manage_access``, and ``changed`` has further options. The context
    manager from ``prepare`` changes the lab during each attempt.
    """
    params = make_options(kubeconfig, manage_access=managed, **changed)

    def read() -> list[str]:
        with prepare():
            return get_blocking_findings(params)

    return poll(read, lambda findings: findings == expected)


def get_blocking_findings(params: dict[str, Any]) -> list[str]:
    """Run preflight_info with these options, and return the line of each finding that makes it fail.

    The list is empty if preflight passes.
    """
    try:
        _preflight.run(Module(to_spec(PreflightSpec, params)))
    except ModuleError as problem:
        return [line.strip() for line in str(problem).splitlines()[1:]]
    return []


def replace_rules(client: Client, name: str, permissions: list[Permission], changed: list[Permission]) -> None:
    """Replace the rules of the roles with this name, so that they grant exactly these permissions.

    Only the Roles of the namespaces of the ``changed`` permissions are written, and the ClusterRole if one of them is
    for the whole cluster.
    """
    for namespace in {permission.namespace for permission in changed}:
        collection = f"/namespaces/{namespace}/roles" if namespace else "/clusterroles"
        rules = make_rules(permissions, namespace)
        client.patch(f"/apis/rbac.authorization.k8s.io/v1{collection}/{name}", {"rules": rules})


def list_contexts(lab: Lab, path: Path) -> list[dict[str, Any]]:
    """Return the option ``contexts`` with all clusters of the lab, each with the kubeconfig at ``path``."""
    return make_contexts(lab, kubeconfigs={node.name: str(path) for node in lab.nodes})


def test_missing_permission_is_reported_and_nothing_is_written(limited_user: tuple[Lab, Path]) -> None:
    lab, path = limited_user
    missing = Permission("bind", "rbac.authorization.k8s.io", "clusterroles", name="kubeblocks-cluster-pod-role")
    assert missing in list_data_plane_permissions()
    grant(lab, "control", list_control_plane_permissions())
    grant(lab, "k8s-1", [permission for permission in list_data_plane_permissions() if permission != missing])
    audit = AuditLog(lab, f"system:serviceaccount:default:{USER}")
    finding = make_cases()["the user on a data plane"].text.format(context="k8s-1", permission=missing)
    assert await_findings(path, [finding], managed=True, contexts=list_contexts(lab, path)) == [finding]
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def test_missing_permissions_for_probe_pods(limited_user: tuple[Lab, Path]) -> None:
    """Check that preflight reports the permissions that only probe Pods need, if the user has all others."""
    lab, path = limited_user
    grant(lab, "control", list_control_plane_permissions())
    grant(lab, "k8s-1", list_data_plane_permissions(manage_access=False))
    create_operator_account(lab, expand_rules(get_operator_rules()))
    text = make_cases()["the user on a data plane"].text
    granted = {each for each in list_control_plane_permissions() if each.namespace in ("", "kb-system")}
    expected = [
        text.format(context=context, permission=permission)
        for context in ("control", "k8s-1")
        for permission in get_probe_permissions("kb-system")
        if context == "k8s-1" or permission not in granted
    ]

    @contextmanager
    def create_nodes() -> Iterator[None]:
        """Give control and k8s-1 a Node for the block, because preflight starts no probe Pods without one.

        These Nodes have no kubelet, so they are ready only briefly.
        """
        with create_node(lab, "control"), create_node(lab, "k8s-1"):
            yield

    assert await_findings(path, expected, managed=False, prepare=create_nodes, in_cluster="always") == expected


def test_facts_that_cannot_be_read(limited_user: tuple[Lab, Path]) -> None:
    """Check that preflight warns about the facts that it cannot read if a missing permission is accepted."""
    lab, path = limited_user
    missing = Permission("list", "storage.k8s.io", "storageclasses")
    assert missing in list_data_plane_permissions()
    grant(lab, "control", list_control_plane_permissions())
    grant(lab, "k8s-1", [permission for permission in list_data_plane_permissions() if permission != missing])
    expected = [make_cases()["the user on a data plane"].text.format(context="k8s-1", permission=missing)]
    assert await_findings(path, expected, managed=True) == expected
    params = make_options(path, accept=["storage.default_class", "placement.domains", "access.missing"])
    report = _preflight.run(Module(to_spec(PreflightSpec, params)))["preflight_report"]
    messages = {(finding["id"], finding["subject"]): finding["message"] for finding in report["findings"]}
    assert messages["access.incomplete", "k8s-1"] == "this credential may not read storage"
    assert ("access.missing", "k8s-1") in messages
    assert ("storage.default_class", "k8s-1") not in messages


def test_service_accounts_of_the_user_are_checked(limited_user: tuple[Lab, Path]) -> None:
    """Check that preflight reports faults in the ServiceAccounts that the user has created for the operator.

    The operator lacks a permission in one data plane, and its ServiceAccount does not exist in the two others.
    """
    lab, path = limited_user
    missing = Permission("list", "batch", "jobs")
    grant(lab, "control", list_control_plane_permissions())
    grant(lab, "k8s-1", list_data_plane_permissions(manage_access=False))
    create_operator_account(
        lab, [permission for permission in expand_rules(get_operator_rules()) if permission != missing]
    )
    denied = make_cases()["the operator"].text.format(context="k8s-1", permission=missing)
    absent = [
        f"{context}: ServiceAccount kb-system/kubeblocks-operator does not exist. With data_plane_manage_access: false "
        "you must create it. Create it with the rules from the filter kubeblocks.multicluster.operator_rules, or set "
        "data_plane_manage_access to true. [operator.missing]"
        for context in ("k8s-2", "k8s-3")
    ]
    expected, contexts = [denied, *absent], list_contexts(lab, path)
    assert await_findings(path, expected, managed=False, contexts=contexts) == expected
    audit = AuditLog(lab, f"system:serviceaccount:default:{USER}")
    assert get_blocking_findings(make_options(path, manage_access=False, contexts=contexts)) == expected
    request = "create /api/v1/namespaces/kb-system/serviceaccounts/kubeblocks-operator/token"  # stores nothing
    assert audit.writes() == {node.name: [] for node in lab.nodes} | {"k8s-1": [request]}


def test_openshift_needs_another_permission(limited_user: tuple[Lab, Path]) -> None:
    """Check that preflight requires one more permission for the operator on OpenShift.

    The lab has no OpenShift. A CRD in one of OpenShift's API groups stands in for it.
    """
    lab, path = limited_user
    grant(lab, "control", list_control_plane_permissions())
    grant(lab, "k8s-1", list_data_plane_permissions(manage_access=False))
    create_operator_account(lab, list_operator_permissions())
    assert await_findings(path, [], managed=False) == []
    (missing,) = expand_rules(get_openshift_rules())
    expected = [make_cases()["the operator"].text.format(context="k8s-1", permission=missing)]
    with create_objects(lab, "k8s-1", make_small_crd("config.openshift.io", "StandIn")):
        assert await_findings(path, expected, managed=False) == expected


def test_permissions_are_sufficient_for_data_plane(limited_user: tuple[Lab, Path]) -> None:
    """Check that the role data_plane succeeds with exactly the documented permissions.

    With RBAC, users can only grant the permissions that they have themselves.
    """
    lab, path = limited_user
    delete_objects(lab, "k8s-1", *make_roles([], {}, ACCOUNT))
    grant(lab, "control", list_control_plane_permissions())
    grant(lab, "k8s-1", list_data_plane_permissions())
    assert await_findings(path, [], managed=True) == []
    result = run_playbook(
        lab,
        "tests/integration/role.yml",
        "-e",
        json.dumps({"kubeblocks_kubeconfig": str(path), "target": "k8s-1", "role": "data_plane"}),
    )
    assert result.code == 0, result.output
    binding = json.loads(kubectl(lab, "k8s-1", "get", "clusterrolebinding", ACCOUNT, "-o", "json"))
    assert binding["subjects"] == [{"kind": "ServiceAccount", "name": ACCOUNT, "namespace": "kb-system"}]
