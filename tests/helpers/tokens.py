"""Set up the operator's tokens on real API servers, and run the CronJob that renews them.

These clusters have no nodes. So the script of the CronJob runs on this machine, with the CronJob's own credential, and
with a clock that is 25 minutes ahead.
"""

import base64
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks import marks
from helpers.kubeblocks import make_client
from helpers.objects import create_token, delete_paths
from helpers.playbooks import call_module, kubectl, make_contexts, run_playbook
from lab.build.packages import tools
from lab.settings import Lab

NAME = "token-test"  # the name of the operator's namespace and of its ServiceAccount
SECRET = f"/api/v1/namespaces/{NAME}/secrets/kubeblocks-contexts"
CRON_JOB = f"/apis/batch/v1/namespaces/{NAME}/cronjobs/kubeblocks-token-renewal"
DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
RENEWED = "{}: the operator has a new token\n"


@pytest.fixture(scope="module")
def token_lab(api_lab: Lab) -> Iterator[Lab]:
    """Provide the lab of API servers with the objects of the roles data_plane and control_plane.

    The objects are in the namespace ``token-test``, and are deleted after the tests of the module.
    """
    run_role(api_lab, "data_plane")
    run_role(api_lab, "control_plane", tasks_from="objects")
    yield api_lab
    for node in api_lab.nodes:
        kubectl(api_lab, node.name, "delete", "namespace", NAME, "--wait=false")
        kubectl(api_lab, node.name, "delete", "clusterrole,clusterrolebinding", NAME, "--ignore-not-found")


def run_role(lab: Lab, role: str, **variables: Any) -> None:
    """Run the role ``control_plane`` or ``data_plane`` on its clusters, for the namespace ``token-test``.

    Fails unless the role succeeds.
    """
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
def token_files(token_lab: Lab, tmp_path: Path) -> Path:
    """Give the operator new tokens, and provide a folder with the files that the CronJob's Pod would have.

    The tokens are valid for an hour. The record of marks is deleted first.
    """
    delete_paths(make_client(token_lab), SECRET, f"/api/v1/namespaces/{NAME}/configmaps/{marks.MARKS_CONFIG_MAP}")
    assert update_secret(token_lab)["changed"]
    for name, value in read_secret(token_lab).items():
        (tmp_path / name).write_text(value)
    return tmp_path


def update_secret(lab: Lab, data_planes: int = 3, state: str = "present") -> dict[str, Any]:
    """Update the operator's Secret with the module operator_contexts, as the role does, and return the result.

    ``data_planes`` is the number of data planes in the inventory. New tokens are valid for an hour. Fails if the module
    fails.
    """
    options: dict[str, Any] = {"context": "control", "kubeconfig": str(lab.kubeconfig), "request_timeout": 60.0}
    options |= {"contexts": make_contexts(lab)[: 1 + data_planes], "operator_namespace": NAME, "state": state}
    result = call_module("operator_contexts", {**options, "service_account": NAME, "token_seconds": 3600})
    assert "failed" not in result, result["msg"]
    return result


def read_secret(lab: Lab) -> dict[str, str]:
    """Return the decoded data of the Secret with the operator's contexts and tokens."""
    data = make_client(lab).get(SECRET)["data"]
    return {key: base64.b64decode(value).decode() for key, value in data.items()}


def run_cron_job(lab: Lab, folder: Path, minutes: int = 25) -> tuple[int, str]:
    """Run the CronJob's command as if it were so many minutes later, and return its exit code and its output.

    ``folder`` has the files of the Secret, as ``token_files`` provides them. Fails if the output shows a token, plain
    or in base64.
    """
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
    # The temporary folder is as small as the volume of the Pod.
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


def is_accepted(client: Client, token: str) -> bool:
    """Return whether the API server lists Pods for this token, or False if it answers with 401.

    Fails on any other error.
    """
    try:
        client.with_token(token).list("/api/v1/pods")
    except ApiError as problem:
        assert problem.status == 401, problem
        return False
    return True
