"""Test that the secrets of users never appear in the output, whatever the verbosity.

The secrets are planted wherever users have them. The successful run also shows that unusual ways to configure Ansible
and the kubeconfig work.
"""

import base64
import json
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from helpers.objects import create_objects
from helpers.playbooks import (
    AuditLog,
    PlaybookResult,
    call_module,
    copy_inventory,
    kubectl,
    make_contexts,
    run_playbook,
    split_kubeconfig,
)
from helpers.preflight import await_full_access, make_namespace
from lab.settings import Lab

PLUGIN = "client.authentication.k8s.io/v1"
VALUES = {"image": {"imagePullSecrets": [{"name": "pull"}]}, "extra": {"password": "planted-in-values"}}


def make_secret(name: str, data: dict[str, str]) -> dict[str, Any]:
    """Return a Secret in the operator's namespace with this data."""
    metadata = {"namespace": "kb-system", "name": name}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data}


def make_admin(name: str) -> list[dict[str, Any]]:
    """Return a ServiceAccount, and a ClusterRoleBinding that allows it to do everything."""
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": "default"}},
        {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRoleBinding",
            "metadata": {"name": name},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": "default"}],
        },
    ]


@pytest.fixture
def secrets(stocked_lab: Lab, tmp_path: Path) -> Iterator[tuple[dict[str, str], str]]:
    """Plant secrets in the clusters and in kubeconfigs, and yield the secrets and a value for ``KUBECONFIG``.

    The secrets are a dictionary from a description of each secret to its text. Each context has another kind of user: a
    key in a file, a credential plugin, a token in a file, or a key in the kubeconfig.
    """
    lab = stocked_lab
    key = (lab.node("control").folder / "pki" / "lab.key").read_text()
    certificate = (lab.node("control").folder / "pki" / "lab.crt").read_text()
    (tmp_path / "lab.key").write_text(key)
    (tmp_path / "lab.crt").write_text(certificate)
    objects = [
        make_namespace("kb-system"),
        make_secret("pull", {"password": "planted-in-pull-secret"}),
        make_secret("kubeblocks-contexts", {"token-k8s-1": "planted-token", "kubeconfig": "planted-kubeconfig"}),
    ]
    with ExitStack() as stack:
        stack.enter_context(create_objects(lab, "control", *objects))
        stack.enter_context(create_objects(lab, "k8s-1", *make_admin("plugin")))
        stack.enter_context(create_objects(lab, "k8s-2", *make_admin("token")))
        tokens = {}
        for context, account in (("k8s-1", "plugin"), ("k8s-2", "token")):
            await_full_access(lab, context, {"namespace": "default", "name": account})
            tokens[context] = kubectl(lab, context, "create", "token", account).strip()
        answer = {"apiVersion": PLUGIN, "kind": "ExecCredential", "status": {"token": tokens["k8s-1"]}}
        plugin = tmp_path / "login"
        plugin.write_text(f"#!/bin/sh\necho '{json.dumps(answer)}'\n")
        plugin.chmod(0o755)
        (tmp_path / "token").write_text(f"{tokens['k8s-2']}\n")  # as kubectl create token prints it
        environment = [{"name": "CLIENT_SECRET", "value": "planted-in-plugin"}]
        users: dict[str, dict[str, Any]] = {
            "control": {"client-certificate": "lab.crt", "client-key": "lab.key"},
            "k8s-1": {"exec": {"apiVersion": PLUGIN, "command": "./login", "env": environment}},
            "k8s-2": {"tokenFile": "token"},
        }
        inline = json.loads(lab.kubeconfig.read_text())["users"][3]["user"]["client-key-data"]
        planted = {"token of a plugin": tokens["k8s-1"], "token": tokens["k8s-2"], "key": key.splitlines()[3]}
        planted |= {"key in the kubeconfig": inline[200:260], "others": "planted-"}
        yield planted, split_kubeconfig(lab, tmp_path, users)


def assert_hidden(planted: dict[str, str], result: PlaybookResult) -> None:
    """Assert that the output of a playbook has none of the planted secrets, either as text or in base64.

    Line breaks and spaces in the output are ignored, because tokens and keys have none.
    """
    output = "".join(result.output.split())
    for name, text in planted.items():
        encoded = base64.b64encode(text.encode()).decode().rstrip("=")[:-1]
        assert text not in output, name
        assert encoded not in output, name


