"""Test mesh_info in a real mesh with broken parts, and compare it with what Cilium's agents report."""

import base64
import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import certificates
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshCertificatesSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import mesh_certificates
from helpers.etcd_repairs import run, succeed
from helpers.failover import get_object
from helpers.mesh import (
    KUBE_SYSTEM,
    MESH_API,
    await_healthy_mesh,
    await_mesh_info,
    await_reason,
    find_broken_links,
    get_link,
    get_mesh_info,
    make_mesh_contexts,
)
from helpers.playbooks import kubectl
from helpers.specs import to_spec
from helpers.waiting import wait_until
from lab.settings import Lab

FIRST, SECOND, THIRD = "k8s-1", "k8s-2", "k8s-3"
LOST = "lost"  # the name of a Node without a kubelet


def test_matrix_of_a_healthy_mesh(lab: Lab) -> None:
    result = await_healthy_mesh(lab)
    assert find_broken_links(result) == set()
    assert result["table"][0].split() == ["MESH", "control", FIRST, SECOND, THIRD]
    assert [line.split()[1:].count("ok") for line in result["table"][1:]] == [3, 3, 3, 3]
    for cluster in result["clusters"].values():
        assert all(days > 1000 for days in cluster["certificates"].values())
    assert len({cluster["authority"] for cluster in result["clusters"].values()}) == 1


def read_overview(lab: Lab, folder: Path) -> dict[str, Any]:
    """Run the playbook ``status``, which must succeed, and return the report that it writes as JSON to ``folder``."""
    succeed(lab, "status", report_json=str(folder / "status.json"))
    return dict(json.loads((folder / "status.json").read_text()))


def test_wrong_cluster_id(lab: Lab) -> None:
    expected = {("control", THIRD), (FIRST, THIRD), (SECOND, THIRD)}
    contexts = make_mesh_contexts(lab, k8s_3=9)
    result = await_mesh_info(lab, lambda result: find_broken_links(result) == expected, contexts=contexts)
    link = get_link(result, FIRST, THIRD)
    assert "agents: the peer's ID is 4 instead of 9" in link["problems"]
    assert link["agents_ready"]


def is_ready_but_unprobed(lab: Lab, source: str, target: str) -> bool:
    """Return whether the agents in ``source`` report ``target`` as ready although they have not probed its node."""
    link = get_link(get_mesh_info(lab), source, target)
    return bool(link["agents_ready"] and any("was not probed yet" in text for text in link["unprobed"]))


def set_node_selector(lab: Lab, context: str, value: str | None) -> None:
    """Stop Cilium's agents in this cluster with a node selector that no node matches, or remove that selector.

    ``value`` is the value of the label in the selector. None removes the selector, so that the agents run again.
    """
    selector = {"nodeSelector": {"lab.invalid/nowhere": value}}
    patch = json.dumps({"spec": {"template": {"spec": selector}}})
    kubectl(lab, context, "patch", "daemonset", "-n", KUBE_SYSTEM, "cilium", "--type=merge", "-p", patch)


def scale_mesh_api(lab: Lab, context: str, replicas: int) -> None:
    """Set the number of replicas of Cilium's mesh API server in this cluster."""
    kubectl(lab, context, "scale", "deployment", "-n", KUBE_SYSTEM, MESH_API, f"--replicas={replicas}")


@contextmanager
def add_lost_node(lab: Lab, context: str) -> Iterator[None]:
    """Add a Node without a kubelet to this cluster during the block.

    Cilium's agent is scheduled there before the block begins, and never starts.
    """
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": LOST, "labels": {"kubernetes.io/os": "linux"}}}
    kubectl(lab, context, "create", "-f", "-", stdin=json.dumps(node))
    try:
        room = {"cpu": "2", "memory": "4Gi", "pods": "110"}
        status = {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}], "allocatable": room}}
        kubectl(lab, context, "patch", "node", LOST, "--subresource=status", "--type=merge", "-p", json.dumps(status))
        agents = ("pods", "-n", KUBE_SYSTEM, "-l", "k8s-app=cilium", f"--field-selector=spec.nodeName={LOST}")
        wait_until(lambda: bool(kubectl(lab, context, "get", *agents, "-o", "name")))
        yield
    finally:
        kubectl(lab, context, "delete", "node", LOST)


