"""Test the plan and the findings of the module mesh_plan_info on real API servers."""

import json
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import certificates as signing
from helpers.mesh_nodes import CA, NAMESPACE, create_mesh_nodes, make_mesh_contexts, make_node, store_ca
from helpers.objects import create_node, create_objects
from helpers.playbooks import AuditLog, call_module, kubectl, run_in_both_ways
from lab.build.packages import tools
from lab.inventory import CHARTS
from lab.settings import Lab

PLANES = ("control", "k8s-1", "k8s-2")
LONG = {"request_timeout": 30.0, "deadline": 120.0}


@pytest.fixture(scope="module")
def lab_with_nodes(api_lab: Lab) -> Iterator[Lab]:
    """Provide the lab of API servers with one Node and a namespace for the mesh in each cluster."""
    with create_mesh_nodes(api_lab):
        yield api_lab


def plan(lab: Lab, contexts: list[dict[str, Any]], **options: Any) -> dict[str, Any]:
    """Run mesh_plan_info for these contexts, and return its result, also if it fails."""
    defaults = {"contexts": contexts, **LONG}
    return call_module("mesh_plan_info", defaults | options)


def test_plan_of_all_clusters(lab_with_nodes: Lab) -> None:
    audit = AuditLog(lab_with_nodes)
    options = {"contexts": make_mesh_contexts(lab_with_nodes), **LONG}
    results = run_in_both_ways(lab_with_nodes, "mesh_plan_info", options)
    assert results[0]["plan"] == results[1]["plan"]
    assert audit.writes() == {node.name: [] for node in lab_with_nodes.nodes}
    assert list(results[0]["plan"]) == list(PLANES)
    for name in PLANES:
        values = results[0]["plan"][name]["helm_values"]
        peers = values["clustermesh"]["config"]["clusters"]
        assert [entry["name"] for entry in peers] == [other for other in PLANES if other != name]
        assert [entry["ips"] for entry in peers] == [
            [lab_with_nodes.node(other).address] for other in PLANES if other != name
        ]
        assert (values["cluster"]["name"], values["operator"]["replicas"]) == (name, 1)


def test_returned_cluster_with_old_data_is_no_peer(lab_with_nodes: Lab) -> None:
    """Check that a marked cluster is no peer in the mesh while a member there could serve old data.

    The database of that member was restored elsewhere. The cluster becomes a peer when failback has set the old data
    aside.
    """
    uid = kubectl(lab_with_nodes, "k8s-2", "get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}")
    marks = {"k8s-2": {"state": "marked", "verdict": "DEAD", "identity": {"uid": uid}}}

    def list_peers(**restore: Any) -> list[str]:
        restores = {"db/one": {"given_up": {"one-etcd-1": "k8s-2"}, **restore}}
        records = [
            {
                "apiVersion": "v1",
                "kind": "ConfigMap",
                "metadata": {"name": f"kubeblocks-multicluster-{key}", "namespace": NAMESPACE},
                "data": {key: json.dumps(value)},
            }
            for key, value in {"marks": marks, "restores": restores}.items()
        ]
        with create_objects(lab_with_nodes, "control", *records):
            planned = plan(lab_with_nodes, make_mesh_contexts(lab_with_nodes), operator_namespace=NAMESPACE)["plan"]
        return [entry["name"] for entry in planned["k8s-1"]["helm_values"]["clustermesh"]["config"]["clusters"]]

    assert list_peers(finished=True) == ["control", "k8s-2"], "nobody can respond with old data"
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "db"}}
    containers = [{"name": "etcd", "image": "lab.invalid/nothing:1"}]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "db", "name": "one-etcd-1"}}
    with create_objects(lab_with_nodes, "k8s-2", namespace, pod | {"spec": {"containers": containers}}):
        assert list_peers(finished=True) == ["control"]
    assert list_peers(finished=False) == ["control", "k8s-2"], "its data may be the only one"
    assert list_peers(finished=True, emptied=["one-etcd-1"]) == ["control", "k8s-2"]