@pytest.mark.quick
def test_successful_runs(
    stocked_lab: Lab, tmp_path: Path, secrets: tuple[dict[str, str], str], small_crds: str
) -> None:
    """Check that ``site``, ``status`` and ``preflight`` show no secrets and write nothing in check mode.

    They run with several kubeconfigs, relative paths, ``become`` for all hosts, and another strategy.
    """
    planted, kubeconfig = secrets
    become = {"ansible_become": True, "ansible_become_exe": "/bin/false"}
    folder = tmp_path / "inventory"
    folder.mkdir()
    inventory = copy_inventory(stocked_lab, folder, lambda hosts: hosts.update({"all": {"vars": become}}))
    variables = {"kubeblocks_kubeconfig": "", "control_plane_values": VALUES, "etcd_storage_class": "standard"}
    variables["kubeblocks_crds"] = small_crds
    audit = AuditLog(stocked_lab)
    for playbook, in_process in (("site", True), ("status", True), ("preflight", False)):
        result = run_playbook(
            stocked_lab,
            f"playbooks/{playbook}.yml",
            *("-vvv", "--diff", "--check", "-e", json.dumps({**variables, "kubeblocks_in_process": in_process})),
            inventory=inventory,
            KUBECONFIG=kubeconfig,
            ANSIBLE_STRATEGY="free",
        )
        assert (result.code != 0) is ("etcd/etcd does not exist" in result.output and playbook == "status"), (
            result.output
        )
        assert_hidden(planted, result)
    assert audit.writes() == {node.name: [] for node in stocked_lab.nodes}


def test_failing_run(stocked_lab: Lab, tmp_path: Path, small_crds: str) -> None:
    """Check that errors about credentials, charts and HTTP proxies show no secrets."""
    oidc = {"client-id": "a", "client-secret": "planted-1", "refresh-token": "planted-2", "idp-issuer-url": "https://a"}
    plugin = {"apiVersion": PLUGIN, "command": "sh", "args": ["-c", 'echo "bad $0" >&2; exit 1', "--token=planted-3"]}
    users: dict[str, dict[str, Any]] = {
        "control": {"username": "me", "password": "planted-4"},
        "k8s-1": {"auth-provider": {"name": "oidc", "config": oidc}},
        "k8s-2": {"exec": plugin},
    }
    proxy = {"proxy-url": "http://me:planted-8@127.0.0.1:9"}  # the package kubernetes reads it from version 37 on
    variables = {
        "kubeblocks_kubeconfig": split_kubeconfig(stocked_lab, tmp_path, users, **proxy),
        "kubeblocks_crds": small_crds,
        "kubeblocks_chart_ref": "kubeblocks",
        "kubeblocks_chart_repo": "http://me:planted-5@127.0.0.1:9",
        "control_plane_values": {"image": "planted-6"},
    }
    words = ["-vvv", "-e", json.dumps(variables)]
    result = run_playbook(stocked_lab, "playbooks/preflight.yml", *words, HTTPS_PROXY="http://me:planted-7@127.0.0.1:9")
    assert result.code != 0
    assert "[access.credential]" in result.output
    assert "[chart.missing]" in result.output
    assert "[api.unreachable]" in result.output
    assert_hidden({"others": "planted-"}, result)


def make_plugin(**status: str) -> dict[str, Any]:
    """Return a user of a kubeconfig whose credential plugin prints an ExecCredential with this status."""
    answer = json.dumps({"apiVersion": PLUGIN, "kind": "ExecCredential", "status": status})
    return {"exec": {"apiVersion": PLUGIN, "command": "printf", "args": ["%s", answer]}}


def encode(text: str) -> str:
    """Return a text in base64."""
    return base64.b64encode(text.encode()).decode()


# Each form of a credential in a kubeconfig → the user with this secret. The file "secret" has it too.
USERS: dict[str, Callable[[str], dict[str, Any]]] = {
    "token": lambda text: {"token": text},
    "tokenFile": lambda _text: {"tokenFile": "secret"},
    "password": lambda text: {"username": "me", "password": text},
    "client-key": lambda _text: {"client-certificate": "secret", "client-key": "secret"},
    "client-key-data": lambda text: {"client-certificate-data": encode(text), "client-key-data": encode(text)},
    "auth-provider": lambda text: {"auth-provider": {"name": "oidc", "config": {"id-token": text}}},
    "token of a plugin": lambda text: make_plugin(token=text),
    "key of a plugin": lambda text: make_plugin(clientCertificateData=text, clientKeyData=text),
}


@pytest.mark.parametrize("form", USERS)
def test_damaged_credentials(api_lab: Lab, tmp_path: Path, form: str) -> None:
    """Check that a damaged credential is hidden, although libraries print what they refuse.

    One of the two modules fails, and the other reports the error and succeeds.
    """
    for text in ("planted-9", "planted-9\r\n", "planted-\nplanted-9", "planted-\N{HORIZONTAL ELLIPSIS}"):
        (tmp_path / "secret").write_text(text)
        kubeconfig, lines = split_kubeconfig(api_lab, tmp_path, {"k8s-1": USERS[form](text)}), list[str]()
        options = {"contexts": make_contexts(api_lab, kubeconfigs={"k8s-1": kubeconfig})}
        status = call_module("status_info", {**options, "namespace": "no", "name": "no"}, log=lines.append)
        identity = call_module(
            "context_identity_info", {"context": "k8s-1", "kubeconfig": kubeconfig}, log=lines.append
        )
        assert status["status_report"]["contexts"]["k8s-1"]["error"] and identity["failed"]
        assert_hidden({form: "planted-"}, PlaybookResult(0, str([status, identity, lines])))
