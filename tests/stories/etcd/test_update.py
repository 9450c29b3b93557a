"""Test updates of real etcds to another version, with members that run as if in Pods of several clusters."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.observe import Observer
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.repair import Repair, await_quorum
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.update import EtcdUpdate
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.local_control_plane import LocalControlPlane
from helpers.local_pods import LocalPods, run_etcd
from helpers.waiting import TIMEOUT, wait_until

OLD, NEW = "etcd35", "etcd"
WORKLOAD = "/apis/workloads.kubeblocks.io/v1/namespaces/db/instancesets/one-etcd"


@pytest.fixture
def pods(tmp_path: Path) -> Iterator[LocalPods]:
    """Provide a running etcd 3.5 with three members."""
    with run_etcd(tmp_path, 3, OLD) as etcd:
        yield etcd


def make_update(pods: LocalPods, module: str) -> EtcdUpdate:
    """Let new Pods start with another version of etcd from now on, and return the EtcdUpdate for that change.

    ``module`` is the lab's name for that version: ``OLD`` or ``NEW``.
    """
    control: Any = LocalControlPlane(pods.clients)
    control.objects[WORKLOAD] = {"spec": {"template": {"spec": {"containers": [{"name": "etcd", "image": module}]}}}}
    for pod in pods.pods:
        pod.next_module = module
    return EtcdUpdate(Module(SharedSpec(), output=print), control, pods.clients, pods.database)


def replace_member(pods: LocalPods, number: int) -> None:
    """Delete the data of the member with this number, and repair the etcd so that the member joins again."""
    pod = pods.pods[number]
    restarts = pod.restarts
    pod.lose_disk()
    wait_until(lambda: pod.restarts > restarts, "it has started without data")
    module, observer = Module(SharedSpec(), output=print), Observer(pods.clients, pods.database, ())
    observation = await_quorum(module, observer)
    Repair(module, observer, observation, observation, TIMEOUT).run()


def test_members_were_replaced_before(pods: LocalPods) -> None:
    """Check that an update from 3.5 to 3.6 works after two members have been replaced.

    etcd 3.5.15 saves new voters as learners, and etcd 3.6 would not start with two learners.
    """
    for number in (1, 2):
        replace_member(pods, number)
    pods.pods[0].etcdctl("put", "before", "it")
    update = make_update(pods, NEW)
    wait_until(lambda: update.read_versions() == (3 * ["3.5.15"], 3 * ["3.5.0"]), "all have the old version")
    leader = next(pod.name for pod in pods.pods if pod.is_leader())
    update.save_member_lists(TIMEOUT)
    assert not any("snapshot-count: 1\n" in pod.template.read_text() for pod in pods.pods)
    replaced = update.replace_members(TIMEOUT)
    assert sorted(replaced) == sorted(pod.name for pod in pods.pods), leader
    update.publish_names(TIMEOUT)
    wait_until(lambda: update.read_versions() == (3 * ["3.6.5"], 3 * ["3.6.0"]), "the data has the new format")
    for pod in pods.pods:
        assert pod.etcdctl("get", "before", "--print-value-only") == "it\n"
        assert pod.etcdctl("member", "list").count(":2379, false") == 3, "all members know all addresses of clients"
    assert update.replace_members(TIMEOUT) == []


def test_new_version_does_not_start(pods: LocalPods) -> None:
    """Check that an update stops at the first member that does not start with the new version.

    The member fails because the snapshots of the member lists were not taken. The other members keep working, and the
    old version can be used again.
    """
    for number in (1, 2):
        replace_member(pods, number)
    first = pods.pods[0]
    first.etcdctl("put", "before", "it")
    with pytest.raises(ModuleError, match="No other member was restarted"):
        make_update(pods, NEW).replace_members(60)
    assert [pod.module for pod in pods.pods].count(NEW) == 1
    back = make_update(pods, OLD)
    wait_until(lambda: back.read_versions() == (2 * ["3.5.15"], 2 * ["3.5.0"]), "the others have the old version")
    assert len(back.replace_members(TIMEOUT)) == 1
    assert all(pods.can_read(pod) for pod in pods.pods)


def test_return_to_the_old_version(pods: LocalPods) -> None:
    """Check that an etcd can return to the old version while two of three members run the new one.

    The format of the data changes only when all members have the new version.
    """
    update, last = make_update(pods, NEW), pods.pods[2]
    last.module = NEW  # this member seems to be updated already, so the update skips it
    assert len(update.replace_members(TIMEOUT)) == 2
    last.module = OLD
    wait_until(lambda: sorted(update.read_versions()[0]) == ["3.5.15", "3.6.5", "3.6.5"], "two have the new version")
    assert len(make_update(pods, OLD).replace_members(TIMEOUT)) == 2
    wait_until(lambda: update.read_versions() == (3 * ["3.5.15"], 3 * ["3.5.0"]), "all have the old version")
    assert all(pods.can_read(pod) for pod in pods.pods)
