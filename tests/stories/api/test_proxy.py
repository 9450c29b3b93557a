"""Test HTTP proxies and other ways to reach an API server.

Requests and commands in Pods must take the same way.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from helpers.playbooks import kubectl, run_playbook, split_kubeconfig
from helpers.preflight import get_findings, make_options
from helpers.waiting import wait_until
from lab.settings import Lab

USER = "me:not-for-everybody"
NAMESPACE = "proxy-test"


@pytest.fixture(scope="module")
def proxy(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Start an HTTP proxy that requires the credentials ``USER``, and provide its address as ``HOST:PORT``."""
    port_file = tmp_path_factory.mktemp("proxy") / "port"
    options = ["--hostname", "127.0.0.1", "--port", "0", "--port-file", str(port_file), "--basic-auth", USER]
    with subprocess.Popen([sys.executable, "-m", "proxy", *options, "--num-workers", "1"]) as running:
        try:
            wait_until(lambda: port_file.exists() and port_file.read_text().strip() != "")
            yield f"127.0.0.1:{port_file.read_text().strip()}"
        finally:
            running.terminate()


def make_client(lab: Lab, folder: Path, proxy_url: str = "", **user: str) -> Client:
    """Write a changed kubeconfig of the lab into ``folder``, and return a client for the control plane.

    ``proxy_url`` becomes the ``proxy-url`` of the cluster, unless it is empty. ``user`` has further fields of the user
    in the kubeconfig.
    """
    kubeconfig = json.loads(lab.kubeconfig.read_text())
    kubeconfig["clusters"][0]["cluster"] |= {"proxy-url": proxy_url} if proxy_url else {}
    kubeconfig["users"][0]["user"] |= user
    path = folder / "kubeconfig"
    path.write_text(json.dumps(kubeconfig))
    return Client(ClientConfig("control", str(path)))


def check(client: Client) -> None:
    """Check that this client reaches the API server both with a request and with a command for a Pod.

    Requests and commands take different ways through the Python packages.
    """
    assert client.get("/api/v1/namespaces/kube-system")["metadata"]["name"] == "kube-system"
    with pytest.raises(ApiError, match=r'pods "missing" not found'):
        client.execute("default", "missing", "main", ["true"], 60)


def test_proxy_in_the_kubeconfig(api_lab: Lab, proxy: str, tmp_path: Path) -> None:
    check(make_client(api_lab, tmp_path, f"http://{USER}@{proxy}"))
    other = make_client(api_lab, tmp_path, f"http://me:wrong-password@{proxy}")
    for call in (lambda: other.get("/api/v1/nodes"), lambda: other.execute("default", "missing", "main", ["true"], 60)):
        with pytest.raises(ApiError, match="407") as error:
            call()
        assert "wrong-password" not in str(error.value)


def test_proxy_in_the_environment(api_lab: Lab, proxy: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTPS_PROXY", f"{USER}@{proxy}")
    check(make_client(api_lab, tmp_path))
    monkeypatch.setenv("HTTPS_PROXY", "127.0.0.1:9")
    with pytest.raises(ApiError, match="Connection refused"):
        make_client(api_lab, tmp_path).get("/api/v1/nodes")
    monkeypatch.setenv("NO_PROXY", "172.16.0.0/12")
    check(make_client(api_lab, tmp_path))
    monkeypatch.delenv("NO_PROXY")  # loopback addresses bypass the proxy without it
    client = make_client(api_lab, tmp_path).with_server("https://127.0.0.1:10")
    with pytest.raises(ApiError, match="Connection refused"):
        client.execute("default", "missing", "main", ["true"], 60)


def test_role_behind_a_proxy(api_lab: Lab, proxy: str) -> None:
    """Check that the role data_plane works behind a proxy, and does not show the proxy's password."""
    variables = {"role": "data_plane", "target": "data_plane", "kubeblocks_namespace": NAMESPACE}
    variables |= {"kubeblocks_service_account": NAMESPACE}
    words = ("tests/integration/role.yml", "-e", json.dumps(variables | {"kubeblocks_database_namespaces": []}))
    try:
        done = run_playbook(api_lab, *words, HTTPS_PROXY=f"{USER}@{proxy}", NO_PROXY="*.example.org")
        assert done.code == 0 and all(done.changed.values()), done.output
        assert USER.partition(":")[2] not in done.output
    finally:
        for node in api_lab.nodes[1:]:
            kubectl(api_lab, node.name, "delete", "namespace", NAMESPACE, "--wait=false", "--ignore-not-found")
            kubectl(api_lab, node.name, "delete", "clusterrole,clusterrolebinding", NAMESPACE, "--ignore-not-found")


def test_impersonated_user(api_lab: Lab, tmp_path: Path) -> None:
    client = make_client(api_lab, tmp_path, **{"as": "somebody"})
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
    answer = client.create("/apis/authentication.k8s.io/v1/selfsubjectreviews", review)
    assert answer["status"]["userInfo"]["username"] == "somebody"


def get_refusals(lab: Lab, folder: Path, **settings: str) -> list[str]:
    """Return the failing findings of preflight if the kubeconfig has these settings for the cluster k8s-1.

    Each entry is the message of a finding, followed by its remediation.
    """
    options = make_options(lab, kubeconfig={"k8s-1": split_kubeconfig(lab, folder, None, "", **settings)})
    return [f"{each['message']}. {each['remediation']}" for each in get_findings(options) if each["severity"] == "fail"]


def test_preflight_refuses_a_socks_proxy(stocked_lab: Lab, tmp_path: Path) -> None:
    (refusal,) = get_refusals(stocked_lab, tmp_path, **{"proxy-url": "socks5://127.0.0.1:9"})
    assert "a proxy of the kind socks5:// is not supported" in refusal
