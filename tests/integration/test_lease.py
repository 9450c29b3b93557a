"""Test the Lease of runs that change Helm releases, on a real API server."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils import _run_lock as _lock
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import read_command_line
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import OneContextSpec
from helpers.kubeblocks import make_client
from helpers.playbooks import BIN, AuditLog, call_module, kubectl, make_contexts, make_environment
from helpers.processes import list_children
from helpers.specs import to_spec
from helpers.waiting import wait_until
from lab.settings import Lab

AT_ONCE = 8
COLLECTION = "kubeblocks.multicluster"
NAMESPACE, NAMESPACE_OF_MANY, NAMESPACE_OF_MODULE = "lease-test", "many-runs-test", "lease-renewal-test"
RELEASE = "kubeblocks"
ONE, OTHER = "host/b00t/1/10/4026531836", "host/b00t/1/10/4026532000"  # two containers with the same host name


def lock(lab: Lab, run_id: str, **options: Any) -> dict[str, Any]:
    """Run the module ``helm_release_lock`` in the control plane as the run ``run_id``, and return its result."""
    auth = {"context": "control", "kubeconfig": str(lab.kubeconfig), "request_timeout": 60}
    return call_module(
        "helm_release_lock", {**auth, "namespace": NAMESPACE, "releases": [RELEASE], "run_id": run_id, **options}
    )


def read_lease(lab: Lab, field: str, namespace: str = NAMESPACE) -> str:
    """Return a field of the Lease's spec as a string, or "" if the field is not set."""
    path = f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/kubeblocks-multicluster"
    return str(make_client(lab).get(path)["spec"].get(field) or "")


def test_only_one_run_holds_the_lease(api_lab: Lab) -> None:
    kubectl(api_lab, "control", "create", "namespace", NAMESPACE)
    try:
        assert "failed" not in lock(api_lab, ONE, duration=2100)
        assert (read_lease(api_lab, "holderIdentity"), read_lease(api_lab, "leaseDurationSeconds")) == (
            ONE,
            "2100",
        )
        refused = lock(api_lab, OTHER)
        assert refused["failed"] and f"run {ONE} holds it" in refused["msg"] and "within 35 minutes" in refused["msg"]
        assert "failed" not in lock(api_lab, ONE, state="held")
        assert f"is held by {ONE} now" in lock(api_lab, OTHER, state="released")["msg"]
        assert read_lease(api_lab, "holderIdentity") == ONE  # only its holder can release it
        assert f"[lease.held={ONE}]" in refused["msg"]
        assert "failed" in lock(api_lab, OTHER, accept=["lease.held", "lease.held=host/b00t/1/11/4026531836"])
        assert "failed" not in lock(api_lab, OTHER, accept=[f"lease.held={ONE}"])
        assert read_lease(api_lab, "holderIdentity") == OTHER
        lock(api_lab, OTHER, state="released")
        assert read_lease(api_lab, "holderIdentity") == ""
        assert "was taken over" in lock(api_lab, ONE, state="held")["msg"]
        assert "failed" not in lock(api_lab, OTHER)
        control = {"context": "control", "kubeconfig": str(api_lab.kubeconfig), "operator_namespace": NAMESPACE}
        recorded = call_module("operator_contexts", {**control, "contexts": make_contexts(api_lab)})
        assert f"run {OTHER} holds it" in recorded["msg"]
    finally:
        kubectl(api_lab, "control", "delete", "namespace", NAMESPACE, "--wait=false")


def test_workers_end_with_a_killed_playbook(api_lab: Lab) -> None:
    """Check that the worker processes of Ansible end when their playbook is killed.

    The next run takes over the Lease at once, so the killed run must not continue.
    """
    options = {"contexts": make_contexts(api_lab), "window": 120, "samples": 60}
    play = {"hosts": "localhost", "gather_facts": False, "tasks": [{f"{COLLECTION}.context_health_info": options}]}
    command = [str(BIN / "ansible-playbook"), "-i", "localhost,", "-c", "local", "/dev/stdin"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, env=make_environment()) as run:
        assert run.stdin
        run.stdin.write(json.dumps([play]).encode())
        run.stdin.close()
        audit = AuditLog(api_lab)
        wait_until(lambda: bool(audit.events("k8s-1")))
        workers = list_children(run.pid)
        assert workers
        run.kill()
    wait_until(lambda: not any(any(read_command_line(worker)) for worker in workers), timeout=10)