# Name → changed options of the mesh, and a part of the message.
REFUSED: dict[str, tuple[dict[str, dict[str, Any]], str]] = {
    "overlapping networks": (
        {"k8s_2": {"pod_cidrs": ["10.202.0.0/16"]}},
        r"k8s-2: Pods of k8s-1 (10.202.0.0/16) and k8s-2 (10.202.0.0/16) overlap.",
    ),
    "network that contains a node": (
        {"k8s_1": {"pod_cidrs": ["172.16.0.0/12"]}},
        "k8s-1: its Pod network 172.16.0.0/12 contains the node 172.31.",
    ),
    "duplicate ID": ({"k8s_2": {"id": 2}}, "k8s-2: k8s-1 and k8s-2 both have the ID 2."),
    "name with 33 characters": ({"k8s_1": {"name": "a" * 33}}, "k8s-1: its name in the mesh is 'aaa"),
    "different protocols": (
        {"k8s_2": {"tunnel_protocol": "geneve"}},
        "k8s-2: it would use tunnel geneve, but control uses tunnel vxlan.",
    ),
}


@pytest.mark.parametrize("case", REFUSED)
def test_refusal_before_anything_is_written(lab_with_nodes: Lab, case: str) -> None:
    changed, message = REFUSED[case]
    audit = AuditLog(lab_with_nodes)
    result = plan(lab_with_nodes, make_mesh_contexts(lab_with_nodes, **changed))
    assert result["failed"]
    assert message in result["msg"]
    assert "nothing was written" in result["msg"]
    assert "plan" not in result
    assert audit.writes() == {node.name: [] for node in lab_with_nodes.nodes}


def get_finding_ids(result: dict[str, Any]) -> set[str]:
    """Return the ids of the findings in a result of mesh_plan_info."""
    return {finding["id"] for finding in result["findings"]}


def test_all_findings_of_inventory(lab_with_nodes: Lab) -> None:
    contexts = make_mesh_contexts(
        lab_with_nodes,
        control={
            "name": "a" * 33,
            "max_clusters": 300,
            "node_port": 1,
            "kube_proxy_replacement": True,
            "pod_cidrs": ["172.16.0.0/12"],
        },
        k8s_1={"id": 999, "pod_cidrs": [], "service_type": "LoadBalancer", "version": "1.17.18"},
        k8s_2={
            "id": 999,
            "name": "a" * 33,
            "routing_mode": "native",
            "mask_size": 12,
            "version": "1.16.0",
            "pod_cidrs": ["172.16.0.0/12"],
        },
    )
    assert get_finding_ids(plan(lab_with_nodes, contexts)) == {
        "mesh.api_server",
        "mesh.capacity",
        "mesh.datapath",
        "mesh.endpoints",
        "mesh.id",
        "mesh.id_duplicate",
        "mesh.max_clusters",
        "mesh.name",
        "mesh.name_duplicate",
        "mesh.native",
        "mesh.node_port",
        "mesh.pod_cidr",
        "mesh.pod_network",
        "mesh.pod_overlap",
        "mesh.skew",
        "mesh.version",
    }


@pytest.fixture
def incompatible_lab(lab_with_nodes: Lab) -> Iterator[Lab]:
    """Provide a lab whose clusters cannot join one mesh, each for other reasons.

    The control plane has a Cilium with another name, an old kernel and an unsupported architecture. k8s-1 has another
    network plugin, and k8s-2 has no Node. The CAs of the three clusters differ.
    """
    system = ("-n", "kube-system")
    helm(
        lab_with_nodes,
        "install",
        "cilium",
        str(CHARTS / "cilium"),
        *system,
        "--set",
        "cluster.name=other,cluster.id=9",
        "--set",
        "clustermesh.config.clusters[0].name=k8s-3",
    )
    status = {"status": {"nodeInfo": {"kernelVersion": "4.19.0", "architecture": "s390x"}}}
    patch = ("patch", "node", "control", "--subresource=status", "--type=merge", "-p", json.dumps(status))
    kubectl(lab_with_nodes, "control", *patch)
    labels = {"app": "calico"}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "one", "image": "lab.invalid/one:1"}]}}
    daemon_set = {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"namespace": NAMESPACE, "name": "calico-node"},
        "spec": {"selector": {"matchLabels": labels}, "template": pod},
    }
    kubectl(lab_with_nodes, "k8s-1", "apply", "-f", "-", stdin=json.dumps(daemon_set))
    kubectl(lab_with_nodes, "k8s-2", "delete", "node", "k8s-2")
    store_ca(lab_with_nodes, "control", signing.create_ca("ends soon", days=30), "kube-system")
    store_ca(lab_with_nodes, "k8s-1", signing.create_ca("another"), "kube-system")
    store_ca(lab_with_nodes, "k8s-2", {"ca.crt": b"nothing", "ca.key": b"nothing"}, "kube-system")
    yield lab_with_nodes
    helm(lab_with_nodes, "uninstall", "cilium", *system)
    kubectl(lab_with_nodes, "k8s-1", "delete", "daemonset", "-n", NAMESPACE, "calico-node")
    for context in PLANES:
        kubectl(lab_with_nodes, context, "delete", "secret", *system, CA)
        make_node(lab_with_nodes, context)


