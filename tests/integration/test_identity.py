"""Test that each module that writes refuses a context that leads to a wrong cluster.

The modules do this by themselves, without a separate task that checks the identity.
"""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._context_names import RECORD_CONFIG_MAP
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import update_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    CONTROL_PLANE_ANNOTATION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import make_argument_spec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import OneContextSpec
from helpers.kubeblocks import make_client, make_namespace
from helpers.objects import create_objects
from helpers.playbooks import (
    AuditLog,
    call_module,
    get_control_plane_uid,
    make_contexts,
    run_playbook,
    write_kubeconfig,
)
from helpers.specs import to_spec
from lab.settings import Lab
from publish.options import list_specs

NAMESPACE = "identity"
STRANGER = "k8s-3"  # not in the inventory of these tests
SPECS = {name: make_argument_spec(spec) for name, spec in list_specs().items()}
CHECKED = [name for name, spec in SPECS.items() if "context" in spec and name != "lost_control_plane"]


def make_options(lab: Lab, context: str, kubeconfigs: dict[str, str] | None = None) -> dict[str, Any]:
    """Return the options of a module that runs in ``context``, for an inventory without ``STRANGER``.

    ``kubeconfigs`` maps contexts to the kubeconfigs that they use instead of the lab's.
    """
    contexts = [entry for entry in make_contexts(lab, kubeconfigs=kubeconfigs) if entry["name"] != STRANGER]
    own = {"context": context, "kubeconfig": (kubeconfigs or {}).get(context, str(lab.kubeconfig))}
    return {**own, "contexts": contexts, "operator_namespace": NAMESPACE, "request_timeout": 60.0}


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with a control plane that has recorded the identities of two data planes."""
    namespace = make_namespace(NAMESPACE)
    namespace["metadata"]["annotations"] = {CONTROL_PLANE_ANNOTATION: get_control_plane_uid(api_lab)}
    with ExitStack() as stack:
        for context in ("control", "k8s-1", "k8s-2"):
            stack.enter_context(create_objects(api_lab, context, namespace))
        assert execute(update_record, Module(to_spec(OneContextSpec, make_options(api_lab, "control"))))["changed"]
        yield api_lab


@pytest.mark.parametrize("name", CHECKED)
@pytest.mark.parametrize("own", ["control", "k8s-1"])
@pytest.mark.parametrize(("wrong", "finding"), [("k8s-1", "changed"), ("control", "other_control_plane")])
@pytest.mark.quick
def test_wrong_cluster_is_refused(lab: Lab, tmp_path: Path, name: str, own: str, wrong: str, finding: str) -> None:
    empty: dict[str, object] = {"list": [], "dict": {}}
    required = {key: empty.get(each["type"], "x") for key, each in SPECS[name].items() if each.get("required")}
    options = make_options(lab, own, {wrong: write_kubeconfig(lab, STRANGER, wrong, tmp_path / "kubeconfig")})
    audit = AuditLog(lab)
    assert f"[identity.{finding}]" in call_module(name, required | options).get("msg", "not refused")
    assert not any(audit.writes().values())


def test_records_of_a_later_format_are_shown_and_not_written(lab: Lab) -> None:
    client = make_client(lab)
    path = f"/api/v1/namespaces/{NAMESPACE}/configmaps/{RECORD_CONFIG_MAP}"
    client.patch(path, {"data": {"format": "2", "of-a-later-release": "x"}})
    try:
        audit = AuditLog(lab)
        for own in ("control", "k8s-1"):
            assert "[version.format]" in call_module("helm_release_lock", make_options(lab, own))["msg"]
        assert not any(audit.writes().values())
        shared = {key: make_options(lab, "control")[key] for key in ("contexts", "operator_namespace")}
        assert "failed" not in call_module("status_info", {**shared, "namespace": "etcd", "name": "etcd"})
    finally:
        client.patch(path, {"data": {"format": "1", "of-a-later-release": None}})


def test_context_that_the_inventory_does_not_have(lab: Lab) -> None:
    refused = call_module("helm_release_lock", make_options(lab, STRANGER))
    assert "no host of the inventory has this context" in refused["msg"]


def test_only_data_planes_of_the_lost_control_plane_are_detached(lab: Lab, tmp_path: Path) -> None:
    """Check that ``lost_control_plane`` writes nothing if the data planes belong to another control plane.

    The new control plane has no record of contexts, so this module compares with the UID that a person has confirmed.
    """
    options = make_options(lab, "control", {"control": write_kubeconfig(lab, STRANGER, "control", tmp_path / "new")})
    audit = AuditLog(lab)
    assert "and not to another" in call_module("lost_control_plane", {**options, "uid": "another"})["msg"]
    assert not any(audit.writes().values())


@pytest.mark.parametrize(("own", "changed"), [("control", "control"), ("control", "k8s-1"), ("k8s-1", "control")])
def test_context_that_changes_during_a_run(lab: Lab, tmp_path: Path, own: str, changed: str) -> None:
    def write(module: Module) -> dict[str, Any]:
        Contexts(module.spec).client("k8s-1").delete("/api/v1/namespaces/none-such")
        return {}

    options = make_options(lab, own, {changed: write_kubeconfig(lab, changed, changed, tmp_path / "kubeconfig")})
    assert execute(write, Module(to_spec(OneContextSpec, options), private_folder=str(tmp_path))) == {"changed": False}
    audit = AuditLog(lab)
    assert execute(write, Module(to_spec(OneContextSpec, options), private_folder=str(tmp_path))) == {"changed": False}
    assert [event for event in audit.events("control") if "configmaps" in event["requestURI"]] == []
    write_kubeconfig(lab, STRANGER, changed, tmp_path / "kubeconfig")
    refused = execute(write, Module(to_spec(OneContextSpec, options), private_folder=str(tmp_path)))
    assert f"{changed}: cannot write: this context was cluster" in refused["msg"]
    assert audit.writes()[STRANGER] == []


@pytest.mark.parametrize("in_process", [True, False])
def test_cluster_that_preflight_has_not_seen(lab: Lab, in_process: bool) -> None:
    """Check that a role writes nothing to a cluster that has another identity than preflight saw.

    Nothing is recorded about the cluster yet.
    """
    seen = {"preflight_report": {"contexts": {STRANGER: {"uid": "another"}}}}
    variables = {
        "target": STRANGER,
        "role": "data_plane",
        "preflight_result": seen,
        "kubeblocks_in_process": in_process,
    }
    audit = AuditLog(lab)
    refused = run_playbook(lab, "tests/integration/role.yml", "-e", json.dumps(variables))
    assert f"{STRANGER}: cannot write: this context was cluster another" in refused.joined_output
    assert not any(audit.writes().values())
