"""Run modules against real API servers, both as action plugins and as ordinary modules.

Both ways must give equal results, and check mode must not write anything.
"""

import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from helpers.kubeblocks import APPS, SMALL_CRDS, await_crds, install_crds, make_client, make_namespace
from helpers.objects import create_objects, delete_objects, delete_paths, write_objects
from helpers.playbooks import AuditLog, get_control_plane_uid, kubectl, make_contexts, run_modules
from lab.build.oci import REGISTRY
from lab.build.packages import tools
from lab.inventory import CHARTS
from lab.settings import Lab

CLUSTER = {"namespace": "two", "name": "two"}
ACCOUNT = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"namespace": "default", "name": "three"}}
PLUGINS = ("action", "module")
# The shortest window with long timeouts, because the machine may be busy.
SHORT = {"window": 10.0, "samples": 3, "request_timeout": 30.0}
LONG = {"request_timeout": 30.0, "deadline": 120.0}


def make_options(lab: Lab, crds: str = "") -> dict[str, dict[str, Any]]:
    """Return the options of each module by its name, in the order in which the modules must run.

    Later modules need the objects of earlier ones. ``crds`` is the path of a file with CRDs.
    """
    control = {"kubeconfig": str(lab.kubeconfig), "context": "control"}
    data = {"kubeconfig": str(lab.kubeconfig), "context": "k8s-1"}
    account = {"service_account": "default", "operator_namespace": "two"}
    return {
        "context_identity_info": {**data, "contexts": make_contexts(lab), "operator_namespace": "two"},
        "applied_objects": {
            **data,
            "definitions": [ACCOUNT],
        },
        "preflight_info": {
            "contexts": make_contexts(lab),
            "databases": [{"engine": "etcd", "namespace": "etcd", "name": "etcd", "storage_class": "none-such"}],
            "helm_binary": "helm",
            "accept": ["storage.class_missing"],
            "charts": [{"ref": str(CHARTS / "etcd")}],
            **LONG,
        },
        "images_info": {
            "charts": [{"ref": str(CHARTS / "etcd"), "version": "1.0.2", "release": "etcd"}],
            "helm_binary": str(tools() / "helm"),
        },
        "storage_class_copies": {**data, "classes": {}},
        "context_health_info": {"contexts": make_contexts(lab), "databases": [CLUSTER], **SHORT},
        # Writes nothing, because no context is dead. tests/stories/failover tests it with an operator.
        "context_mark": {
            **control,
            "contexts": make_contexts(lab),
            "operator_namespace": "two",
            "in_cluster": "members",
            **SHORT,
        },
        "crd_bundle": {**data, "context": "k8s-3", "source": crds, "namespace": "two", "request_timeout": 60.0},
        "helm_release_lock": {**control, "namespace": "two", "releases": ["one"]},
        "operator_contexts": {**control, "contexts": make_contexts(lab), **account},
        "cluster_role_replica": {**data, "source_context": "control", "source_kubeconfig": str(lab.kubeconfig)},
        "cluster_takeover": {**control, "contexts": make_contexts(lab), **CLUSTER, "operator_namespace": "two"},
        # With TLS, each run would write new private keys. tests/integration/test_tls.py tests the certificates.
        "etcd_cluster": {**control, **CLUSTER, "placement": ["k8s-1", "k8s-2", "k8s-3"], "tls": False},
        "etcd_services": {**data, "contexts": make_contexts(lab), **CLUSTER, "exposure": "node_port"},
        "metallb_configuration": {**data, "addresses": ["192.0.2.8/29"]},
        **make_mesh_options(lab),
        "database_endpoints": {"contexts": make_contexts(lab), **CLUSTER, "operator_namespace": "two", **LONG},
        "database_members_info": {"contexts": make_contexts(lab), **CLUSTER},
        "status_info": {"contexts": make_contexts(lab), **CLUSTER, "request_timeout": 30.0},
    }


def make_mesh_options(lab: Lab) -> dict[str, dict[str, Any]]:
    """Return the options of each module for the mesh, by the name of the module."""
    control = {"kubeconfig": str(lab.kubeconfig), "context": "control"}
    data = {"kubeconfig": str(lab.kubeconfig), "context": "k8s-1"}
    return {
        "mesh_info": {"contexts": make_contexts(lab), **LONG},
        "mesh_peers": {**control, "contexts": make_contexts(lab), "operator_namespace": "two", **LONG},
        "mesh_plan_info": {"contexts": make_contexts(lab), **LONG},
        "mesh_connectivity": {
            **control,
            "contexts": [{**entry, "mesh": {"id": number}} for number, entry in enumerate(make_contexts(lab), 1)],
        },
        # tests/integration/test_mesh_certificates.py tests what it writes.
        "mesh_certificates": {
            **data,
            "contexts": make_contexts(lab),
            "control_plane_uid": get_control_plane_uid(lab),
            "cluster": "k8s-1",
            "namespace": "two",
        },
    }


