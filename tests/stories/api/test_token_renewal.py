"""Test the renewal and revocation of the operator's tokens when something else happens meanwhile."""

import base64
import datetime
import hashlib
import json
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import probe_pod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks import marks, operator_secret
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import read_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_contexts_to_disable
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import (
    get_renewal_permission,
)
from helpers.failover import delete_policy, run_helm
from helpers.kubeblocks import make_client
from helpers.objects import make_token
from helpers.playbooks import call_module, kubectl, make_contexts
from helpers.preflight import get_findings, make_options, summarize_findings
from helpers.rbac import await_authorizer
from helpers.tokens import (
    CRON_JOB,
    DATA_PLANES,
    NAME,
    RENEWED,
    SECRET,
    is_accepted,
    read_secret,
    run_cron_job,
    run_role,
    update_secret,
)
from helpers.waiting import wait_until
from lab.inventory import CHARTS
from lab.settings import Lab


def test_preflight_and_status_warn_if_tokens_are_not_renewed(token_lab: Lab, token_files: Path) -> None:
    """Check that preflight and status warn if the operator's tokens are not renewed.

    The user manages the ServiceAccount, which lacks the permission to renew its token. The CronJob last succeeded two
    hours ago, which is only reported if the tokens are not new.
    """
    client, request = make_client(token_lab, "k8s-1"), get_renewal_permission(NAME, NAME).review()["spec"]
    kubectl(token_lab, "k8s-1", "-n", NAME, "delete", "role,rolebinding", NAME)
    await_authorizer(client, NAME, NAME, request, allowed=False)
    before = datetime.datetime.now(datetime.UTC) - datetime.timedelta(hours=2)
    status = json.dumps({"status": {"lastSuccessfulTime": before.strftime("%Y-%m-%dT%H:%M:%SZ")}})
    patch = ("patch", "cronjob", "-n", NAME, "kubeblocks-token-renewal", "--subresource=status", "--type=merge")
    kubectl(token_lab, "control", *patch, "-p", status)
    options = make_options(token_lab, operator_namespace=NAME, service_account=NAME, manage_access=False)
    assert "token.renewal" not in {finding[0] for finding in summarize_findings(get_findings(options))}
    old_tokens = {f"token-{context}": make_token(22 * 3600, 24 * 3600) for context in DATA_PLANES}
    make_client(token_lab).patch(SECRET, {"stringData": old_tokens})
    findings = summarize_findings(get_findings(options))
    assert {finding for finding in findings if finding[0].startswith(("token.", "operator."))} == {
        ("token.not_renewable", "k8s-1", Severity.WARN),
        ("token.renewal", "control", Severity.WARN),
    }
    options = {"contexts": make_contexts(token_lab), "operator_namespace": NAME, "namespace": NAME, "name": "etcd"}
    problems = call_module("status_info", options | {"request_timeout": 60})["status_report"]["problems"]
    assert "CronJob kubeblocks-token-renewal has not succeeded for 2.0 hours" in " ".join(problems)
    # The permission is granted again with the commands in docs/explanation/security.md.
    rule = ("--verb=create", "--resource=serviceaccounts/token", f"--resource-name={NAME}")
    kubectl(token_lab, "k8s-1", "-n", NAME, "create", "role", NAME, *rule)
    binding = (f"--role={NAME}", f"--serviceaccount={NAME}:{NAME}")
    kubectl(token_lab, "k8s-1", "-n", NAME, "create", "rolebinding", NAME, *binding)
    await_authorizer(client, NAME, NAME, request, allowed=True)


