"""Run the module preflight_info on a lab, and prepare the lab so that it has findings."""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import PreflightSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import preflight_info as _preflight
from helpers.kubeblocks import make_client
from helpers.objects import create_objects
from helpers.playbooks import SITE, AuditLog, call_module, make_contexts, make_preflight_options, run_playbook
from helpers.rbac import LAB_CHARTS, await_authorizer
from helpers.specs import to_spec
from lab.settings import Lab

DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
# The id and the severity of the findings that every healthy lab of API servers has.
COMMON_FINDINGS = {
    ("storage.default_class", "warn"),
    ("failure_domain.subnet", "info"),
    ("nodes.none", "warn"),
    ("placement.summary", "info"),
}


# A function that changes a lab until the stack is closed, and returns options of the module. The path is an empty
# folder.
Setup = Callable[[Lab, ExitStack, Path], dict[str, Any]]


def make_options(lab: Lab, **changed: Any) -> dict[str, Any]:
    """Return the options of preflight_info for the lab's contexts and charts, with these options changed.

    ``changed`` can also have ``kubeconfig`` and ``servers``, which map some contexts to other values.
    """
    contexts = make_contexts(lab, kubeconfigs=changed.pop("kubeconfig", None), servers=changed.pop("servers", None))
    defaults = {"placement": list(DATA_PLANES), "storage_class": "standard", "charts": LAB_CHARTS}
    return make_preflight_options(changed.pop("contexts", contexts), **(defaults | changed))


def get_findings(options: dict[str, Any]) -> list[dict[str, Any]]:
    """Run preflight_info with these options in this process, and return its findings, also if it fails."""
    result = execute(_preflight.run, Module(to_spec(PreflightSpec, options)))
    findings: list[dict[str, Any]] = result["preflight_report"]["findings"]
    return findings


def summarize_findings(findings: list[dict[str, Any]]) -> set[tuple[str, str, str]]:
    """Return the id, the context and the severity of those findings that a healthy lab does not have."""
    return {
        (finding["id"], finding["subject"], finding["severity"])
        for finding in findings
        if (finding["id"], finding["severity"]) not in COMMON_FINDINGS
    }


def provoke_findings(lab: Lab, folder: Path, prepare: Setup) -> set[tuple[str, str, str]]:
    """Change a lab with ``prepare``, run preflight_info, and undo the change.

    Returns the id, the context and the severity of the findings that a healthy lab does not have. ``folder`` is an
    empty folder for ``prepare``.
    """
    with ExitStack() as stack:
        return summarize_findings(get_findings(make_options(lab, **prepare(lab, stack, folder))))


def make_namespace(name: str, labels: Mapping[str, str] | None = None) -> dict[str, Any]:
    """Return the manifest of a Namespace with this name and these labels."""
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": dict(labels or {})}}


def await_full_access(lab: Lab, context: str, account: Mapping[str, str]) -> None:
    """Wait until the API server allows a ServiceAccount to do everything.

    ``account`` has the ``name`` and the ``namespace`` of the ServiceAccount.
    """
    everything = {"resourceAttributes": {"verb": "*", "group": "*", "resource": "*"}}
    await_authorizer(make_client(lab, context), account["namespace"], account["name"], everything, allowed=True)


def apply_objects(context: str, *bodies: dict[str, Any], **changed: Any) -> Setup:
    """Return a function for ``provoke_findings`` that creates these objects in one cluster.

    ``changed`` has the options of preflight_info that the function returns.
    """

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        stack.enter_context(create_objects(lab, context, *bodies))
        return changed

    return enter


def apply_to_data_planes(*bodies: dict[str, Any], **changed: Any) -> Setup:
    """Return a function for ``provoke_findings`` that creates these objects in every data plane.

    ``changed`` has the options of preflight_info that the function returns.
    """

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        for context in DATA_PLANES:
            stack.enter_context(create_objects(lab, context, *bodies))
        return changed

    return enter


def create_operator(contexts: str, disabled: str = "", marks: str = "{}") -> Setup:
    """Return a function for ``provoke_findings`` that creates a Deployment of the operator, without Pods.

    ``contexts`` and ``disabled`` are the operator's contexts and the marked ones, each separated by commas. ``marks``
    is the JSON for the record of marks, which is created too.
    """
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
    """Give each data plane the StorageClass ``standard`` during the block, so that preflight has no findings."""
    body: dict[str, Any] = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "standard"}}
    with ExitStack() as stack:
        for context in DATA_PLANES:
            stack.enter_context(create_objects(lab, context, {**body, "provisioner": "lab.invalid/local"}))
        yield


def _make_refusal(findings: list[str]) -> str:
    noun = "finding" if len(findings) == 1 else "findings"
    return f"preflight: {len(findings)} {noun} must be fixed before anything is written: " + " ".join(findings)


def check_refusal(lab: Lab, expected: list[str], **changed: Any) -> None:
    """Check that preflight_info fails with exactly the findings with these texts, and writes nothing.

    ``changed`` has options of the module.
    """
    audit = AuditLog(lab)
    defaults = {"placement": [], "storage_class": "", "accept": ["storage.default_class"]}
    result = call_module("preflight_info", make_options(lab, **(defaults | changed)))
    assert " ".join(result.get("msg", "").split()) == _make_refusal(expected)
    assert result["preflight_report"]["verdict"] == "fail"  # which stops the role
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def check_refusal_of_site(lab: Lab, expected: list[str], inventory: Path | None = None, **variables: Any) -> None:
    """Check that site is refused with exactly the findings with these texts, and writes nothing.

    This takes seconds. Use ``check_refusal`` instead, except for what Ansible does itself.
    """
    audit = AuditLog(lab)
    words = ("-e", json.dumps({"kubeblocks_accept": ["storage.default_class"], **variables}))
    result = run_playbook(lab, SITE, *words, inventory=inventory)
    assert result.code != 0
    assert _make_refusal(expected) in result.joined_output, result.output
    assert audit.writes() == {node.name: [] for node in lab.nodes}