WRITERS = (
    "applied_objects",
    "crd_bundle",
    "operator_contexts",
    "cluster_role_replica",
    "etcd_cluster",
    "etcd_services",
)
# Other tests compare what these modules write, because they need MetalLB or Pods, or write new keys in each run.
TESTED_ELSEWHERE = {
    "metallb_configuration": "tests/stories/load_balancers/test_2_metallb.py",
    "etcd_certificates": "tests/integration/test_tls.py",
    "mesh_certificates": "tests/integration/test_mesh_certificates.py",
    "mesh_connectivity": "tests/stories/mesh/test_2_connectivity.py",
}
# Modules that need members in Pods. tests/stories/etcd_repairs runs them with an operator.
REPAIRS: dict[str, dict[str, Any]] = {
    "database_backup": {"folder": "none-such"},
    "database_leader": {"avoid": ["k8s-1"]},
    "database_repair": {},
    "database_restore": {"folder": "none-such"},
}
POD_ROLE = {
    "apiVersion": "rbac.authorization.k8s.io/v1",
    "kind": "ClusterRole",
    "metadata": {"name": "kubeblocks-cluster-pod-role"},
    "rules": [{"apiGroups": [""], "resources": ["events"], "verbs": ["create", "get", "update"]}],
}
# These clusters have no operator that would set the status.
DEFINITION = {
    "apiVersion": "apps.kubeblocks.io/v1",
    "kind": "ComponentDefinition",
    "metadata": {"name": "etcd-3-test"},
    "spec": {"runtime": {"containers": [{"name": "etcd"}]}},
    "status": {"phase": "Available"},
}


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Provide the lab with the namespace ``two`` in every cluster, and a ClusterRole to copy from control."""
    with ExitStack() as stack:
        for node in api_lab.nodes:
            stack.enter_context(create_objects(api_lab, node.name, make_namespace("two")))
        stack.enter_context(create_objects(api_lab, "control", POD_ROLE))
        yield api_lab


def remove_variable_parts(result: dict[str, Any]) -> dict[str, Any]:
    """Return a module's result without times, random names, and the keys that Ansible adds.

    Nested dictionaries of ``result`` are changed in place.
    """
    ignored = {"waited", "invocation", "warnings", "_ansible_no_log", "action"}
    stable = {key: value for key, value in result.items() if key not in ignored and not key.startswith("_ansible")}
    stable.get("identity", {}).pop("environment", None)  # has a random folder
    stable.get("overview", {}).pop("time", None)
    if "cluster" in stable:  # a new etcd gets a random cluster token
        stable["diff"] = re.sub(r"two-[0-9a-f]{16}", "two-random", json.dumps(stable.get("diff")))
    for each in [*stable.get("samples", []), *stable.get("verdicts", {}).values()]:
        for key in ("at", "seconds"):
            each.pop(key, 0)
    if "verdicts" in stable:  # the table also shows seconds
        stable["table"] = [re.sub(r" +", " ", re.sub(r"  \d+ s  ", "  some s  ", line)) for line in stable["table"]]
    for facts in stable.get("preflight_report", {}).get("contexts", {}).values():
        for key in ("authority_left", "credential_left", "clock_offset"):
            assert facts.pop(key, 0) is not None or key == "credential_left"
    return stable


Results = dict[str, dict[str, Any]]  # module → result


def run_all(lab: Lab, options: dict[str, dict[str, Any]], plugin: str, check: bool = False) -> Results:
    """Run these modules one after the other, and return their results by name.

    ``plugin`` is ``action`` or ``module``, and says in which way they run. ``check`` turns on check mode.
    """
    return dict(zip(options, run_modules(lab, list(options.items()), plugin=plugin, check=check), strict=True))


def remove_all_variable_parts(results: Results) -> Results:
    """Return the results of several modules without the parts that differ between runs."""
    return {name: remove_variable_parts(result) for name, result in results.items()}


def run_both(lab: Lab, options: dict[str, dict[str, Any]], check: bool = False) -> tuple[Results, Results]:
    """Run these modules as action plugins and, at the same time, as modules, and return both sets of results.

    The results of the action plugins come first.
    """
    with ThreadPoolExecutor() as pool:
        action, module = pool.map(lambda plugin: run_all(lab, options, plugin, check), PLUGINS)
    return action, module


def assert_equal_successes(action: Results, module: Results) -> None:
    """Assert that no module has failed, and that action plugins and modules have given equal results.

    Times and other parts that differ between runs are not compared.
    """
    assert remove_all_variable_parts(action) == remove_all_variable_parts(module)
    assert {name: result["msg"] for name, result in action.items() if result.get("failed")} == {}


def assert_hidden_tokens(results: Results) -> None:
    """Assert that the result of operator_contexts has no token, and that its diff shows values as hidden."""
    assert "eyJ" not in str(results["operator_contexts"])
    assert "*** hidden ***" in str(results["operator_contexts"]["diff"])


def test_check_mode(lab: Lab, small_crds: str) -> None:
    audit = AuditLog(lab)
    action, module = run_both(lab, make_options(lab, small_crds), check=True)
    assert_hidden_tokens(action)
    assert_hidden_tokens(module)
    assert_equal_successes(action, module)
    assert audit.writes() == {node.name: [] for node in lab.nodes}
    has_changes = {*WRITERS, "metallb_configuration", "mesh_certificates"} - {"etcd_services"}  # no Cluster exists yet
    assert {name for name, result in action.items() if result["changed"]} == has_changes


def test_modules_that_only_read_or_refuse(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that modules that only read or refuse give equal results in both ways, and leave no key on disk.

    The modules for repairs refuse, because there is no database. The lab's kubeconfig contains the private keys, but
    OpenSSL reads keys only from files.
    """
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    assert "client-key-data" in lab.kubeconfig.read_text()
    options = {name: each for name, each in make_options(lab).items() if name not in (*WRITERS, *TESTED_ELSEWHERE)}
    assert len(options) > 10
    common = {"contexts": make_contexts(lab), "operator_namespace": "two", **CLUSTER}
    control = {"kubeconfig": str(lab.kubeconfig), "context": "control"}
    options |= {name: common | own | ({} if name == "database_backup" else control) for name, own in REPAIRS.items()}
    action, module = run_both(lab, options)
    messages = [action.pop(name)["msg"] for name in REPAIRS]
    assert messages == [module.pop(name)["msg"] for name in REPAIRS]
    assert [message for message in messages if "two/two: " not in message] == []
    assert_equal_successes(action, module)
    assert action["context_identity_info"]["identity"]["uid"]
    assert list(tmp_path.iterdir()) == []