def helm(lab: Lab, *words: str) -> None:
    """Run helm with these arguments in the control plane, and raise CalledProcessError if it fails."""
    command = [str(tools() / "helm"), "--kubeconfig", str(lab.kubeconfig), "--kube-context", "control", *words]
    subprocess.run(command, check=True, capture_output=True, timeout=300)


def test_all_findings_of_existing_clusters(incompatible_lab: Lab) -> None:
    audit = AuditLog(incompatible_lab)
    older = {"version": "1.18.12"}
    contexts = make_mesh_contexts(incompatible_lab, control=older, k8s_1=older, k8s_2=older)
    result = plan(incompatible_lab, contexts)
    assert get_finding_ids(result) == {
        "mesh.architecture",
        "mesh.ca",
        "mesh.ca_differs",
        "mesh.ca_expires",
        "mesh.dropped",
        "mesh.settings_differ",
        "mesh.kernel",
        "mesh.nodes",
        "mesh.other_network",
        "mesh.other_values",
        "mesh.version_step",
    }
    assert "control: its Cilium has cluster-name other, but control is configured." in result["msg"]
    assert "k8s-1: another network plugin is installed (Calico)." in result["msg"]
    assert audit.writes() == {node.name: [] for node in incompatible_lab.nodes}


def test_accepting_findings(lab_with_nodes: Lab) -> None:
    overlapping = make_mesh_contexts(lab_with_nodes, k8s_2={"pod_cidrs": ["10.202.0.0/16"]})
    result = plan(lab_with_nodes, overlapping, accept=["mesh.pod_overlap"])
    assert list(result["plan"]) == list(PLANES)
    result = plan(lab_with_nodes, make_mesh_contexts(lab_with_nodes, k8s_2={"id": 2}), accept=["mesh.id_duplicate"])
    assert "k8s-2: k8s-1 and k8s-2 both have the ID 2." in result["msg"]


def test_unreachable_cluster(lab_with_nodes: Lab) -> None:
    contexts = make_mesh_contexts(lab_with_nodes)
    contexts[2]["kubeconfig"] = "/nowhere/kubeconfig"
    assert get_finding_ids(plan(lab_with_nodes, contexts)) == {"mesh.unreachable"}


def test_cluster_with_unmanaged_cilium(lab_with_nodes: Lab) -> None:
    """Check that a Cilium without a Helm release is refused, except with ``cluster_mesh_manage: false``.

    With that variable, Cilium may also have other settings.
    """
    data = {"cluster-name": "other", "cluster-id": "9"}
    body = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"namespace": "kube-system", "name": "cilium-config"},
        "data": data,
    }
    kubectl(lab_with_nodes, "k8s-1", "apply", "-f", "-", stdin=json.dumps(body))
    try:
        managed = plan(lab_with_nodes, make_mesh_contexts(lab_with_nodes))
        unmanaged = plan(lab_with_nodes, make_mesh_contexts(lab_with_nodes, k8s_1={"manage": False}))
    finally:
        kubectl(lab_with_nodes, "k8s-1", "delete", "configmap", "-n", "kube-system", "cilium-config")
    assert get_finding_ids(managed) == {"mesh.no_helm_release"}
    assert not unmanaged.get("failed"), unmanaged.get("msg")


def test_network_with_an_unknown_name(lab_with_nodes: Lab) -> None:
    """Check that a ready Node counts as a sign of another network plugin, even if its name is unknown.

    Examples are the plugins of RKE2, k3s and MicroK8s. Without any network plugin, a Node is not ready.
    """
    with create_node(lab_with_nodes, "k8s-1"):
        assert "[mesh.other_network]" in plan(lab_with_nodes, make_mesh_contexts(lab_with_nodes)).get("msg", "")
