"""Test which contexts ``read_operator_state`` queries, on real API servers."""

from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover import operator_state
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.operator_state import (
    read_operator_state,
    select_reachable,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.playbooks import AuditLog, get_control_plane_uid
from helpers.specs import to_spec
from lab.settings import Lab

PARAMS = {"operator_namespace": "nowhere", "operator_release": "nothing", "secret": "none"}


@pytest.fixture(autouse=True)
def long_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Allow 60 seconds for reading the identity of a cluster, because the machine may be busy."""
    monkeypatch.setattr(operator_state, "_UID_TIMEOUT", 60.0)


def test_unreachable_context_is_not_queried(api_lab: Lab) -> None:
    audit = AuditLog(api_lab)
    clients = {name: Client(ClientConfig(name, str(api_lab.kubeconfig), 60)) for name in ("control", "k8s-1", "k8s-2")}
    state = read_operator_state(clients["control"], to_spec(SharedSpec, PARAMS), clients, ["k8s-2"])
    assert {*state.uids} == {"control", "k8s-1"} and state.uids["control"] == get_control_plane_uid(api_lab)
    assert {*state.servers} == {*clients}
    assert audit.count("k8s-1").total() == 1 and audit.count("k8s-2").total() == 0


def test_one_retry_without_response(api_lab: Lab, tmp_path: Path) -> None:
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(api_lab.kubeconfig.read_text().replace(api_lab.node("k8s-2").server, "https://127.0.0.1:1"))
    clients = {name: Client(ClientConfig(name, str(kubeconfig), 60)) for name in ("control", "k8s-1", "k8s-2")}
    assert select_reachable(clients, list(clients)) == {name: clients[name] for name in ("control", "k8s-1")}
    assert {name: client.requests for name, client in clients.items()} == {"control": 1, "k8s-1": 1, "k8s-2": 2}
