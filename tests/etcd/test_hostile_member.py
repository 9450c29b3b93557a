"""Test that what an attacker has changed in one etcd member does not reach the other members.

The change comes from the member, from its data plane or from a client. The members are real processes of etcd.
"""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.configured import ConfiguredEtcd
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MemberPod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.member_pods import (
    find_member_pods,
    read_status,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair import disks
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.settings import (
    EACH_WRITE,
    QUOTA,
    SNAPSHOTS,
    change_settings,
    read_settings,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.local_control_plane import LocalControlPlane
from helpers.local_pods import LocalPods, run_etcd


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalPods]:
    """Provide a running etcd with three members, which all tests of this file share."""
    with run_etcd(tmp_path_factory.mktemp("hostile"), 3) as pods:
        yield pods


def test_settings_of_one_data_plane_are_not_spread(etcd: LocalPods) -> None:
    """Check that settings that only one data plane has are not taken for all members.

    That data plane pretends that an update was killed. If a second data plane has yet other settings, the module must
    fail.
    """
    control: Any = LocalControlPlane(etcd.clients)
    configured = ConfiguredEtcd(Module(SharedSpec()), control, etcd.clients, etcd.database)
    first, second, _third = (pod.template for pod in etcd.pods)
    before = read_settings(first.read_text())
    first.write_text(change_settings(first.read_text(), {**before, QUOTA: "1", SNAPSHOTS: EACH_WRITE}))
    assert configured.find_interrupted_update() == before
    second.write_text(change_settings(second.read_text(), {**before, QUOTA: "2"}))
    with pytest.raises(ModuleError, match="its data planes have different ones"):
        configured.find_interrupted_update()


def test_pod_in_the_place_of_a_member_gets_no_password(etcd: LocalPods, monkeypatch: pytest.MonkeyPatch) -> None:
    (body,) = etcd.pods[0].list("")
    del body["metadata"]["ownerReferences"]
    monkeypatch.setattr(etcd.pods[0], "list", lambda *_path, **_labels: [body])
    found = find_member_pods(etcd.clients, etcd.database, (), Credentials("root", "secret"))
    assert [*found.reachable] == etcd.database.pods[1:]


def test_name_of_a_folder_is_no_command(etcd: LocalPods) -> None:
    advice = disks.describe_kept_data(MemberPod(etcd.clients["k8s-1"], "db", "one-etcd-0"), "/x; id\x1b")
    assert shlex.split(advice.rpartition(": ")[2])[-3:] == ["rm", "-r", "/x; id"]


def test_peer_url_is_no_command(etcd: LocalPods, tmp_path: Path) -> None:
    """Check that a command in the peer URL of a member is refused, and is never run in another member.

    Any client may change a peer URL. After a restore, a member is started with the URLs of all members in the member
    list.
    """
    pods = find_member_pods(etcd.clients, etcd.database).reachable
    first, second, _third = pods.values()
    member_id = read_status(first).member_id
    urls = f"https://{etcd.pods[0].address}:2380,https://a:2380?|;1e touch {tmp_path}/attacked;#"
    first.etcdctl("member", "update", f"{int(member_id):x}", f"--peer-urls={urls}", timeout=20)
    listed = [entry for entry in read_status(first).listed if entry["id"] == member_id]
    try:
        with pytest.raises(ModuleError, match="do not have the form scheme://host:port"):
            disks.start_member(second, disks.read_disks(pods)[0][second.name], listed, 0)
    finally:
        assert not (tmp_path / "attacked").exists()
