"""Renewal and revocation of the operator's tokens on real API servers.

These clusters have no nodes. So the script of the CronJob runs on this machine, with the CronJob's own credential, and
with a clock that is 25 minutes ahead.
"""

from __future__ import annotations

import base64
import datetime
import hashlib
import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import probe_pod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.credentials import is_allowed
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks import marks, operator_secret
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import read_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_contexts_to_disable
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import (
    EXCESSIVE_PERMISSIONS,
    get_renewal_permission,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import WARN
from helpers.failover import delete_policy, run_helm
from helpers.kubeblocks import make_client
from helpers.objects import create_token, delete_paths
from helpers.playbooks import call_module, kubectl, make_contexts, run_playbook
from helpers.preflight import get_findings, make_options, summarize_findings
from helpers.rbac import await_authorizer
from helpers.waiting import wait_until
from lab.build.packages import tools
from lab.inventory import CHARTS
from lab.settings import Lab

NAME = "token-test"  # of the namespace, and of the operator's ServiceAccount
SECRET = f"/api/v1/namespaces/{NAME}/secrets/kubeblocks-contexts"
CRON_JOB = f"/apis/batch/v1/namespaces/{NAME}/cronjobs/kubeblocks-token-renewal"
DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
RENEWED = "{}: the operator has a new token\n"


@pytest.fixture(scope="module")
def token_lab(api_lab: Lab) -> Iterator[Lab]:
    """The objects of the roles, and a Secret with tokens for an hour."""
    run_role(api_lab, "data_plane")
    run_role(api_lab, "control_plane", tasks_from="objects")
    yield api_lab
    for node in api_lab.nodes:
        kubectl(api_lab, node.name, "delete", "namespace", NAME, "--wait=false")
        kubectl(api_lab, node.name, "delete", "clusterrole,clusterrolebinding", NAME, "--ignore-not-found")


def run_role(lab: Lab, role: str, **variables: Any) -> None:
    settings: dict[str, Any] = {
        "role": role,
        "target": "control" if role == "control_plane" else "data_plane",
        "kubeblocks_namespace": NAME,
        "kubeblocks_service_account": NAME,
        "kubeblocks_database_namespaces": [],
    }
    done = run_playbook(lab, "tests/integration/role.yml", "-e", json.dumps(settings | variables))
    assert done.code == 0, done.output


@pytest.fixture
def credentials(token_lab: Lab, tmp_path: Path) -> Path:
    """New tokens, and the files that the CronJob's Pod would have."""
    delete_paths(make_client(token_lab), SECRET, f"/api/v1/namespaces/{NAME}/configmaps/{marks.MARKS_CONFIG_MAP}")
    assert update_secret(token_lab)["changed"]
    for name, value in read_secret(token_lab).items():
        (tmp_path / name).write_text(value)
    return tmp_path


def update_secret(lab: Lab, data_planes: int = 3, state: str = "present") -> dict[str, Any]:
    """What the role does, with that many data planes in the inventory."""
    options: dict[str, Any] = {"context": "control", "kubeconfig": str(lab.kubeconfig), "request_timeout": 60.0}
    options |= {"contexts": make_contexts(lab)[: 1 + data_planes], "operator_namespace": NAME, "state": state}
    result = call_module("operator_contexts", {**options, "service_account": NAME, "token_seconds": 3600})
    assert "failed" not in result, result["msg"]
    return result


def read_secret(lab: Lab) -> dict[str, str]:
    data = make_client(lab).get(SECRET)["data"]
    return {key: base64.b64decode(value).decode() for key, value in data.items()}


def run_cron_job(lab: Lab, folder: Path, minutes: int = 25) -> tuple[int, str]:
    """Exit code and output of the CronJob's command, that many minutes from now."""
    pod = make_client(lab).get(CRON_JOB)["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    account, (container,) = pod["serviceAccountName"], pod["containers"]
    programs = folder / "bin"
    programs.mkdir(exist_ok=True)
    (programs / "date").write_text(f"#!/bin/sh\nexec /bin/date -d '+{minutes} minutes' \"$@\"\n")
    (programs / "date").chmod(0o755)
    kubeconfig = json.loads(lab.kubeconfig.read_text())
    token = create_token(lab, "control", NAME, account)
    kubeconfig["users"] = [{**user, "user": {"token": token}} for user in kubeconfig["users"]]
    (programs / "kubeconfig").write_text(json.dumps(kubeconfig | {"current-context": "control"}))
    settings = {entry["name"]: entry["value"] for entry in container["env"]} | {"CREDENTIALS": str(folder)}
    path, temporary = f"{programs}:{tools()}:{os.environ['PATH']}", folder / "tmp"
    temporary.mkdir(exist_ok=True)
    environment = {"PATH": path, "KUBECONFIG": str(programs / "kubeconfig"), "HOME": "/nonexistent", **settings}
    # As small as the volume of the Pod.
    command = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o size=16m tmpfs "$TMPDIR" && exec "$@"', "sh"]
    done = subprocess.run(
        [*command, *container["command"]],
        capture_output=True,
        text=True,
        env={**environment, "TMPDIR": str(temporary)},
        timeout=120,
        check=False,
    )
    output = done.stdout + done.stderr
    assert "eyJ" not in output
    assert "ZXlK" not in output
    return done.returncode, output


def test_preflight_and_status_warn_if_tokens_are_not_renewed(token_lab: Lab, credentials: Path) -> None:
    """A ServiceAccount that the user manages, without one permission. The CronJob last succeeded two hours ago."""
    client, request = make_client(token_lab, "k8s-1"), get_renewal_permission(NAME, NAME).review()["spec"]
    kubectl(token_lab, "k8s-1", "-n", NAME, "delete", "role,rolebinding", NAME)
    await_authorizer(client, NAME, NAME, request, allowed=False)
    before = datetime.datetime.now(datetime.UTC) - datetime.timedelta(hours=2)
    status = json.dumps({"status": {"lastSuccessfulTime": before.strftime("%Y-%m-%dT%H:%M:%SZ")}})
    patch = ("patch", "cronjob", "-n", NAME, "kubeblocks-token-renewal", "--subresource=status", "--type=merge")
    kubectl(token_lab, "control", *patch, "-p", status)
    options = make_options(token_lab, operator_namespace=NAME, service_account=NAME, manage_access=False)
    findings = summarize_findings(get_findings(options))
    assert {finding for finding in findings if finding[0].startswith(("token.", "operator."))} == {
        ("token.not_renewable", "k8s-1", WARN),
        ("token.renewal", "control", WARN),
    }
    options = {"contexts": make_contexts(token_lab), "operator_namespace": NAME, "namespace": NAME, "name": "etcd"}
    problems = call_module("status_info", options | {"request_timeout": 60})["status_report"]["problems"]
    assert "CronJob kubeblocks-token-renewal has not succeeded for 2.0 hours" in " ".join(problems)
    # As in docs/explanation/security.md.
    rule = ("--verb=create", "--resource=serviceaccounts/token", f"--resource-name={NAME}")
    kubectl(token_lab, "k8s-1", "-n", NAME, "create", "role", NAME, *rule)
    binding = (f"--role={NAME}", f"--serviceaccount={NAME}:{NAME}")
    kubectl(token_lab, "k8s-1", "-n", NAME, "create", "rolebinding", NAME, *binding)
    await_authorizer(client, NAME, NAME, request, allowed=True)


def is_accepted(client: Client, token: str) -> bool:
    try:
        client.with_token(token).list("/api/v1/pods")
    except ApiError as problem:
        assert problem.status == 401, problem
        return False
    return True


def test_tokens_are_renewed_at_half_of_their_lifetime(token_lab: Lab, credentials: Path) -> None:
    before = read_secret(token_lab)
    assert run_cron_job(token_lab, credentials, minutes=15) == (0, "")
    assert read_secret(token_lab) == before
    code, output = run_cron_job(token_lab, credentials)
    assert code == 0
    assert output.startswith("".join(map(RENEWED.format, DATA_PLANES)))
    after = read_secret(token_lab)
    assert after["kubeconfig"] == before["kubeconfig"]
    for context in DATA_PLANES:
        assert after[f"token-{context}"] != before[f"token-{context}"]
        assert is_accepted(make_client(token_lab, context), after[f"token-{context}"])
    assert update_secret(token_lab)["changed"] is False


@pytest.mark.parametrize("max_text_bytes", [None, 0], ids=["text", "compressed record"])
def test_unavailable_context_keeps_its_token(
    token_lab: Lab, credentials: Path, monkeypatch: pytest.MonkeyPatch, max_text_bytes: int | None
) -> None:
    before = read_secret(token_lab)
    kubeconfig = json.loads(before["kubeconfig"])
    kubeconfig["clusters"][1]["cluster"]["server"] = "https://127.0.0.1:1"
    (credentials / "kubeconfig").write_text(json.dumps(kubeconfig))
    code, output = run_cron_job(token_lab, credentials)
    assert code == 1
    assert "k8s-2: cannot replace the operator's token: see the error above" in output
    after = read_secret(token_lab)
    assert [key for key in before if before[key] != after[key]] == ["token-k8s-1", "token-k8s-3"]
    client = make_client(token_lab)
    if max_text_bytes is not None:
        monkeypatch.setattr(marks, "_MAX_TEXT_BYTES", max_text_bytes)
    marks.write_marks(client, NAME, {"k8s-2": {"state": "marked", "databases": {"k8s-1": {}}}})
    record = client.get(f"/api/v1/namespaces/{NAME}/configmaps/{marks.MARKS_CONFIG_MAP}")
    if max_text_bytes is None:
        (credentials / "marks").write_text(record["data"]["marks"])
    else:
        (credentials / "marks.gz").write_bytes(base64.b64decode(record["binaryData"]["marks.gz"]))
    for name, value in after.items():
        if name != "kubeconfig":
            (credentials / name).write_text(value)
    code, output = run_cron_job(token_lab, credentials)
    assert code == 0
    assert "k8s-2: the operator keeps its token, because this context is marked as unavailable" in output
    assert read_secret(token_lab)["token-k8s-2"] == before["token-k8s-2"]


@contextmanager
def endless_answers() -> Iterator[str]:
    """A stand-in for a hostile API server, because a real one never answers with 20 MB. Yields its address."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            kind = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest"}
            body = json.dumps({**kind, "status": {"token": 20_000_000 * "x"}}).encode()
            self.send_response(201)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            with suppress(OSError):
                self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_one_cluster_does_not_stop_the_renewal_of_others(token_lab: Lab, credentials: Path) -> None:
    kubeconfig = json.loads(read_secret(token_lab)["kubeconfig"])
    with endless_answers() as server:
        kubeconfig["clusters"][0]["cluster"] = {"server": server}
        (credentials / "kubeconfig").write_text(json.dumps(kubeconfig))
        code, output = run_cron_job(token_lab, credentials)
    assert code == 1
    assert "k8s-1: cannot replace the operator's token" in output
    assert all(RENEWED.format(context) in output for context in DATA_PLANES[1:]), output


def test_cron_job_gets_no_sidecar(token_lab: Lab) -> None:
    metadata = make_client(token_lab).get(CRON_JOB)["spec"]["jobTemplate"]["spec"]["template"]["metadata"]
    assert metadata["labels"].get("sidecar.istio.io/inject") == "false"
    assert all(entries.items() <= metadata[kind].items() for kind, entries in probe_pod.WITHOUT_SIDECAR.items())


def test_cron_job_keeps_newer_tokens(token_lab: Lab, credentials: Path) -> None:
    """``site`` has replaced a token after the Pod started."""
    remove = ("--type=json", "-p", '[{"op": "remove", "path": "/data/token-k8s-1"}]')
    kubectl(token_lab, "control", "patch", "secret", "-n", NAME, "kubeblocks-contexts", *remove)
    assert update_secret(token_lab)["changed"]
    newer = read_secret(token_lab)["token-k8s-1"]
    code, output = run_cron_job(token_lab, credentials)
    assert code == 1
    assert "k8s-1: cannot replace" in output
    assert RENEWED.format("k8s-2") in output
    assert read_secret(token_lab)["token-k8s-1"] == newer


def test_site_keeps_newer_tokens(token_lab: Lab, credentials: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The CronJob renews two tokens while ``site`` creates the third."""
    remove = ("--type=json", "-p", '[{"op": "remove", "path": "/data/token-k8s-1"}]')
    kubectl(token_lab, "control", "patch", "secret", "-n", NAME, "kubeblocks-contexts", *remove)
    renewed: dict[str, str] = {}

    def read_after_cron_job(*arguments: Any) -> Any:
        """``site`` reads the record after the Secret."""
        if not renewed:
            run_cron_job(token_lab, credentials)
            renewed.update(read_secret(token_lab))
        return read_record(*arguments)

    monkeypatch.setattr(operator_secret, "read_record", read_after_cron_job)
    assert update_secret(token_lab)["changed"]
    after = read_secret(token_lab)
    assert {key: after[key] for key in renewed} == renewed
    assert after.keys() - renewed.keys() == {"token-k8s-1"}


def test_removed_context_has_no_token(token_lab: Lab, credentials: Path) -> None:
    """Also if the CronJob has written it last."""
    run_cron_job(token_lab, credentials)
    assert update_secret(token_lab, data_planes=2)["changed"]
    assert set(read_secret(token_lab)) == {"kubeconfig", "token-k8s-1", "token-k8s-2"}
    assert update_secret(token_lab, data_planes=2)["changed"] is False


def test_removed_context_keeps_its_token_while_the_operator_uses_it(token_lab: Lab, credentials: Path) -> None:
    """Otherwise an operator that restarts in between does not start. The removed context was marked."""
    before, client = read_secret(token_lab), make_client(token_lab)
    chart, values = str(CHARTS / "kubeblocks"), "multiCluster.contexts=k8s-1\\,k8s-2"
    run_helm(token_lab, "install", NAME, chart, "--set-string", f"{values}\\,k8s-3", namespace=NAME)
    marks.write_marks(client, NAME, {name: {"state": "marked", "databases": {}} for name in DATA_PLANES[1:]})
    try:
        result = update_secret(token_lab, data_planes=2)
        assert (result["changed"], result["removed_contexts"]) == (False, ["k8s-3"])
        assert read_secret(token_lab) == before
        unchanged = update_secret(token_lab, data_planes=2, state="pruned")
        assert (unchanged["changed"], unchanged["marks"]) == (False, [])
        run_helm(token_lab, "upgrade", NAME, chart, "--no-hooks", "--set-string", values, namespace=NAME)
        assert read_contexts_to_disable(client, NAME) == ["k8s-2", "k8s-3"]
        removed = update_secret(token_lab, data_planes=2, state="pruned")
        assert (removed["marks"], removed["credentials"]) == (["k8s-3"], ["k8s-3"])
        assert [*marks.read_marks(client, NAME)] == ["k8s-2"]
        after = read_secret(token_lab)
        assert after.keys() == before.keys() - {"token-k8s-3"}
        assert hashlib.sha256(after["kubeconfig"].encode()).hexdigest() == result["kubeconfig_hash"]
        again = update_secret(token_lab, data_planes=2)
        assert (again["changed"], again["removed_contexts"]) == (False, [])
    finally:
        run_helm(token_lab, "uninstall", NAME, namespace=NAME)
        kubectl(token_lab, "control", "delete", "configmap", "-n", NAME, marks.MARKS_CONFIG_MAP)
        delete_policy(token_lab)


def test_operator_may_only_renew_its_own_token(token_lab: Lab, credentials: Path) -> None:
    operator = make_client(token_lab, "k8s-1").with_token(read_secret(token_lab)["token-k8s-1"])
    assert is_allowed(operator, get_renewal_permission(NAME, NAME))
    assert not is_allowed(operator, get_renewal_permission(NAME, "default"))
    assert not is_allowed(operator, get_renewal_permission("default", NAME))
    assert [str(permission) for permission in EXCESSIVE_PERMISSIONS if is_allowed(operator, permission)] == []


def test_pod_is_accepted_by_the_strictest_policy(token_lab: Lab) -> None:
    label = "pod-security.kubernetes.io/enforce=restricted"
    kubectl(token_lab, "control", "label", "namespace", NAME, label)
    client = make_client(token_lab)
    template = client.get(CRON_JOB)["spec"]["jobTemplate"]["spec"]["template"]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "x", "namespace": NAME}, "spec": template["spec"]}
    try:
        client.apply(f"/api/v1/namespaces/{NAME}/pods/x", pod, dry_run=True)
    finally:
        kubectl(token_lab, "control", "label", "namespace", NAME, label.replace("=restricted", "-"))


def test_revoked_token(token_lab: Lab, credentials: Path) -> None:
    """As in docs/explanation/security.md."""
    before, client = read_secret(token_lab), make_client(token_lab, "k8s-1")
    kubectl(token_lab, "k8s-1", "-n", NAME, "delete", "serviceaccount", NAME)
    wait_until(lambda: not is_accepted(client, before["token-k8s-1"]), timeout=60)  # API servers remember it for 10 s
    code, output = run_cron_job(token_lab, credentials)
    assert code == 1
    assert "Unauthorized" in output
    run_role(token_lab, "data_plane", target="k8s-1")
    assert update_secret(token_lab)["changed"]
    assert is_accepted(client, read_secret(token_lab)["token-k8s-1"])
    assert not is_accepted(client, before["token-k8s-1"])
