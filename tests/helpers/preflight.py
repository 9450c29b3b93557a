"""Runs the module preflight_info on a lab, and prepares the lab so that it has findings."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.modules import preflight_info as _preflight
from helpers.kubeblocks import make_client
from helpers.objects import create_objects
from helpers.playbooks import SITE, AuditLog, call_module, make_contexts, make_preflight_options, run_playbook
from helpers.rbac import LAB_CHARTS, await_authorizer
from lab.settings import Lab

DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
# On every healthy lab of API servers.
COMMON_FINDINGS = {
    ("storage.default_class", "warn"),
    ("failure_domain.subnet", "info"),
    ("nodes.none", "warn"),
    ("placement.summary", "info"),
}


# Changes a lab until the stack is closed, and returns options of the module. The path is an empty folder.
Setup = Callable[[Lab, ExitStack, Path], dict[str, Any]]


def make_options(lab: Lab, **changed: Any) -> dict[str, Any]:
    """The options of the module for the lab's contexts."""
    contexts = make_contexts(lab, kubeconfigs=changed.pop("kubeconfig", None), servers=changed.pop("servers", None))
    defaults = {"placement": list(DATA_PLANES), "storage_class": "standard", "charts": LAB_CHARTS}
    return make_preflight_options(changed.pop("contexts", contexts), **(defaults | changed))


def get_findings(options: dict[str, Any]) -> list[dict[str, Any]]:
    """The findings of the module, also if it fails."""
    result = execute(_preflight.run, Module(options))
    findings: list[dict[str, Any]] = result["preflight_report"]["findings"]
    return findings


def summarize_findings(findings: list[dict[str, Any]]) -> set[tuple[str, str, str]]:
    """Id, context and severity of the findings that a healthy lab does not have."""
    return {
        (finding["id"], finding["context"], finding["severity"])
        for finding in findings
        if (finding["id"], finding["severity"]) not in COMMON_FINDINGS
    }


def provoke_findings(lab: Lab, folder: Path, prepare: Setup) -> set[tuple[str, str, str]]:
    """The summary of the findings on a lab that ``prepare`` has changed."""
    with ExitStack() as stack:
        return summarize_findings(get_findings(make_options(lab, **prepare(lab, stack, folder))))


def make_namespace(name: str, labels: Mapping[str, str] | None = None) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": dict(labels or {})}}


def await_full_access(lab: Lab, context: str, account: Mapping[str, str]) -> None:
    """Wait until a ServiceAccount may do everything. ``account``: its ``name`` and ``namespace``."""
    everything = {"resourceAttributes": {"verb": "*", "group": "*", "resource": "*"}}
    await_authorizer(make_client(lab, context), account["namespace"], account["name"], everything, allowed=True)


def apply_objects(context: str, *bodies: dict[str, Any], **changed: Any) -> Setup:
    """Create objects in a context. ``changed``: options of the module."""

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        stack.enter_context(create_objects(lab, context, *bodies))
        return changed

    return enter


def apply_to_data_planes(*bodies: dict[str, Any], **changed: Any) -> Setup:
    """Create objects in every data plane. ``changed``: options of the module."""

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        for context in DATA_PLANES:
            stack.enter_context(create_objects(lab, context, *bodies))
        return changed

    return enter


def create_operator(contexts: str, disabled: str = "", marks: str = "{}") -> Setup:
    """A Deployment of the operator with these contexts. ``disabled``: marked ones. ``marks``: their record."""
    words = [f"--multi-cluster-contexts={contexts}", f"--multi-cluster-contexts-disabled={disabled}"]
    labels = {"app": "kubeblocks"}
    metadata = {"namespace": "kb-system", "name": "kubeblocks-multicluster-marks"}
    record = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"marks": marks}}
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {
            "namespace": "kb-system",
            "name": "kubeblocks",
            "labels": {"app.kubernetes.io/instance": "kubeblocks"},
        },
        "spec": {
            "replicas": 0,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "manager", "image": "lab.invalid/none:1", "args": words}]},
            },
        },
    }

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        stack.enter_context(create_objects(lab, "control", make_namespace("kb-system"), deployment, record))
        return {}

    return enter


@contextmanager
def create_storage_classes(lab: Lab) -> Iterator[None]:
    """A StorageClass on every data plane, so that preflight has no findings."""
    body: dict[str, Any] = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "standard"}}
    with ExitStack() as stack:
        for context in DATA_PLANES:
            stack.enter_context(create_objects(lab, context, {**body, "provisioner": "lab.invalid/local"}))
        yield


def _make_refusal(findings: list[str]) -> str:
    noun = "finding" if len(findings) == 1 else "findings"
    return f"preflight: {len(findings)} {noun} must be fixed before anything is written: " + " ".join(findings)


def check_refusal(lab: Lab, expected: list[str], **changed: Any) -> None:
    """Checks that the module fails with exactly these findings and writes nothing. ``changed``: its options."""
    audit = AuditLog(lab)
    defaults = {"placement": [], "storage_class": "", "accept": ["storage.default_class"]}
    result = call_module("preflight_info", make_options(lab, **(defaults | changed)))
    assert " ".join(result.get("msg", "").split()) == _make_refusal(expected)
    assert result["preflight_report"]["verdict"] == "fail"  # which stops the role
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def check_refusal_of_site(lab: Lab, expected: list[str], inventory: Path | None = None, **variables: Any) -> None:
    """Like ``check_refusal``, with site.yml. It takes seconds, so use it only for what Ansible does itself."""
    audit = AuditLog(lab)
    words = ("-e", json.dumps({"kubeblocks_accept": ["storage.default_class"], **variables}))
    result = run_playbook(lab, SITE, *words, inventory=inventory)
    assert result.code != 0
    assert _make_refusal(expected) in result.joined_output, result.output
    assert audit.writes() == {node.name: [] for node in lab.nodes}
