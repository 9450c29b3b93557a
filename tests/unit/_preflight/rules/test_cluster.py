"""Test the findings about a single cluster, the inventory and the tools, and which of them can be accepted."""

from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import (
    Finding,
    Severity,
    select_blocking,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.inventory import check_inventory
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.cluster import (
    check_absent_crds,
    check_operator_account,
    check_permissions,
    check_reachability,
    check_replaced_entries,
    check_server,
    check_storage_classes,
    check_tools,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.report import format_findings
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import ContextSpec
from helpers.findings import NEVER_ACCEPTED, Summary, make_finding_test, make_message_test, summarize
from helpers.specs import to_specs

A = "k8s-1"


def check_hosts(entries: list[dict[str, Any]]) -> list[Finding]:
    """Return the findings about an inventory whose hosts have these options."""
    return check_inventory(to_specs(ContextSpec, entries))


def make_inventory(*planes: str) -> list[dict[str, str]]:
    """Return an inventory with one host for each of these planes, which are ``control`` or ``data``."""
    return [
        {"name": f"host-{number}", "context": f"host-{number}", "plane": plane} for number, plane in enumerate(planes)
    ]


def make_servers(server: str) -> list[dict[str, str]]:
    """Return an inventory whose data plane has this ``kubeblocks_server``."""
    control, data = make_inventory("control", "data")
    return [control, {**data, "server": server}]


def make_named(requested: str, name: str = A) -> list[dict[str, str]]:
    """Return an inventory with a data plane for which the name ``requested`` was requested, and that has ``name``."""
    return [*make_inventory("control"), {"name": A, "context": name, "plane": "data", "operator_name": requested}]


def make_sources(*kubeconfigs: str) -> list[dict[str, str]]:
    """Return an inventory with one data plane for each of these kubeconfigs, whose context there is ``x``."""
    return [
        *make_inventory("control"),
        *(
            {"name": f"n{i}", "context": f"n{i}", "plane": "data", "kubeconfig": path, "kubeconfig_context": "x"}
            for i, path in enumerate(kubeconfigs)
        ),
    ]


def make_operator_account(*denied: str, exists: bool = True) -> dict[str, Any]:
    """Return the facts of the operator's ServiceAccount in a data plane, where the user manages it.

    ``denied`` are the permissions that the ServiceAccount lacks.
    """
    return {"account": "kb-system/kubeblocks-operator", "exists": exists, "denied": list(denied)}


NO_CONTROL = ("inventory.control_plane", "inventory", Severity.FAIL)
NO_DATA = ("inventory.data_planes", "inventory", Severity.FAIL)
LOOPBACK = [("server.loopback", A, Severity.FAIL)]
CLASS_MISSING, DEFAULT_CLASS = [("storage.class_missing", A, Severity.FAIL)], "storage.default_class"

# Name → check, expected findings.
CASES: dict[str, tuple[Callable[[], list[Finding]], Summary]] = {
    "inventory: one of each plane": (lambda: check_hosts(make_inventory("control", "data")), []),
    "inventory: two control planes": (
        lambda: check_hosts(make_inventory("control", "control", "data")),
        [NO_CONTROL],
    ),
    "inventory: no control plane": (lambda: check_hosts(make_inventory("data", "data")), [NO_CONTROL]),
    "inventory: no data plane": (lambda: check_hosts(make_inventory("control")), [NO_DATA]),
    "inventory: in both groups": (
        lambda: check_hosts([{"name": A, "context": A, "plane": plane} for plane in ("control", "data")]),
        [("inventory.both_planes", A, Severity.FAIL)],
    ),
    "inventory: two hosts with one name": (
        lambda: check_hosts(
            [*make_inventory("control"), *({"name": n, "context": "x", "plane": "data"} for n in "ab")]
        ),
        [("inventory.context_duplicate", "b", Severity.FAIL)],
    ),
    "inventory: a data plane with the control plane's context name": (
        lambda: check_hosts([*make_inventory("control"), {"name": "b", "context": "host-0", "plane": "data"}]),
        [("inventory.context_duplicate", "b", Severity.FAIL)],
    ),
    "inventory: one context name in two kubeconfigs": (lambda: check_hosts(make_sources("/one", "/two")), []),
    "inventory: two hosts with one context": (
        lambda: check_hosts(make_sources("/one", "/one")),
        [("inventory.context_duplicate", "n1", Severity.FAIL)],
    ),
    "inventory: requested name": (lambda: check_hosts(make_named(A)), []),
    "inventory: no requested name": (lambda: check_hosts(make_named("")), []),
    "inventory: invalid requested name": (
        lambda: check_hosts(make_named("arn:aws:eks:x/y")),
        [("inventory.context_name", A, Severity.FAIL)],
    ),
    "inventory: IPv6 server": (lambda: check_hosts(make_servers("https://[fd00::1]:6443")), []),
    "inventory: IPv6 server without brackets": (
        lambda: check_hosts(make_servers("https://fd00::1:6443")),
        [("inventory.server", "host-1", Severity.FAIL)],
    ),
    "inventory: no server": (lambda: check_hosts(make_servers("")), []),
    **{
        f"inventory: server {server}": (
            partial(check_hosts, make_servers(server)),
            [("inventory.server", "host-1", Severity.FAIL)],
        )
        for server in ("10.0.0.1:6443", "api.example.com", "https://", "http://api.example.com")
    },
    "inventory: another name than the recorded one": (
        lambda: check_hosts(make_named("north")),
        [("inventory.context_renamed", A, Severity.FAIL)],
    ),
    "inventory: empty": (lambda: check_hosts([]), [NO_CONTROL, NO_DATA]),
    "context: two users with one name, and it responds": (
        lambda: check_replaced_entries(A, {"user admin": "one and not from two"}, is_reachable=True),
        [("context.mixed", A, Severity.WARN)],
    ),
    "context: two users with one name": (
        lambda: check_replaced_entries(A, {"user admin": "one and not from two"}, is_reachable=False),
        [("context.mixed", A, Severity.FAIL)],
    ),
    "context: missing": (
        lambda: [check_reachability(A, {"kind": "missing", "message": "?"})],
        [("context.missing", A, Severity.FAIL)],
    ),
    "context: no credential": (
        lambda: [check_reachability(A, {"kind": "credential", "message": "?"})],
        [("access.credential", A, Severity.FAIL)],
    ),
    "context: no answer": (
        lambda: [check_reachability(A, {"kind": "no_answer", "message": "?"})],
        [("api.unreachable", A, Severity.FAIL)],
    ),
    "access: complete": (lambda: check_permissions(A, []), []),
    "access: two missing": (
        lambda: check_permissions(A, ["get pods", "list nodes"]),
        [("access.missing", A, Severity.FAIL)] * 2,
    ),
    "operator: managed by the roles": (lambda: check_operator_account(A, None), []),
    "operator: complete": (lambda: check_operator_account(A, make_operator_account()), []),
    "operator: missing": (
        lambda: check_operator_account(A, make_operator_account(exists=False)),
        [("operator.missing", A, Severity.FAIL)],
    ),
    "operator: two missing permissions": (
        lambda: check_operator_account(A, make_operator_account("get pods", "list nodes")),
        [("operator.access_missing", A, Severity.FAIL)] * 2,
    ),
    "crds: none": (lambda: check_absent_crds(A, []), []),
    "crds: one": (lambda: check_absent_crds(A, ["a.kubeblocks.io"]), [("crds.present", A, Severity.FAIL)]),
    "storage: one default": (lambda: check_storage_classes(A, ["x"], "", ["x", "y"]), []),
    "storage: no default": (lambda: check_storage_classes(A, [], "", ["x"]), [(DEFAULT_CLASS, A, Severity.FAIL)]),
    "storage: two defaults": (
        lambda: check_storage_classes(A, ["x", "y"], "", ["x", "y"]),
        [(DEFAULT_CLASS, A, Severity.WARN)],
    ),
    "storage: by name": (lambda: check_storage_classes(A, [], "y", ["x", "y"]), []),
    "storage: by name with two defaults": (lambda: check_storage_classes(A, ["x", "y"], "y", ["x", "y"]), []),
    "storage: unknown name": (lambda: check_storage_classes(A, ["x"], "z", ["x"]), CLASS_MISSING),
    "storage: unknown name, no classes": (lambda: check_storage_classes(A, [], "z", []), CLASS_MISSING),
    "server: IP address": (lambda: check_server(A, "https://172.31.250.11:6443"), []),
    "server: DNS name": (lambda: check_server(A, "https://localhost.example.org:6443"), []),
    "server: 127.0.0.1": (lambda: check_server(A, "https://127.0.0.1:6443"), LOOPBACK),
    "server: 127.1.2.3": (lambda: check_server(A, "https://127.1.2.3"), LOOPBACK),
    "server: ::1": (lambda: check_server(A, "https://[::1]:6443"), LOOPBACK),
    "server: localhost": (lambda: check_server(A, "https://LocalHost:6443"), LOOPBACK),
    "server: empty": (lambda: check_server(A, ""), []),
    "tools: none": (lambda: check_tools([]), []),
    "tools: helm version": (
        lambda: check_tools([{"kind": "helm_version", "what": "helm", "message": "v5.0.1"}]),
        [("helm.version", "ansible host", Severity.FAIL)],
    ),
    "tools: no helm": (
        lambda: check_tools([{"kind": "helm", "what": "helm", "message": "?"}]),
        [("helm.missing", "ansible host", Severity.FAIL)],
    ),
    "tools: unreadable CRDs": (
        lambda: check_tools([{"kind": "crds", "what": "crds.yaml", "message": "?", "cure": "?"}]),
        [("crds.unreadable", "ansible host", Severity.FAIL)],
    ),
    "tools: no chart": (
        lambda: check_tools([{"kind": "chart", "what": "etcd", "message": "?"}]),
        [("chart.missing", "ansible host", Severity.FAIL)],
    ),
}

# Name of a case with one finding → part of its message.
MESSAGES: dict[str, str] = {
    "inventory: two control planes": "group control_plane has 2 hosts (host-0, host-1)",
    "inventory: no control plane": "group control_plane has 0 hosts (none)",
    "storage: no default": "0 StorageClasses are marked as default (none)",
    "storage: two defaults": "2 StorageClasses are marked as default (x, y)",
    "storage: unknown name": "StorageClass 'z' does not exist (existing: x)",
    "storage: unknown name, no classes": "StorageClass 'z' does not exist (existing: none)",
    "server: 127.0.0.1": "the operator would connect to this cluster at https://127.0.0.1:6443",
    "tools: no chart": "the chart etcd cannot be found (?)",
    "crds: one": "this data plane has CRDs of KubeBlocks (a.kubeblocks.io)",
}


test_findings = make_finding_test(CASES)


test_messages = make_message_test(CASES, MESSAGES)


@pytest.mark.parametrize("server", ["https://0.0.0.0:6443", "https://[::]:6443"])
def test_unspecified_addresses_of_servers(server: str) -> None:
    """Check that an unspecified address of an API server is refused like a loopback address.

    k3d writes such a server into kubeconfigs.
    """
    assert summarize(check_server(A, server)) == LOOPBACK


def test_long_lists_of_crds_are_shortened() -> None:
    messages = {
        count: check_absent_crds(A, [f"{number}.kubeblocks.io" for number in range(count)])[0].message
        for count in (3, 4, 9)
    }
    assert "more" not in messages[3]
    assert "(0.kubeblocks.io, 1.kubeblocks.io, 2.kubeblocks.io and 1 more)" in messages[4]
    assert "and 6 more" in messages[9]


def test_findings_that_cannot_be_accepted() -> None:
    findings = [finding for check, _ in CASES.values() for finding in check()]
    assert {finding.acceptable for finding in findings} == {True, False}
    for finding in findings:
        assert finding.as_dict()["acceptable"] is (finding.id not in NEVER_ACCEPTED)


def test_table_of_findings() -> None:
    findings = [
        *check_storage_classes(A, [], "", []),
        *check_storage_classes("a-long-name", ["x", "y"], "", []),
        *check_absent_crds(A, ["c"]),
    ]
    assert format_findings(findings, select_blocking(findings, {"storage.default_class"})) == [
        "accepted  k8s-1        storage.default_class  0 StorageClasses are marked as default (none)",
        "warn      a-long-name  storage.default_class  2 StorageClasses are marked as default (x, y)",
        "fail      k8s-1        crds.present           this data plane has CRDs of KubeBlocks (c)",
    ]
    assert format_findings([], []) == ["preflight: no findings"]
