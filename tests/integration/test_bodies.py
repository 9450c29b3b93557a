"""Runs every module as action plugin and as module against real API servers. The results must be equal, and check mode
must not write anything."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from helpers.local_etcd import LocalEtcd, SteadyEtcd
from helpers.playbooks import AuditLog, get_control_plane_uid, kubectl, make_contexts, run_module, run_modules
from lab.build import crds
from lab.build.oci import REGISTRY
from lab.inventory import CHARTS
from lab.settings import Lab

CLUSTER = {"namespace": "two", "name": "two"}
PLUGINS = ("action", "module")
# The shortest window with long timeouts, because the machine may be busy.
SHORT = {"window": 10.0, "samples": 3, "request_timeout": 30.0}
LONG = {"request_timeout": 30.0, "deadline": 120.0}


def make_options(lab: Lab, store: LocalEtcd | None = None) -> dict[str, dict[str, Any]]:
    """Module → options. Later modules need the objects of earlier ones. ``store``: an etcd for modules without
    contexts."""
    control = {"kubeconfig": str(lab.kubeconfig), "context": "control"}
    data = {"kubeconfig": str(lab.kubeconfig), "context": "k8s-1"}
    account = {"service_account": "default", "operator_namespace": "two"}
    return {
        "context_identity_info": {**data, "contexts": make_contexts(lab), "operator_namespace": "two"},
        "object_drift_info": {
            **data,
            "definitions": [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "three"}}],
        },
        "preflight_info": {
            "contexts": make_contexts(lab),
            "placement": ["k8s-1", "k8s-2", "k8s-3"],
            "helm_binary": "helm",
            "storage_class": "none-such",
            "accept": ["storage.class_missing"],
            "charts": [{"ref": str(CHARTS / "etcd")}],
            **LONG,
        },
        "context_health_info": {"contexts": make_contexts(lab), "databases": [CLUSTER], **SHORT},
        # Writes nothing, because no context is dead. tests/e2e/failover/test_2_failover.py tests it with an operator.
        "context_mark": {
            **control,
            "contexts": make_contexts(lab),
            "operator_namespace": "two",
            "in_cluster": "members",
            **SHORT,
        },
        "crd_bundle": {**control, "source": str(crds.KUBEBLOCKS.file), "namespace": "two", "request_timeout": 60.0},
        "helm_release_lock": {**control, "namespace": "two", "releases": ["one"]},
        "operator_contexts": {**control, "contexts": make_contexts(lab), **account},
        "cluster_role_replica": {**data, "source_context": "control", "source_kubeconfig": str(lab.kubeconfig)},
        "cluster_takeover": {**control, "contexts": make_contexts(lab), **CLUSTER, "operator_namespace": "two"},
        "etcd_cluster": {**control, **CLUSTER, "placement": ["k8s-1", "k8s-2", "k8s-3"]},
        "etcd_services": {**data, "contexts": make_contexts(lab), **CLUSTER, "exposure": "node_port"},
        "metallb_configuration": {**data, "addresses": ["192.0.2.8/29"]},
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
            "control_plane_uid": get_control_plane_uid(lab) if lab.kubeconfig.exists() else "",
            "cluster": "k8s-1",
            "namespace": "two",
        },
        "endpoints_info": {"contexts": make_contexts(lab), **CLUSTER, "operator_namespace": "two", **LONG},
        "database_members_info": {"contexts": make_contexts(lab), **CLUSTER},
        "deleted_clusters": {**control, "contexts": make_contexts(lab), **CLUSTER},
        "etcd_write_check": {"endpoints": [f"127.0.0.1:{port}" for port in (store.clients if store else [])]},
        "status_info": {"contexts": make_contexts(lab), **CLUSTER, "request_timeout": 30.0},
    }


MODULES = list(make_options(Lab("x")))
WRITERS = (
    "crd_bundle",
    "operator_contexts",
    "cluster_role_replica",
    "etcd_cluster",
    "etcd_services",
)
# Other tests compare what these write: they need MetalLB or Pods, or write other keys in each run.
TESTED_ELSEWHERE = {
    "metallb_configuration": "tests/e2e/load_balancers/test_clients.py",
    "etcd_write_check": "tests/etcd/test_write_check.py",
    "mesh_certificates": "tests/integration/test_mesh_certificates.py",
    "mesh_connectivity": "tests/e2e/mesh/test_mesh_connectivity.py",
}
DATA_PLANES = ("cluster_role_replica", "etcd_services")


@pytest.fixture(scope="module")
def prepared_lab(api_lab: Lab) -> Iterator[Lab]:
    """A lab with a namespace in every cluster, and a ClusterRole to copy."""
    for node in api_lab.nodes:
        kubectl(api_lab, node.name, "create", "namespace", "two")
    kubectl(
        api_lab,
        "control",
        "create",
        "clusterrole",
        "kubeblocks-cluster-pod-role",
        "--verb=create,get,update",
        "--resource=events",
    )
    yield api_lab
    for node in api_lab.nodes:
        kubectl(api_lab, node.name, "delete", "clusterrole", "kubeblocks-cluster-pod-role", "--ignore-not-found")
        kubectl(api_lab, node.name, "delete", "namespace", "two", "--wait=false")


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalEtcd]:
    """An etcd with one member on this machine."""
    etcd = SteadyEtcd(tmp_path_factory.mktemp("store"), 1)
    with etcd.running():
        yield etcd


def remove_variable_parts(result: dict[str, Any]) -> dict[str, Any]:
    """The result without times, random names, and keys that Ansible adds."""
    ignored = {"waited", "invocation", "warnings", "_ansible_no_log", "action"}
    stable = {key: value for key, value in result.items() if key not in ignored and not key.startswith("_ansible")}
    stable.get("identity", {}).pop("environment", None)  # has a random folder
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


def run_all(
    lab: Lab, names: Sequence[str], plugin: str, store: LocalEtcd | None = None, check: bool = False
) -> Results:
    """Run the modules one after the other."""
    options = make_options(lab, store)
    results = run_modules(lab, [(name, options[name]) for name in names], plugin=plugin, check=check)
    return dict(zip(names, results, strict=True))


def remove_all_variable_parts(results: Results) -> Results:
    return {name: remove_variable_parts(result) for name, result in results.items()}


def run_both(lab: Lab, names: Sequence[str], store: LocalEtcd | None = None, check: bool = False) -> Results:
    """Run the modules as action plugins and, at the same time, as modules. The results must be equal."""
    with ThreadPoolExecutor() as pool:
        action, module = pool.map(lambda plugin: run_all(lab, names, plugin, store=store, check=check), PLUGINS)
    assert remove_all_variable_parts(action) == remove_all_variable_parts(module)
    assert {name: result["msg"] for name, result in action.items() if result.get("failed")} == {}
    return action


def test_check_mode(prepared_lab: Lab, store: LocalEtcd) -> None:
    audit, revision = AuditLog(prepared_lab), store.get_revision()
    results = run_both(prepared_lab, MODULES, store, check=True)
    assert audit.writes() == {node.name: [] for node in prepared_lab.nodes}
    assert store.get_revision() == revision
    has_changes = {*WRITERS, "metallb_configuration", "mesh_certificates"} - {"etcd_services"}  # no Cluster exists yet
    assert {name for name, result in results.items() if result["changed"]} == has_changes


def test_modules_that_only_read(prepared_lab: Lab) -> None:
    names = [name for name in MODULES if name not in (*WRITERS, *TESTED_ELSEWHERE)]
    assert len(names) > 10
    run_both(prepared_lab, names)


# Modules that need members in Pods. tests/e2e/repair runs them with an operator.
REPAIRS: dict[str, dict[str, Any]] = {
    "database_backup": {"folder": "none-such"},
    "database_leader": {"avoid": ["k8s-1"]},
    "database_repair": {},
    "database_restore": {"folder": "none-such"},
}


def test_modules_for_repairs_without_a_database(prepared_lab: Lab) -> None:
    common = {"contexts": make_contexts(prepared_lab), "operator_namespace": "two", **CLUSTER}
    control = {"kubeconfig": str(prepared_lab.kubeconfig), "context": "control"}
    calls = [
        (name, common | options | ({} if name == "database_backup" else control)) for name, options in REPAIRS.items()
    ]
    action, module = ([result["msg"] for result in run_modules(prepared_lab, calls, plugin=each)] for each in PLUGINS)
    assert action == module
    assert [message for message in action if "two/two: " not in message] == []


def make_definition_available(lab: Lab) -> None:
    """Create a ComponentDefinition and set its status, because these clusters have no operator."""
    body = """
