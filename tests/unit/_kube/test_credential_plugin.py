"""Test the credential plugins of kubeconfigs.

Scripts stand in for the plugins of the clouds, and a small HTTP server for the API server.
"""

import json
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health import sample
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.control_plane_probe import (
    ControlPlaneProbe,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import CredentialError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import Databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import HealthSpec
from helpers.specs import to_spec

VERSION = "client.authentication.k8s.io/v1"
ANSWER = """
echo run >> "$0.runs"
echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "good"%s}}'
"""


class Handler(BaseHTTPRequestHandler):
    """Simulate an API server that only accepts the user with the token ``good``."""

    def do_GET(self) -> None:
        """Send a version or an object for the right token, and otherwise refuse the user as anonymous."""
        accepted = self.headers.get("Authorization") == "Bearer good"
        anonymous = 'namespaces is forbidden: User "system:anonymous" cannot list resource "namespaces"'
        answer = {"gitVersion": "v1.33.0"} if self.path == "/version" else {"metadata": {"uid": "a"}}
        body = json.dumps(answer if accepted else {"message": anonymous}).encode()
        self.send_response(200 if accepted else 403)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_words: object) -> None:
        """Print nothing."""


@pytest.fixture
def server() -> Iterator[str]:
    """Run the simulated API server, and yield its URL."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as running:
        threading.Thread(target=running.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
        yield f"http://127.0.0.1:{running.server_port}"
        running.shutdown()


MakeKubeconfig = Callable[..., str]


@pytest.fixture
def make_kubeconfig(server: str, tmp_path: Path) -> MakeKubeconfig:
    """Return a function that writes a kubeconfig for the simulated API server, and returns its path.

    Each keyword argument names a context, and has the shell script that is its credential plugin. ``settings`` are
    added to the ``exec`` entry of each user.
    """

    def make(settings: Mapping[str, Any] = {}, **scripts: str) -> str:
        for name, script in scripts.items():
            path = tmp_path / f"{name}.sh"
            path.write_text(f"#!/bin/sh\n{script}")
            path.chmod(0o755)
        content = {
            "clusters": [{"name": "all", "cluster": {"server": server}}],
            "users": [
                {"name": name, "user": {"exec": {"apiVersion": VERSION, "command": f"./{name}.sh", **settings}}}
                for name in scripts
            ],
            "contexts": [{"name": name, "context": {"cluster": "all", "user": name}} for name in scripts],
        }
        path = tmp_path / "kubeconfig"
        path.write_text(json.dumps(content))
        return str(path)

    return make


def read_version(kubeconfig: str, context: str) -> Any:
    """Return the response to a request for ``/version`` from a new client of this context."""
    return Client(ClientConfig(context, kubeconfig)).get("/version")


def test_token_is_used_until_it_expires(make_kubeconfig: MakeKubeconfig, tmp_path: Path) -> None:
    expired = ANSWER % ', "expirationTimestamp": "2020-01-01T00:00:00Z"'
    kubeconfig = make_kubeconfig(valid=ANSWER % "", expired=expired)
    for context, runs in (("valid", 1), ("expired", 2)):
        client = Client(ClientConfig(context, kubeconfig))
        before = client.has_credential
        assert [client.get("/version"), client.get("/version")] == [{"gitVersion": "v1.33.0"}] * 2
        assert (before, client.has_credential) == (False, True)
        assert len((tmp_path / f"{context}.sh.runs").read_text().split()) == runs


def test_input_of_the_plugin(make_kubeconfig: MakeKubeconfig, server: str, tmp_path: Path) -> None:
    """Check that a plugin gets the environment, arguments and description of the cluster that kubectl passes."""
    settings = {"args": ["get-token"], "env": [{"name": "PROFILE", "value": "one"}], "provideClusterInfo": True}
    script = f'echo "$1 $PROFILE $KUBERNETES_EXEC_INFO" > {tmp_path}/input\n' + ANSWER % ""
    read_version(make_kubeconfig(settings, plugin=script), "plugin")
    argument, profile, information = (tmp_path / "input").read_text().split(maxsplit=2)
    assert (argument, profile) == ("get-token", "one")
    assert json.loads(information) == {
        "apiVersion": VERSION,
        "kind": "ExecCredential",
        "spec": {"interactive": False, "cluster": {"server": server}},
    }


def test_reason_is_that_of_the_plugin(make_kubeconfig: MakeKubeconfig) -> None:
    secrets = {
        "args": ["--client-secret=secret-1", "--password", "secret-2"],
        "env": [{"name": "API_TOKEN", "value": "secret-3"}],
    }
    script = 'echo "The SSO session has expired ($*, $API_TOKEN).\nRun aws sso login." >&2; exit 255'
    with pytest.raises(CredentialError) as error:
        read_version(make_kubeconfig(secrets, plugin=script), "plugin")
    hidden = "*** hidden ***"
    assert str(error.value) == (
        "plugin: cannot get a credential: plugin.sh: The SSO session has expired "
        f"(--client-secret={hidden} --password {hidden}, {hidden}). Run aws sso login. Log in again until this works: "
        "kubectl --context plugin version"
    )


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("exit 3", "exit code 3"),
        ("echo secret", f"it did not return an ExecCredential of {VERSION}"),
        ((ANSWER % "").replace("token", "other"), f"it did not return an ExecCredential of {VERSION}"),
    ],
)
def test_unusable_answers(script: str, reason: str, make_kubeconfig: MakeKubeconfig) -> None:
    with pytest.raises(CredentialError) as error:
        read_version(make_kubeconfig(plugin=script), "plugin")
    assert error.value.reason == f"plugin.sh: {reason}"


def test_one_login_for_all_contexts_of_a_user(make_kubeconfig: MakeKubeconfig, tmp_path: Path) -> None:
    path = Path(make_kubeconfig(plugin='echo run >> "$0.runs"; sleep 1; echo expired >&2; exit 1'))
    content = json.loads(path.read_text())
    content["contexts"] = [{"name": name, "context": {"cluster": "all", "user": "plugin"}} for name in "abc"]
    path.write_text(json.dumps(content))
    _answers, problems = query_all("abc", lambda name: read_version(str(path), name), 20)
    reason = "cannot get a credential: plugin.sh: expired. Log in again until this works: kubectl --context"
    assert [str(problem) for problem in problems.values()] == [f"{name}: {reason} {name} version" for name in "abc"]
    assert (tmp_path / "plugin.sh.runs").read_text().split() == ["run"]


def test_missing_plugin(make_kubeconfig: MakeKubeconfig) -> None:
    settings = {"command": "gke-gcloud-auth-plugin-x", "installHint": "Install it with gcloud."}
    with pytest.raises(CredentialError) as error:
        read_version(make_kubeconfig(settings, plugin=""), "plugin")
    assert str(error.value) == (
        "plugin: cannot get a credential: gke-gcloud-auth-plugin-x: No such file or directory. Install it with gcloud."
    )


def test_anonymous_users_are_not_to_be_granted_anything(make_kubeconfig: MakeKubeconfig) -> None:
    with pytest.raises(CredentialError) as error:
        read_version(make_kubeconfig(plugin=(ANSWER % "").replace("good", "bad")), "plugin")
    assert error.value.hint == "The credential is missing, invalid or has expired. Renew it in the kubeconfig."


def test_health_with_unusable_plugins(
    make_kubeconfig: MakeKubeconfig, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that a plugin that hangs or fails neither delays a sample nor makes an API server look dead.

    The plugin that hangs is killed at the end.
    """
    hanging = 'sleep 60 & echo $$ $! > "$0.pids"; wait'
    kubeconfig = make_kubeconfig(control=ANSWER % "", hanging=hanging, failing="exit 1")
    contexts = [
        {"name": name, "context": name, "kubeconfig": kubeconfig, "plane": "control" if name == "control" else "data"}
        for name in ("control", "hanging", "failing")
    ]
    samples = []

    def run(module: Module[HealthSpec]) -> dict[str, Any]:
        sampler = sample.HealthSampler(Contexts(module.spec), module.spec, Contexts(module.spec).clients())
        samples.append(sampler.sample(0, Databases([]), ControlPlaneProbe("none")))
        return {}

    monkeypatch.setattr(sample, "SAMPLE_TIMEOUT", 2.0)
    began = time.monotonic()
    params = {"contexts": contexts, "request_timeout": 3.0, "operator_namespace": "a", "operator_release": "a"}
    assert execute(run, Module(to_spec(HealthSpec, params))) == {"changed": False}
    assert time.monotonic() - began < 5
    assert {name: view["api"] for name, view in samples[0]["views"]["host"].items()} == {
        "control": True,
        "hanging": True,
        "failing": True,
    }
    assert samples[0]["problems"]["failing"] == "failing.sh: exit code 1"
    time.sleep(0.2)
    for process in (tmp_path / "hanging.sh.pids").read_text().split():
        stat = Path(f"/proc/{process}/stat")
        assert not stat.exists() or stat.read_text().rpartition(")")[2].split()[0] == "Z"