@contextmanager
def replace_ca(lab: Lab, context: str) -> Iterator[None]:
    """Give the mesh in one cluster certificates of another CA during the block, as if it was installed separately.

    The mesh API server is restarted for this. At the end, the old certificates are restored, and the agents restart
    too.
    """
    ca = certificates.create_ca("Another CA")
    options = {"cluster": context, "namespace": KUBE_SYSTEM, "server_names": []}
    specs = mesh_certificates.make_certificate_specs(to_spec(MeshCertificatesSpec, options))
    secrets = {spec.secret: certificates.sign_certificate(ca, spec, 30) for spec in specs} | {"cilium-ca": ca}
    before = {name: get_object(lab, "secrets", name, KUBE_SYSTEM, context)["data"] for name in secrets}
    try:
        for name, files in secrets.items():
            patch_secret(lab, context, name, {key: base64.b64encode(value).decode() for key, value in files.items()})
        kubectl(lab, context, "rollout", "restart", "deployment", "-n", KUBE_SYSTEM, MESH_API)
        yield
    finally:
        for name, data in before.items():
            patch_secret(lab, context, name, data)
        # An agent that waits for its first connection may not read the restored certificates.
        for workload in (f"deployment/{MESH_API}", "daemonset/cilium"):
            kubectl(lab, context, "rollout", "restart", "-n", KUBE_SYSTEM, workload)


def patch_secret(lab: Lab, context: str, secret: str, data: dict[str, str]) -> None:
    """Replace all data of a Secret in ``kube-system`` by these values, which are in base64.

    A merge would leave the key of the other CA in a data plane, which must have no key of a CA.
    """
    patch = json.dumps([{"op": "replace", "path": "/data", "value": data}])
    kubectl(lab, context, "patch", "secret", "-n", KUBE_SYSTEM, secret, "--type=json", "-p", patch)


def test_status_fails_in_the_last_quarter_of_a_certificate(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    stored = get_object(lab, "secrets", "cilium-ca", KUBE_SYSTEM)["data"]
    ca = {key: base64.b64decode(value) for key, value in stored.items()}
    spec, *_others = mesh_certificates.make_certificate_specs(
        to_spec(MeshCertificatesSpec, {"cluster": FIRST, "namespace": KUBE_SYSTEM, "server_names": []})
    )
    with monkeypatch.context() as patch:
        patch.setattr(certificates, "_CLOCK_TOLERANCE", timedelta(days=830))
        files = certificates.sign_certificate(ca, spec, 265)
    patch_secret(lab, FIRST, spec.secret, {key: base64.b64encode(value).decode() for key, value in files.items()})
    failed = run(lab, "playbooks/status.yml")
    assert failed.code and f"the mesh in {FIRST} has less than a quarter of its life" in failed.joined_output, failed
    succeed(lab, "site")
    await_healthy_mesh(lab)
    assert "a certificate" not in succeed(lab, "status")


def test_lost_node(lab: Lab, tmp_path: Path) -> None:
    with add_lost_node(lab, FIRST):
        result = get_mesh_info(lab)
        assert result["healthy"], result["table"]
        assert result["table"][-1] == f"{FIRST}: node {LOST} does not respond, and was not checked"
        overview = read_overview(lab, tmp_path)
        assert (overview["verdict"], overview["warnings"][-1]["text"]) == ("warning", result["table"][-1])
    assert get_mesh_info(lab)["clusters"][FIRST]["lost_nodes"] == []


@pytest.mark.unhealed
class TestBrokenClusters:
    """Test mesh_info while three clusters are broken, each in another way.

    The clusters are broken at the same time, because Cilium needs minutes to recover.
    """

    @pytest.fixture(scope="class", autouse=True)
    @classmethod
    def break_clusters(cls, lab: Lab) -> Iterator[None]:
        """Stop the mesh API server of k8s-1 and the agents of k8s-2, and give k8s-3 another CA, for these tests."""
        with ExitStack() as undo:
            undo.callback(scale_mesh_api, lab, FIRST, 1)
            scale_mesh_api(lab, FIRST, 0)
            undo.callback(set_node_selector, lab, SECOND, None)
            set_node_selector(lab, SECOND, "true")
            undo.enter_context(replace_ca(lab, THIRD))
            yield

    def test_missing_kvstoremesh(self, lab: Lab) -> None:
        link = await_reason(lab, FIRST, "control", "no kvstoremesh is running")
        assert "broken" in get_mesh_info(lab)["table"][2]
        assert link["connected"] is False

    def test_page_names_the_links(self, lab: Lab, tmp_path: Path) -> None:
        page = tmp_path / "status.html"
        run(lab, "playbooks/status.yml", report_html=str(page))
        assert "mesh: it is broken for " in page.read_text()

    def test_different_ca(self, lab: Lab) -> None:
        await_reason(lab, THIRD, "control", "its CA differs from that of control")
        link = await_reason(lab, THIRD, "control", "control and this cluster reject each other's certificates")
        assert not link["connected"]

    def test_missing_agent(self, lab: Lab) -> None:
        assert not await_reason(lab, SECOND, "control", "no agent is running")["agents_ready"]

    def test_agent_without_probes(self, lab: Lab) -> None:
        """Check that mesh_info shows that a new agent reports ready before it has probed any node."""
        set_node_selector(lab, SECOND, None)
        wait_until(lambda: is_ready_but_unprobed(lab, SECOND, "control"))
