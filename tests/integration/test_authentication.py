"""Test an etcd with authentication, on real members of both versions, with and without a user and a quorum."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.members import (
    make_member_command,
    read_member,
    read_member_list,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.reach import parse_endpoint_health
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.members import parse_member_view
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.members import read_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import MemberSample
from helpers.local_etcd import FirstMember, IsolatedEtcd
from helpers.waiting import wait_until

VERSIONS = ["etcd35", "etcd"]
PASSWORD = "s3cret"  # noqa: S105 - of an etcd that only this test has
DATABASE = Database("etcd", "one", "etcd")


@pytest.fixture(params=VERSIONS)
def etcd(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[IsolatedEtcd]:
    """Yield a running etcd of each version with three members, and with authentication still disabled."""
    started = IsolatedEtcd(tmp_path, 3, request.param)
    with started.running():
        yield started


def test_members_need_no_user(etcd: IsolatedEtcd) -> None:
    client: Any = FirstMember(etcd)

    def read_sample() -> MemberSample:
        (sample,) = read_members(client, DATABASE, "etcd", read_member, 3)
        sample.pop("size", None)  # grows with each user
        return sample

    def read_view() -> Any:
        return parse_member_view(etcd.execute(make_member_command("0", {}), 10))

    wait_until(lambda: read_sample()["linearizable"], "the first member has joined")
    target = {"host": "127.0.0.1", "port": 2379, "scheme": "http"}

    def is_reached() -> bool:
        output = etcd.execute(["etcdctl", "--command-timeout=2s", "endpoint", "health", "-w", "json"], 10)
        return parse_endpoint_health(output.replace("127.0.0.1:2379", "http://127.0.0.1:2379", 1), [target]) != {
            "127.0.0.1:2379": None
        }

    sample, view = read_sample(), read_view()
    assert is_reached()
    assert not sample["error"]
    assert view["reads"] and view["by_quorum"]
    assert sorted(view["voters"]) == ["0", "1", "2"]
    assert view["peers"] == view["active"] == {"1": True, "2": True}
    assert view["cluster_id"] == sample["cluster_id"] != ""
    assert sample["member_id"] == str(int(view["listed"]["0"]["id"], 16))

    etcd.enable_authentication(PASSWORD)
    assert "user name is empty" in etcd.etcdctl(2379, "get", "x").stderr
    assert (read_sample(), read_view()) == (sample, view)
    assert is_reached()

    etcd.processes["1"].kill()
    etcd.processes["2"].kill()
    wait_until(lambda: not read_sample()["linearizable"], "the quorum is lost")
    assert not is_reached()
    # Without a quorum, etcd still refuses requests that have no user.
    assert "user name is empty" in etcd.etcdctl(2379, "get", "x", "--consistency=s").stderr
    view = read_view()
    assert (view["reads"], view["by_quorum"], view["peers"]) == (False, False, {"1": False, "2": False})
    assert sorted(view["voters"]) == ["0", "1", "2"]
    assert {member["name"] for member in read_member_list(client, DATABASE.namespace, "0", 3)} == {"0", "1", "2"}