def test_runs_that_begin_at_the_same_time(api_lab: Lab) -> None:
    """Check that only one of several runs that begin at the same time acquires the Lease."""
    client = Module(
        to_spec(OneContextSpec, {"context": "control", "kubeconfig": str(api_lab.kubeconfig), "request_timeout": 60})
    ).client()

    def acquire(number: int) -> str:
        try:
            _lock.acquire_lease(client, NAMESPACE_OF_MANY, [RELEASE], f"{ONE}{number}")
        except ModuleError as error:
            return str(error)
        return ""

    kubectl(api_lab, "control", "create", "namespace", NAMESPACE_OF_MANY)
    try:
        with ThreadPoolExecutor(AT_ONCE) as pool:
            errors = [error for error in pool.map(acquire, range(AT_ONCE)) if error]
        assert len(errors) == AT_ONCE - 1
        assert all("[lease.held=" in error for error in errors), errors
    finally:
        kubectl(api_lab, "control", "delete", "namespace", NAMESPACE_OF_MANY, "--wait=false")


def test_run_that_has_lost_its_lease_writes_nothing_more(api_lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a run writes nothing more after another run has taken over its Lease.

    This happens if a person wrongly confirms that the first run has ended.
    """
    monkeypatch.setattr(_lock, "_CHECK_SECONDS", 60)  # a busy machine must not look like a dead control plane
    auth = {"context": "control", "kubeconfig": str(api_lab.kubeconfig), "request_timeout": 60}
    module = Module(to_spec(OneContextSpec, {**auth, "run_id": ONE, "accept": []}))
    client, namespace = module.client(), "lost-lease-test"
    path = f"/api/v1/namespaces/{namespace}/configmaps/x"
    kubectl(api_lab, "control", "create", "namespace", namespace)

    def write(number: int) -> None:
        metadata = {"namespace": namespace, "name": "x"}
        client.apply(path, {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"x": str(number)}})

    try:
        with (
            pytest.raises(ModuleError, match=f"is held by {OTHER} now"),
            _lock.hold_lock(module, client, namespace, []),
        ):
            write(0)
            assert "failed" not in lock(api_lab, OTHER, namespace=namespace, accept=[f"lease.held={ONE}"])
            write(1)
        assert read_lease(api_lab, "holderIdentity", namespace) == OTHER
        assert client.get(path)["data"] == {"x": "0"}
    finally:
        kubectl(api_lab, "control", "delete", "namespace", namespace, "--wait=false")


def test_module_renews_the_lease_while_it_works(api_lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_lock, "RENEW_SECONDS", 0.1)
    auth = {"context": "control", "kubeconfig": str(api_lab.kubeconfig), "request_timeout": 60}
    module = Module(to_spec(OneContextSpec, {**auth, "run_id": ONE, "accept": []}))
    kubectl(api_lab, "control", "create", "namespace", NAMESPACE_OF_MODULE)
    try:
        with _lock.hold_lock(module, module.client(), NAMESPACE_OF_MODULE, [RELEASE]):
            acquired = read_lease(api_lab, "renewTime", NAMESPACE_OF_MODULE)
            wait_until(lambda: read_lease(api_lab, "renewTime", NAMESPACE_OF_MODULE) != acquired)
            with _lock.hold_lock(module, module.client(), NAMESPACE_OF_MODULE, []):
                pass
            assert read_lease(api_lab, "holderIdentity", NAMESPACE_OF_MODULE) == ONE
        assert read_lease(api_lab, "holderIdentity", NAMESPACE_OF_MODULE) == ""
        with pytest.raises(KeyError), _lock.hold_lock(module, module.client(), NAMESPACE_OF_MODULE, [RELEASE]):
            raise KeyError
        assert read_lease(api_lab, "holderIdentity", NAMESPACE_OF_MODULE) == ""
    finally:
        kubectl(api_lab, "control", "delete", "namespace", NAMESPACE_OF_MODULE, "--wait=false")
