"""Test how etcdctl and etcdutl are run in the Pod of a real member, with and without authentication."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MemberPod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials
from helpers.local_etcd import FirstMember, IsolatedEtcd

VERSIONS = ["etcd35", "etcd"]
PASSWORD = "s3cret: with 'quotes' and\nlines"  # noqa: S105 - of a user that only this test has


@pytest.fixture(params=VERSIONS)
def etcd(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[IsolatedEtcd]:
    """Provide a running etcd with one member, once for each version."""
    started = IsolatedEtcd(tmp_path, 1, request.param)
    with started.running():
        yield started


def make_pod(etcd: IsolatedEtcd, **options: Any) -> MemberPod:
    """Return a MemberPod with these options that runs its commands in the first member of this etcd."""
    client: Any = FirstMember(etcd)
    return MemberPod(client, "etcd", "0", folder=str(etcd.folder), **options)


def test_results(etcd: IsolatedEtcd) -> None:
    pod = make_pod(etcd)
    (member,) = pod.etcdctl("member", "list")["members"]
    (status,) = pod.etcdctl("endpoint", "status")
    assert status["Status"]["leader"] == member["ID"]
    assert pod.etcdctl("defrag", timeout=60) is None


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
