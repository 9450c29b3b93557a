"""Test kubeconfigs for kubernetes.core, which reads only one file and copies it to another directory."""

import base64
import json
import os
import stat
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)
from kubernetes.config import kube_config

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import create_ca
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.environment import prepare_task_environment
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import (
    ApiError,
    ModuleError,
    is_access_problem,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import (
    ClientConfig,
    find_replaced_entries,
    load_access,
    write_portable_kubeconfig,
)


def write(path: Path, cluster: dict[str, Any], user: dict[str, Any] | None = None) -> str:
    """Write a kubeconfig with one context, which has the name of the file, and return its path."""
    path.parent.mkdir(exist_ok=True)
    content = {
        "clusters": [{"name": path.name, "cluster": {"server": "https://192.0.2.1", **cluster}}],
        "users": [{"name": path.name, "user": user}],
        "contexts": [{"name": path.name, "context": {"cluster": path.name, "user": path.name}}],
        "current-context": path.name,
    }
    path.write_text(json.dumps(content))
    return str(path)


@pytest.fixture
def private(tmp_path: Path) -> Path:
    """Return an empty directory for the kubeconfigs that the code under test writes."""
    folder = tmp_path / "private"
    folder.mkdir()
    return folder


def test_usable_file_is_not_copied(tmp_path: Path, private: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = write(tmp_path / "one", {"certificate-authority": "/etc/ca.pem"}, {"exec": {"command": "aws"}})
    monkeypatch.chdir(tmp_path)
    for kubeconfig in (path, "one", f":{path}:"):
        assert write_portable_kubeconfig(ClientConfig("one", kubeconfig), str(private)) == path
    assert list(private.iterdir()) == []


def test_relative_paths_start_at_the_kubeconfig(tmp_path: Path, private: Path) -> None:
    folder = tmp_path / "user"
    user = {"client-certificate": "a.crt", "client-key": "/a.key", "exec": {"command": "bin/login", "args": ["x/y"]}}
    config = ClientConfig("one", write(folder / "one", {"certificate-authority": "ca.pem"}, user))
    path = Path(write_portable_kubeconfig(config, str(private)))
    content = json.loads(path.read_text())
    assert content["clusters"][0]["cluster"]["certificate-authority"] == f"{folder}/ca.pem"
    assert content["users"][0]["user"] == {
        "client-certificate": f"{folder}/a.crt",
        "client-key": "/a.key",
        "exec": {"command": f"{folder}/bin/login", "args": ["x/y"]},
    }
    assert path.parent == private
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    with pytest.raises(ModuleError, match="kubectl config view --flatten"):
        write_portable_kubeconfig(config, "")


def test_several_files(tmp_path: Path, private: Path) -> None:
    """Check that the kubeconfig that is written from several files has only the entries of its context."""
    one = write(tmp_path / "a" / "one", {}, {"token": "1"})
    two = write(tmp_path / "b" / "two", {"certificate-authority": "ca.pem"}, {"token": "2"})
    (tmp_path / "b" / "ca.pem").touch()
    config = ClientConfig("two", f"{one}:{two}:/none-such")
    content = json.loads(Path(write_portable_kubeconfig(config, str(private))).read_text())
    assert content["current-context"] == "two"
    assert [content[kind] for kind in ("contexts", "users")] == [
        [{"name": "two", "context": {"cluster": "two", "user": "two"}}],
        [{"name": "two", "user": {"token": "2"}}],
    ]
    assert load_access(config).configuration.ssl_ca_cert == f"{tmp_path}/b/ca.pem"


def write_like_kubeadm(path: Path, token: str) -> str:
    """Write a kubeconfig with one context, which has the name of the file, as kubeadm does, and return its path.

    kubeadm gives the cluster and the user of each kubeconfig the same names.
    """
    content = {
        "clusters": [{"name": "kubernetes", "cluster": {"server": "https://192.0.2.1"}}],
        "users": [{"name": "kubernetes-admin", "user": {"token": token}}],
        "contexts": [{"name": path.name, "context": {"cluster": "kubernetes", "user": "kubernetes-admin"}}],
    }
    path.write_text(json.dumps(content))
    return str(path)


@pytest.mark.parametrize("content", ["", "# nothing\n---\n", "null", None])
def test_empty_file_before_another_one(tmp_path: Path, content: str | None) -> None:
    """Check that an empty or missing file in a list of kubeconfigs is ignored, as kubectl ignores it.

    A user may have created such a file with ``touch``.
    """
    if content is not None:
        (tmp_path / "empty").write_text(content)
    kubeconfig = f"{tmp_path}/empty:{write(tmp_path / 'one', {}, {})}"
    assert load_access(ClientConfig("one", kubeconfig)).configuration.host == "https://192.0.2.1"
    with pytest.raises(ApiError, match="it has no contexts"):
        load_access(ClientConfig("one", f"{tmp_path}/empty"))


def test_token_in_a_file(tmp_path: Path, private: Path) -> None:
    """Check that the line break at the end of a token file is removed.

    ``kubectl create token`` ends the token with a line break, which no HTTP header may have.
    """
    (tmp_path / "token").write_text("of-an-administrator\n")
    config = ClientConfig("one", write(tmp_path / "one", {}, {"tokenFile": "token"}))
    assert "Bearer of-an-administrator" in load_access(config).configuration.api_key.values()
    written = json.loads(Path(write_portable_kubeconfig(config, str(private))).read_text())
    assert written["users"][0]["user"] == {"token": "of-an-administrator"}


def test_groups_of_an_impersonated_user_are_refused(tmp_path: Path) -> None:
    config = ClientConfig("one", write(tmp_path / "one", {}, {"as": "somebody", "as-groups": ["admins"]}))
    with pytest.raises(ApiError, match="as-groups of its user is not supported, only as"):
        load_access(config)


def test_environment_for_kubernetes_core(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    proxy = {"proxy-url": "http://me:it's secret@127.0.0.1:3128"}
    access = load_access(ClientConfig("one", write(tmp_path / "one", proxy, {"as": "somebody"})))
    monkeypatch.setenv("K8S_AUTH_HOST", "https://other")
    monkeypatch.setenv("HELM_KUBETOKEN", "of another cluster")
    environment = prepare_task_environment(access, "one", str(tmp_path))
    assert stat.S_IMODE(Path(environment["PYTHONPATH"].partition(":")[0]).stat().st_mode) == 0o700
    show = "import json, os; print(json.dumps({k: v for k, v in os.environ.items() if k[:5] in ('K8S_A', 'HELM_')}))"
    output = subprocess.check_output([sys.executable, "-c", show], env=os.environ | environment)
    assert json.loads(output) == {
        "K8S_AUTH_PROXY": "http://127.0.0.1:3128",
        "K8S_AUTH_NO_PROXY": "none.invalid",
        "K8S_AUTH_PROXY_HEADERS_PROXY_BASIC_AUTH": "me:it's secret",
        "K8S_AUTH_IMPERSONATE_USER": "somebody",
    }
    with pytest.raises(ModuleError, match=r"would use K8S_AUTH_HOST, HELM_KUBETOKEN from the environment"):
        prepare_task_environment(access, "one", "")


def test_entries_with_the_same_name_in_several_files(tmp_path: Path) -> None:
    one, two, three = (write_like_kubeadm(tmp_path / name, token) for name, token in zip("abc", "112", strict=True))
    joined = f"{one}:{two}:{three}"
    replaced = {name: find_replaced_entries(ClientConfig(name, joined)) for name in "abc"}
    assert replaced == {"a": {}, "b": {}, "c": {"user kubernetes-admin": f"{one} and not from {three}"}}
    assert find_replaced_entries(ClientConfig("c", three)) == {}
    assert find_replaced_entries(ClientConfig("none", joined)) == {}


def test_contexts_with_the_same_certificates(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that contexts that are loaded at the same time all get a complete file with their CA.

    No context may get the name of a temporary file that is not written yet.
    """

    def open_slowly(*arguments: Any) -> Any:
        time.sleep(0.05)
        return Path(arguments[0]).open(*arguments[1:])

    monkeypatch.setattr(kube_config, "open", open_slowly, raising=False)
    data = base64.b64encode(f"only in {tmp_path}".encode()).decode()
    path = write(tmp_path / "one", {"certificate-authority-data": data}, {"token": "x"})

    def read_ca(_number: int) -> str:
        return Path(load_access(ClientConfig("one", path)).configuration.ssl_ca_cert).read_text()

    with ThreadPoolExecutor(8) as pool:
        assert {*pool.map(read_ca, range(8))} == {f"only in {tmp_path}"}


def test_unreadable_kubeconfig_is_not_skipped(tmp_path: Path) -> None:
    """Check that a later file cannot stand in for one that cannot be read, which may have a context of that name."""
    readable = write(tmp_path / "one", {}, {"token": "a token"})
    assert load_access(ClientConfig("one", f"{tmp_path / 'missing'}:{readable}"))
    (tmp_path / "loop").symlink_to("loop")
    with pytest.raises(ApiError, match="symbolic links"):
        load_access(ClientConfig("one", f"{tmp_path / 'loop'}:{readable}"))


@pytest.mark.parametrize("defect", ["invalid CA", "key of another certificate", "encrypted key"])
def test_unusable_certificate_is_not_blamed_on_the_cluster(defect: str, tmp_path: Path) -> None:
    own, other = create_ca("own"), create_ca("other")
    key = load_pem_private_key(own["ca.key"], None)
    encrypted = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"passphrase"))
    keys = {"key of another certificate": other["ca.key"], "encrypted key": encrypted}
    (tmp_path / "ca").write_bytes(b"nonsense" if defect == "invalid CA" else own["ca.crt"])
    (tmp_path / "certificate").write_bytes(own["ca.crt"])
    (tmp_path / "key").write_bytes(keys.get(defect, own["ca.key"]))
    cluster = {"server": "https://127.0.0.1:9", "certificate-authority": "ca"}
    path = write(tmp_path / "one", cluster, {"client-certificate": "certificate", "client-key": "key"})
    client = Client(ClientConfig("one", path))
    for call in (lambda: client.get("/version"), lambda: client.execute("default", "pod", "main", ["true"], 10)):
        with pytest.raises(ApiError, match="its CA, client certificate or key cannot be used") as error:
            call()
        assert is_access_problem(error.value)
        assert ("is encrypted" in str(error.value)) is (defect == "encrypted key")