def undo(lab: Lab) -> None:
    """Delete the objects that the modules in ``WRITERS`` have written to the clusters."""
    control, data = make_client(lab), make_client(lab, "k8s-3")
    root = "/api/v1/namespaces/two"
    await_crds(data, *(crd for crd in SMALL_CRDS if data.get(object_path(crd))))
    delete_paths(data, f"{root}/configmaps/kubeblocks-multicluster-crds", *map(object_path, SMALL_CRDS))
    delete_paths(control, f"{root}/secrets/kubeblocks-contexts", f"{root}/configmaps/kubeblocks-multicluster-contexts")
    delete_paths(control, f"{APPS}/namespaces/two/clusters/two", f"{root}/configmaps/two-etcd-configuration")
    delete_objects(lab, "k8s-1", POD_ROLE, ACCOUNT)
    kubectl(lab, "k8s-1", "delete", "services", "-n", "two", "-l", "kubeblocks.multicluster/clients-of")


def remove_token_expiry(results: Results) -> Results:
    """Return these results without their variable parts, and with an empty expiry for each token.

    Tokens are created at different times, so their expiry differs.
    """
    stable = remove_all_variable_parts(results)
    for result in stable.values():
        if "tokens" in result:
            result["tokens"] = [{**token, "expires": ""} for token in result["tokens"]]
    return stable


def write_twice(lab: Lab, crds: str, plugin: str) -> Results:
    """Run the modules in ``WRITERS`` twice, undo their changes, and return the results of the first run.

    Fails unless each module changes something in the first run, and nothing is written in the second. ``crds`` is the
    path of a file with CRDs, and ``plugin`` is ``action`` or ``module``.
    """
    options = {name: each for name, each in make_options(lab, crds).items() if name in WRITERS}
    try:
        first = run_all(lab, options, plugin)
        assert {name for name, result in first.items() if result.get("changed")} == set(WRITERS), first
        assert "token-k8s-1" in make_client(lab).get("/api/v1/namespaces/two/secrets/kubeblocks-contexts")["data"]
        assert_hidden_tokens(first)
        audit = AuditLog(lab)
        second = run_all(lab, options, plugin)
        assert {name: result["changed"] for name, result in second.items()} == dict.fromkeys(WRITERS, False), second
        assert audit.writes() == {node.name: [] for node in lab.nodes}
    finally:
        undo(lab)
    return first


def test_modules_that_write(lab: Lab, small_crds: str) -> None:
    with install_crds(make_client(lab)), create_objects(lab, "control", SMALL_CRDS[0]):
        write_objects(lab, "control", DEFINITION)
        action, module = (write_twice(lab, small_crds, plugin) for plugin in PLUGINS)
    assert remove_token_expiry(action) == remove_token_expiry(module)


def test_image_registry_does_not_exist() -> None:
    assert REGISTRY.endswith(".invalid")
