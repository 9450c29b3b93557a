"""etcdctl and etcdutl in the Pod of a member: real members, with and without a user and TLS."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MemberPod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials
from helpers.local_etcd import FirstMember, IsolatedEtcd
from lab.cluster import pki
from lab.settings import Lab

VERSIONS = ["etcd35", "etcd"]
PASSWORD = "s3cret: with 'quotes' and\nlines"  # noqa: S105 - of a user that only this test has


@pytest.fixture(params=VERSIONS)
def etcd(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[IsolatedEtcd]:
    started = IsolatedEtcd(tmp_path, 1, request.param)
    with started.running():
        yield started


def make_pod(etcd: IsolatedEtcd, **options: Any) -> MemberPod:
    client: Any = FirstMember(etcd)
    return MemberPod(client, "etcd", "0", folder=str(etcd.folder), **options)


def test_results(etcd: IsolatedEtcd) -> None:
    pod = make_pod(etcd)
    (member,) = pod.etcdctl("member", "list")["members"]
    (status,) = pod.etcdctl("endpoint", "status")
    assert status["Status"]["leader"] == member["ID"]
    assert pod.etcdctl("defrag", timeout=60) is None
    snapshot = str(etcd.folder / "snapshot")
    pod.etcdctl("snapshot", "save", snapshot, timeout=60)
    assert pod.etcdutl("snapshot", "status", snapshot)["totalSize"] > 0
    with pytest.raises(ApiError, match="cannot run etcdutl snapshot status missing in Pod etcd/0 container etcd"):
        pod.etcdutl("snapshot", "status", "missing")
    with pytest.raises(ApiError, match="not finished within"):
        pod.etcdutl("defrag", f"--data-dir={etcd.folder}/data-0", timeout=0.5)  # etcd has locked the file


def test_user(etcd: IsolatedEtcd) -> None:
    assert make_pod(etcd, credentials=Credentials("root", PASSWORD)).etcdctl("member", "list")["members"]
    for words in (
        ("user", "add", f"root:{PASSWORD}"),
        ("user", "grant-role", "root", "root"),
        ("auth", "enable"),
    ):
        assert etcd.etcdctl(2379, *words).returncode == 0
    with pytest.raises(ApiError, match="Set credentials_secret"):
        make_pod(etcd).etcdctl("get", "x")
    with pytest.raises(ApiError, match="Check the user and password"):
        make_pod(etcd, credentials=Credentials("root", "wrong")).etcdctl("get", "x")
    assert make_pod(etcd, credentials=Credentials("root", PASSWORD)).etcdctl("get", "x")["header"]


def test_certificates(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As in a Pod of the addon: etcd requires a client certificate."""
    monkeypatch.setattr("lab.settings.STATE_ROOT", tmp_path)
    node = Lab("x").nodes[0]
    pki.create(node)
    certificates = node.folder / "pki"
    for name, source in {"ca.pem": "ca.crt", "cert.pem": "kubelet-client.crt", "key.pem": "kubelet-client.key"}.items():
        (certificates / name).write_bytes((certificates / source).read_bytes())
    options = [f"--trusted-ca-file={certificates}/ca.crt", "--client-cert-auth"]
    options += [f"--cert-file={certificates}/apiserver.crt", f"--key-file={certificates}/apiserver.key"]
    etcd = IsolatedEtcd(tmp_path, 1, "etcd", "https", *options)
    (tmp_path / "etcd.conf").write_text("name: x\nlisten-client-urls: https://0.0.0.0:2379\n")
    try:
        etcd.start_member(0)
        pod = make_pod(etcd, tls_folder=str(certificates))
        assert pod.etcdctl("member", "list", timeout=60)["members"]
    finally:
        etcd.stop()
