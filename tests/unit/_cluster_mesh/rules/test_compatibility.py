"""Test the findings about clusters that already have a network plugin, a Cilium or a CA."""

from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.compatibility import (
    check_cas,
    check_existing_clusters,
    find_fixed_differences,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.config import (
    LOAD_BALANCER,
    MeshConfig,
)

CONFIG = MeshConfig("k8s-1", 1, version="1.19.6", pod_cidrs=("10.1.0.0/16",))
CILIUM_CONFIG = {
    "cluster-name": "k8s-1",
    "cluster-id": "1",
    "max-connected-clusters": "255",
    "ipam": "cluster-pool",
    "cluster-pool-ipv4-cidr": "10.1.0.0/16",
    "cluster-pool-ipv4-mask-size": "24",
    "routing-mode": "tunnel",
    "tunnel-protocol": "vxlan",
}
CILIUM = {"config": CILIUM_CONFIG, "version": "1.19.6", "values": {}}
EMPTY_CLUSTER: dict[str, Any] = {
    "cni": [],
    "cilium": None,
    "node_ports": {},
    "kernels": ["6.1.0-18-amd64"],
    "architectures": ["amd64"],
}
YEAR = 365 * 86400.0


def find(config: MeshConfig = CONFIG, **changed: Any) -> list[str]:
    """Return the ids of the findings about a cluster that is empty except for the ``changed`` facts."""
    return [finding.id for finding in check_existing_clusters([config], {"k8s-1": {**EMPTY_CLUSTER, **changed}})]


def test_no_cilium_and_matching_cilium() -> None:
    assert find() == []
    assert find(cilium=CILIUM) == []
    assert check_existing_clusters([CONFIG], {}) == []  # an unreachable cluster is reported by another check
    assert check_existing_clusters([MeshConfig("k8s-1", 0)], {"k8s-1": {**EMPTY_CLUSTER, "cni": ["Calico"]}}) == []


def test_another_network_plugin() -> None:
    assert find(cni=["Calico"]) == ["mesh.other_network"]


@pytest.mark.parametrize("key", CILIUM_CONFIG)
def test_settings_that_must_not_change(key: str) -> None:
    other = {"cluster-pool-ipv4-cidr": "10.9.0.0/16"}.get(key, "other")
    changed = {**CILIUM_CONFIG, key: other}
    assert [entry[:2] for entry in find_fixed_differences(CONFIG, changed)] == [(key, other)]
    assert find(cilium={**CILIUM, "config": changed}) == ["mesh.settings_differ"]


def test_cilium_without_a_mesh_has_default_name_and_id() -> None:
    without_mesh = {key: value for key, value in CILIUM_CONFIG.items() if key not in ("cluster-name", "cluster-id")}
    assert [entry[0] for entry in find_fixed_differences(CONFIG, without_mesh)] == ["cluster-name", "cluster-id"]


def test_pod_networks_can_only_be_appended() -> None:
    more = replace(CONFIG, pod_cidrs=("10.1.0.0/16", "10.9.0.0/16"))
    assert find_fixed_differences(more, CILIUM_CONFIG) == []
    assert find_fixed_differences(more, {**CILIUM_CONFIG, "cluster-pool-ipv4-cidr": "10.1.0.0/16 10.9.0.0/16"}) == []
    both = {**CILIUM_CONFIG, "cluster-pool-ipv4-cidr": "10.1.0.0/16,10.9.0.0/16"}
    assert find_fixed_differences(CONFIG, both) == [
        ("cluster-pool-ipv4-cidr", "10.1.0.0/16 10.9.0.0/16", "10.1.0.0/16")
    ]
    swapped = replace(CONFIG, pod_cidrs=("10.9.0.0/16", "10.1.0.0/16"))
    assert len(find_fixed_differences(swapped, CILIUM_CONFIG)) == 1


def test_tunnel_protocol_is_ignored_without_tunnels() -> None:
    native = replace(CONFIG, routing_mode="native", native_cidr="10.0.0.0/8")
    assert (
        find_fixed_differences(native, {**CILIUM_CONFIG, "routing-mode": "native", "tunnel-protocol": "geneve"}) == []
    )


def test_cilium_without_a_helm_release() -> None:
    assert find(cilium={**CILIUM, "version": ""}) == ["mesh.no_helm_release"]


def test_cilium_with_other_helm_values() -> None:
    own = {"certgen": {"generateCA": False}, "kubeProxyReplacement": False}
    assert find(cilium={**CILIUM, "values": own}) == []
    other = {"kubeProxyReplacement": True, "encryption": {"enabled": True}}
    assert find(cilium={**CILIUM, "values": other}) == ["mesh.other_values"]


@pytest.mark.parametrize(
    ("installed", "configured", "is_problem"),
    [
        ("1.19.6", "1.19.6", False),
        ("1.19.2", "1.19.6", False),
        ("1.18.12", "1.19.6", False),
        ("1.17.18", "1.19.6", True),
        ("1.19.6", "1.19.2", True),
        ("1.20.0", "1.19.6", True),
        ("1.18.4", "1.18.12", False),
    ],
)
def test_version_steps(installed: str, configured: str, is_problem: bool) -> None:
    findings = find(replace(CONFIG, version=configured), cilium={**CILIUM, "version": installed})
    assert findings == (["mesh.version_step"] if is_problem else [])


@pytest.mark.parametrize(
    ("kernel", "is_problem"),
    [
        ("5.10.0", False),
        ("5.9.16", True),
        ("4.18.0-553.el8_10.x86_64", False),
        ("4.18.0-generic", True),
        ("6.1", False),
    ],
)
def test_kernels(kernel: str, is_problem: bool) -> None:
    assert find(kernels=[kernel]) == (["mesh.kernel"] if is_problem else [])


def test_architectures() -> None:
    assert find(architectures=["amd64", "arm64"]) == []
    assert find(architectures=["amd64", "s390x"]) == ["mesh.architecture"]


def test_node_port_in_use() -> None:
    assert find(node_ports={32379: "default/web"}) == ["mesh.node_port"]
    assert find(node_ports={32379: "kube-system/clustermesh-apiserver"}) == []
    assert find(node_ports={32380: "default/web"}) == []
    load_balancer = replace(CONFIG, service_type=LOAD_BALANCER, endpoints=("192.0.2.9",))
    assert find(load_balancer, node_ports={32379: "default/web"}) == []


# The CA


def make_ca(fingerprint: str = "aa", left: float = 9 * YEAR, problem: str = "") -> dict[str, Any]:
    """Return the facts of a cluster's CA, which is valid for ``left`` more seconds."""
    return {"fingerprint": fingerprint, "left": left, "problem": problem}


@pytest.mark.parametrize(
    ("cas", "leaf_days", "expected"),
    [
        ({"k8s-1": None, "k8s-2": None}, None, []),
        ({"k8s-1": make_ca(), "k8s-2": None}, None, []),
        ({"k8s-1": make_ca(), "k8s-2": make_ca()}, None, []),
        ({"k8s-1": make_ca(), "k8s-2": make_ca("bb")}, None, [("mesh.ca_differs", "k8s-2")]),
        ({"k8s-1": None, "k8s-2": make_ca("bb", problem="it contains no certificate")}, None, [("mesh.ca", "k8s-2")]),
        ({"k8s-1": make_ca(problem="x"), "k8s-2": make_ca("bb")}, None, [("mesh.ca", "k8s-1")]),
        ({"k8s-1": make_ca(left=2 * YEAR)}, None, [("mesh.ca_expires", "k8s-1")]),
        ({"k8s-1": make_ca(left=2 * YEAR)}, 365, []),
        ({"k8s-1": make_ca(left=0.5 * YEAR)}, 365, [("mesh.ca_expires", "k8s-1")]),
    ],
)
def test_cas(cas: dict[str, Any], leaf_days: int | None, expected: list[tuple[str, str]]) -> None:
    assert [(finding.id, finding.subject) for finding in check_cas([CONFIG], cas, leaf_days)] == expected
