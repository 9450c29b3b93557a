"""Test changes of the settings of a real etcd, whose members run as if in Pods of several clusters."""

from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import configured
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.configured import ConfiguredEtcd
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.settings import (
    EACH_WRITE,
    HEARTBEAT,
    QUOTA,
    SNAPSHOTS,
    read_settings,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from helpers.local_control_plane import NAMESPACE, LocalControlPlane
from helpers.local_pods import LocalPods, run_etcd
from helpers.specs import to_spec
from helpers.waiting import TIMEOUT

SOURCE = "/api/v1/namespaces/db/configmaps/one-etcd-configuration"


@pytest.fixture
def pods(tmp_path: Path) -> Iterator[LocalPods]:
    """Provide a running etcd with three members."""
    with run_etcd(tmp_path, 3) as etcd:
        yield etcd


def make_etcd(pods: LocalPods) -> ConfiguredEtcd:
    """Return a ConfiguredEtcd for these members, with their configuration in a simulated control plane."""
    control: Any = LocalControlPlane(pods.clients)
    control.objects[SOURCE] = {"data": {"etcd.conf": pods.configuration}}
    return ConfiguredEtcd(Module(to_spec(EtcdSpec, {}), output=print), control, pods.clients, pods.database)


def get_leader(pods: LocalPods) -> str:
    """Return the name of the Pod whose member is the leader."""
    return next(pod.name for pod in pods.pods if pod.is_leader())


def test_members_restart_one_after_the_other(pods: LocalPods, monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = make_etcd(pods)
    current = read_settings(etcd.read_source())
    used, round_trip = etcd.read_members()
    assert 0 <= round_trip < 1000
    assert etcd.list_outdated(used, current) == []
    settings = {**current, QUOTA: str(3 * 2**30)}
    leader, previous = get_leader(pods), {pod.name: pod.container for pod in pods.pods}

    def fail(*_arguments: Any) -> None:
        raise ApiError("k8s-3", "patch", "ConfigMap", "no answer")

    with monkeypatch.context() as broken, pytest.raises(ApiError):
        broken.setattr(pods.pods[2], "patch", fail)
        etcd.write(settings)
    assert read_settings(etcd.read_source()) == current, "so that the next run continues"
    etcd.write(settings)
    assert etcd.list_outdated(used, settings)[-1] == leader
    restarted = etcd.restart(settings, TIMEOUT)
    assert sorted(restarted) == sorted(previous) and restarted[-1] == leader
    assert all(pod.container is not previous[pod.name] for pod in pods.pods)
    assert read_settings(etcd.read_source()) == settings
    assert etcd.restart(settings, TIMEOUT) == []


def test_killed_update_leaves_nothing_behind(pods: LocalPods, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that the temporary settings of a killed update are undone when settings are next applied.

    The etcd has no configuration of its own in the control plane, and nobody has run the update again.
    """
    control: Any = LocalControlPlane(pods.clients)
    etcd = ConfiguredEtcd(Module(to_spec(EtcdSpec, {}), output=print), control, pods.clients, pods.database)
    before = read_settings(pods.configuration)
    temporary = {**before, SNAPSHOTS: EACH_WRITE}
    etcd.write(temporary, copies_only=True)
    etcd.restart(temporary, TIMEOUT)
    monkeypatch.setattr(configured, "find_etcd", lambda *_: (etcd, ""))
    options = {"operator_namespace": NAMESPACE, "operator_release": "kubeblocks", "accept": [], "run_id": "a run"}
    module = Module(
        to_spec(EtcdSpec, {**options, "namespace": "db", "name": "one", "wait_timeout": TIMEOUT}), output=print
    )
    monkeypatch.setattr(Module, "client", lambda _module: SimpleNamespace(series=etcd.database.series))
    ended = configured.apply_settings(module)
    assert (ended["changed"], len(ended["restarted"])) == (True, 3)
    assert [read_settings(pod.template.read_text()) for pod in pods.pods] == 3 * [before]
    assert {str(used) for used in etcd.read_members()[0].values()} == {str(before)}
    assert not configured.apply_settings(module)["changed"]


def test_no_member_restarts_while_another_is_away(pods: LocalPods) -> None:
    etcd = make_etcd(pods)
    settings = {**read_settings(etcd.read_source()), HEARTBEAT: "600"}
    etcd.write(settings)
    pods.set_connected(pods.pods[2], is_connected=False)
    previous = {pod.name: pod.container for pod in pods.pods}
    with pytest.raises(ModuleError, match="The members after it were not restarted"):
        etcd.restart(settings, 5.0)
    assert {pod.name: pod.container for pod in pods.pods} == previous


def test_new_quota_is_refused_if_a_volume_cannot_be_measured(pods: LocalPods, monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = make_etcd(pods)
    assert len(etcd.read_sizes()) == 3

    def fail(*_arguments: Any, **_options: Any) -> None:
        raise ApiError("k8s-3", "exec in", "Pod", "no answer")

    monkeypatch.setattr(pods.pods[2], "execute", fail)
    with pytest.raises(ModuleError, match=f"(?s)cannot check whether the new quota fits.*{pods.pods[2].name}"):
        etcd.read_sizes()
