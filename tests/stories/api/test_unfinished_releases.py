"""Test the next run after a Helm installation or upgrade that has failed or was killed.

That run has the same settings or other ones. The Helm release and the API server are real.
"""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from helpers.failover import run_helm
from helpers.kubeblocks import make_client
from helpers.objects import delete_namespace
from helpers.playbooks import call_module, kubectl
from helpers.waiting import wait_until
from lab.build.packages import tools
from lab.settings import Lab

NAMESPACE, RELEASE = "unfinished-test", "one"
# Helm waits for the Deployment until its time is over, because no Pod can run here.
TEMPLATE = """
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {{ toJson .Values.settings }}
{{ if .Values.has_deployment }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: never-ready}
spec:
  selector: {matchLabels: {app: never-ready}}
  template:
    metadata: {labels: {app: never-ready}}
    spec: {containers: [{name: main, image: none-such}]}
{{ end }}
"""
OLD: dict[str, Any] = {"settings": {"memory": "1Gi"}, "has_deployment": False}
BROKEN: dict[str, Any] = {"settings": {"memory": "16Mi", "extra": "yes"}, "has_deployment": True}
NEW: dict[str, Any] = {"settings": {"memory": "2Gi"}, "has_deployment": False}


@pytest.fixture
def chart(api_lab: Lab, tmp_path: Path) -> Iterator[Path]:
    """Write a small chart, install it with the values ``OLD``, and provide its folder."""
    (tmp_path / "templates").mkdir()
    (tmp_path / "templates" / "all.yaml").write_text(TEMPLATE)
    (tmp_path / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "one", "version": "1.0.2"}))
    kubectl(api_lab, "control", "create", "namespace", NAMESPACE)
    run_helm(api_lab, "install", RELEASE, str(tmp_path), *make_options(tmp_path, OLD), namespace=NAMESPACE)
    yield tmp_path
    delete_namespace(api_lab, "control", NAMESPACE)


def make_options(folder: Path, values: dict[str, Any]) -> list[str]:
    """Write these values to a file in ``folder``, and return the options with which a role gives them to helm."""
    (folder / "new-values.yaml").write_text(json.dumps(values))
    return ["--values", str(folder / "new-values.yaml"), "--server-side=false"]


def read_settings(lab: Lab) -> dict[str, str]:
    """Return the data of the release's ConfigMap ``settings``, or an empty dictionary if it does not exist."""
    return dict((make_client(lab).get(f"/api/v1/namespaces/{NAMESPACE}/configmaps/settings") or {}).get("data", {}))


def lock(lab: Lab) -> dict[str, Any]:
    """Lock the release with helm_release_lock, as a role does before it runs Helm, and return the result.

    The key ``cleared`` lists the unfinished revisions that the module has cleared. Fails if the module fails.
    """
    result = call_module(
        "helm_release_lock",
        {
            "kubeconfig": str(lab.kubeconfig),
            "context": "control",
            "namespace": NAMESPACE,
            "run_id": "the same run",
            "releases": [RELEASE],
            "request_timeout": 60,
        },
    )
    assert "failed" not in result, result
    return result


def run_in_vain(lab: Lab, chart: Path, word: str, *, is_killed: bool) -> None:
    """Run helm with the values ``BROKEN``, so that it changes all objects and then waits without success.

    ``word`` is ``install`` or ``upgrade``. With ``is_killed``, helm is killed while it waits, and the release stays
    pending. Otherwise helm fails after one second.
    """
    command = [str(tools() / "helm"), "--kubeconfig", str(lab.kubeconfig), "--kube-context", "control", "-n", NAMESPACE]
    command += [word, RELEASE, str(chart), *make_options(chart, BROKEN), "--wait"]
    if not is_killed:
        assert subprocess.run([*command, "--timeout", "1s"], capture_output=True, check=False).returncode
        return
    lock(lab)  # so that the release is known to belong to this collection
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as helm:
        wait_until(lambda: read_settings(lab) == BROKEN["settings"])
        helm.kill()


def install(lab: Lab, chart: Path, values: dict[str, Any]) -> None:
    """Install or upgrade the release with these values, as kubernetes.core does.

    kubernetes.core does nothing if the values are those of the newest revision, so this function fails in that case.
    """
    recorded = json.loads(run_helm(lab, "get", "values", RELEASE, "-o", "json", namespace=NAMESPACE))
    assert recorded != values
    command = ("upgrade", "--install", RELEASE, str(chart), *make_options(chart, values))
    run_helm(lab, *command, namespace=NAMESPACE)


@pytest.mark.parametrize("is_killed", [False, True], ids=["failed", "killed"])
@pytest.mark.parametrize("values", [OLD, NEW, BROKEN], ids=["old settings", "new settings", "same settings"])
def test_next_run_after_an_unfinished_upgrade(
    api_lab: Lab, chart: Path, values: dict[str, Any], is_killed: bool
) -> None:
    run_in_vain(api_lab, chart, "upgrade", is_killed=is_killed)
    assert lock(api_lab)["cleared"] == [f"one revision 2 ({'pending-upgrade' if is_killed else 'failed'})"]
    assert read_settings(api_lab) == BROKEN["settings"], "only Helm's records are changed"
    assert lock(api_lab)["cleared"] == ["one revision 2 (failed)"]  # the run was killed here
    install(api_lab, chart, values)
    assert read_settings(api_lab) == values["settings"]
    assert lock(api_lab)["cleared"] == []


@pytest.mark.parametrize("values", [NEW, BROKEN], ids=["new settings", "same settings"])
def test_next_run_after_a_failed_installation(api_lab: Lab, chart: Path, values: dict[str, Any]) -> None:
    """Check that nothing that only the broken settings had remains after the next installation.

    Such a setting may be the reason why the first installation has failed.
    """
    run_helm(api_lab, "uninstall", RELEASE, namespace=NAMESPACE)
    run_in_vain(api_lab, chart, "install", is_killed=False)
    assert lock(api_lab)["cleared"] == ["one revision 1 (failed)"]
    install(api_lab, chart, values)
    assert read_settings(api_lab) == values["settings"]


def test_next_run_after_a_killed_installation(api_lab: Lab, chart: Path) -> None:
    run_helm(api_lab, "uninstall", RELEASE, namespace=NAMESPACE)
    run_in_vain(api_lab, chart, "install", is_killed=True)
    assert lock(api_lab)["cleared"] == ["one revision 1 (pending-install)"]
    run_helm(api_lab, "install", RELEASE, str(chart), *make_options(chart, BROKEN), namespace=NAMESPACE)
    assert read_settings(api_lab) == BROKEN["settings"]
