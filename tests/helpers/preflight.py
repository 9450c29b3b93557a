"""Runs the module preflight_info on a lab, and prepares the lab so that it has findings."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.modules import preflight_info as _preflight
from helpers.kubeblocks import make_client
from helpers.objects import create_objects
from helpers.playbooks import make_contexts, make_preflight_options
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