@pytest.mark.parametrize("max_text_bytes", [None, 0], ids=["text", "compressed record"])
def test_unavailable_context_keeps_its_token(
    token_lab: Lab, token_files: Path, monkeypatch: pytest.MonkeyPatch, max_text_bytes: int | None
) -> None:
    before = read_secret(token_lab)
    kubeconfig = json.loads(before["kubeconfig"])
    kubeconfig["clusters"][1]["cluster"]["server"] = "https://127.0.0.1:1"
    (token_files / "kubeconfig").write_text(json.dumps(kubeconfig))
    code, output = run_cron_job(token_lab, token_files)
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
        (token_files / "marks").write_text(record["data"]["marks"])
    else:
        (token_files / "marks.gz").write_bytes(base64.b64decode(record["binaryData"]["marks.gz"]))
    for name, value in after.items():
        if name != "kubeconfig":
            (token_files / name).write_text(value)
    code, output = run_cron_job(token_lab, token_files)
    assert code == 0
    assert "k8s-2: the operator keeps its token, because this context is marked as unavailable" in output
    assert read_secret(token_lab)["token-k8s-2"] == before["token-k8s-2"]


def test_cron_job_gets_no_sidecar(token_lab: Lab) -> None:
    metadata = make_client(token_lab).get(CRON_JOB)["spec"]["jobTemplate"]["spec"]["template"]["metadata"]
    assert metadata["labels"].get("sidecar.istio.io/inject") == "false"
    assert all(entries.items() <= metadata[kind].items() for kind, entries in probe_pod.WITHOUT_SIDECAR.items())


def test_cron_job_keeps_newer_tokens(token_lab: Lab, token_files: Path) -> None:
    """Check that the CronJob does not overwrite a token that ``site`` has replaced after the Pod started."""
    remove = ("--type=json", "-p", '[{"op": "remove", "path": "/data/token-k8s-1"}]')
    kubectl(token_lab, "control", "patch", "secret", "-n", NAME, "kubeblocks-contexts", *remove)
    assert update_secret(token_lab)["changed"]
    newer = read_secret(token_lab)["token-k8s-1"]
    code, output = run_cron_job(token_lab, token_files)
    assert code == 1
    assert "k8s-1: cannot replace" in output
    assert RENEWED.format("k8s-2") in output
    assert read_secret(token_lab)["token-k8s-1"] == newer


def test_site_keeps_newer_tokens(token_lab: Lab, token_files: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that ``site`` keeps the two tokens that the CronJob renews while ``site`` creates the third."""
    remove = ("--type=json", "-p", '[{"op": "remove", "path": "/data/token-k8s-1"}]')
    kubectl(token_lab, "control", "patch", "secret", "-n", NAME, "kubeblocks-contexts", *remove)
    renewed: dict[str, str] = {}

    def read_after_cron_job(*arguments: Any) -> Any:
        """Run the CronJob on the first call, and then return the record of contexts.

        ``site`` reads the record of contexts after the Secret, so the Secret changes after it was read.
        """
        if not renewed:
            run_cron_job(token_lab, token_files)
            renewed.update(read_secret(token_lab))
        return read_record(*arguments)

    monkeypatch.setattr(operator_secret, "read_record", read_after_cron_job)
    assert update_secret(token_lab)["changed"]
    after = read_secret(token_lab)
    assert {key: after[key] for key in renewed} == renewed
    assert after.keys() - renewed.keys() == {"token-k8s-1"}


def test_removed_context_keeps_its_token_while_the_operator_uses_it(token_lab: Lab, token_files: Path) -> None:
    """Check that a context that has left the inventory keeps its token as long as the operator uses it.

    Otherwise, an operator that restarts in between does not start. The removed context was marked, and its mark goes
    with its token.
    """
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


def test_revoked_token(token_lab: Lab, token_files: Path) -> None:
    """Check that a token is revoked and replaced by the steps in docs/explanation/security.md."""
    before, client = read_secret(token_lab), make_client(token_lab, "k8s-1")
    kubectl(token_lab, "k8s-1", "-n", NAME, "delete", "serviceaccount", NAME)
    wait_until(lambda: not is_accepted(client, before["token-k8s-1"]), timeout=60)  # API servers cache tokens for 10 s
    code, output = run_cron_job(token_lab, token_files)
    assert code == 1
    assert "Unauthorized" in output
    run_role(token_lab, "data_plane", target="k8s-1")
    assert update_secret(token_lab)["changed"]
    assert is_accepted(client, read_secret(token_lab)["token-k8s-1"])
    assert not is_accepted(client, before["token-k8s-1"])