apiVersion: apps.kubeblocks.io/v1
kind: ComponentDefinition
metadata: {name: etcd-3-test}
spec: {runtime: {containers: [{name: etcd}]}}
"""
    kubectl(lab, "control", "apply", "-f", "-", stdin=body)
    status = '{"status": {"phase": "Available"}}'
    kubectl(
        lab,
        "control",
        "patch",
        "componentdefinition",
        "etcd-3-test",
        "--subresource=status",
        "--type=merge",
        "-p",
        status,
    )


def await_served_crds(lab: Lab) -> None:
    """Wait until all CRDs are served. If a CRD is deleted before, Kubernetes needs minutes to delete it."""
    client = Client(ClientConfig("control", str(lab.kubeconfig)))
    crds = client.list("/apis/apiextensions.k8s.io/v1/customresourcedefinitions")
    pending = [
        f"/apis/{crd['spec']['group']}/{version['name']}/{crd['spec']['names']['plural']}"
        for crd in crds
        for version in crd["spec"]["versions"]
        if version["served"]
    ]
    deadline = time.monotonic() + 300
    while pending and time.monotonic() < deadline:
        pending = [path for path in pending if not is_served(client, path)]
    assert pending == []


def is_served(client: Client, path: str) -> bool:
    try:
        return client.get(path) is not None
    except ApiError:
        return False


# Module → kubectl commands that delete what it has written.
UNDO = {
    "crd_bundle": [["delete", "configmap", "-n", "two", "kubeblocks-multicluster-crds"], ["delete", "crd", "--all"]],
    "operator_contexts": [
        ["delete", "secret", "-n", "two", "kubeblocks-contexts"],
        ["delete", "configmap", "-n", "two", "kubeblocks-multicluster-contexts"],
    ],
    "cluster_role_replica": [["delete", "clusterrole", "kubeblocks-cluster-pod-role"]],
    "etcd_services": [["delete", "services", "-n", "two", "-l", "kubeblocks.multicluster/clients-of"]],
    "etcd_cluster": [
        ["delete", "clusters.apps.kubeblocks.io", "-n", "two", "two"],
        ["delete", "configmap", "-n", "two", "two-etcd-configuration"],
    ],
}


def undo(lab: Lab, name: str) -> None:
    if name == "crd_bundle":
        await_served_crds(lab)
    for words in UNDO[name]:
        kubectl(lab, "k8s-1" if name in DATA_PLANES else "control", *words)


def remove_token_expiry(results: Results) -> Results:
    """Tokens are created at different times, so their expiry differs."""
    stable = remove_all_variable_parts(results)
    for result in stable.values():
        if "tokens" in result:
            result["tokens"] = [{**token, "expires": ""} for token in result["tokens"]]
    return stable


@pytest.mark.parametrize("names", [WRITERS[:3], WRITERS[3:]], ids=["operator", "database"])
def test_modules_that_write(prepared_lab: Lab, names: Sequence[str]) -> None:
    if "etcd_cluster" in names:
        make_definition_available(prepared_lab)
    first = {}
    for plugin in PLUGINS:
        first[plugin] = run_all(prepared_lab, names, plugin)
        assert {name for name, result in first[plugin].items() if result.get("changed")} == set(names), first[plugin]
        audit = AuditLog(prepared_lab)
        second = run_all(prepared_lab, names, plugin)
        assert {name: result["changed"] for name, result in second.items()} == dict.fromkeys(names, False), second
        assert audit.writes() == {node.name: [] for node in prepared_lab.nodes}
        if plugin == "action":
            for name in names:
                undo(prepared_lab, name)
    assert remove_token_expiry(first["action"]) == remove_token_expiry(first["module"])


def test_tokens_are_hidden(prepared_lab: Lab) -> None:
    secret = kubectl(prepared_lab, "control", "get", "secret", "-n", "two", "kubeblocks-contexts", "-o", "json")
    assert "token-k8s-1" in secret
    for plugin in PLUGINS:
        for check in (False, True):
            kubectl(
                prepared_lab, "control", "delete", "secret", "-n", "two", "kubeblocks-contexts", "--ignore-not-found"
            )
            result = run_module(
                prepared_lab,
                "operator_contexts",
                make_options(prepared_lab)["operator_contexts"],
                plugin=plugin,
                check=check,
            )
            assert "eyJ" not in str(result)
            assert "*** hidden ***" in str(result["diff"])


@pytest.mark.parametrize("plugin", PLUGINS)
def test_keys_are_not_left_on_disk(
    prepared_lab: Lab, plugin: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The lab's kubeconfig contains the keys, but OpenSSL reads them only from files."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    assert "client-key-data" in prepared_lab.kubeconfig.read_text()
    result = run_module(
        prepared_lab, "context_identity_info", make_options(prepared_lab)["context_identity_info"], plugin=plugin
    )
    assert result["identity"]["uid"]
    assert list(tmp_path.iterdir()) == []


def test_image_registry_does_not_exist() -> None:
    assert REGISTRY.endswith(".invalid")
