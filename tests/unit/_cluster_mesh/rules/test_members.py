"""Test the findings that compare the mesh configuration with the networks and nodes of the clusters."""

from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.config import (
    LOAD_BALANCER,
    MeshConfig,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.members import (
    check_networks,
    check_nodes,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity

A = MeshConfig("k8s-1", 1, pod_cidrs=("10.1.0.0/16",))
B = MeshConfig("k8s-2", 2, pod_cidrs=("10.2.0.0/16",))
C = MeshConfig("k8s-3", 3, pod_cidrs=("10.3.0.0/16",))
NON_MEMBER = MeshConfig("k8s-4", 0)
CLUSTERS: dict[str, dict[str, Any]] = {
    "k8s-1": {"nodes": 1, "node_addresses": ["192.0.2.1"], "service_networks": ["10.91.0.0/16"], "pools": []},
    "k8s-2": {"nodes": 1, "node_addresses": ["192.0.2.2"], "service_networks": ["10.91.0.0/16"], "pools": []},
    "k8s-4": {"nodes": 1, "node_addresses": ["192.0.2.4"], "service_networks": ["10.94.0.0/16"], "pools": []},
}


def change_cluster(context: str, **changed: Any) -> dict[str, dict[str, Any]]:
    """Return the facts of all clusters, with these facts changed for one context."""
    return {**CLUSTERS, context: {**CLUSTERS[context], **changed}}


def test_networks_without_conflicts() -> None:
    assert check_networks([A, B, NON_MEMBER], CLUSTERS) == []


@pytest.mark.parametrize("owner", ["k8s-1", "k8s-2", "k8s-4"])
def test_nodes_and_load_balancers_in_the_pod_network(owner: str) -> None:
    for changed in ({"node_addresses": ["10.1.0.9"]}, {"pools": ["10.1.0.8-10.1.0.15"]}, {"pools": ["10.0.0.0/8"]}):
        findings = check_networks([A, B, NON_MEMBER], change_cluster(owner, **changed))
        expected = ["k8s-1", "k8s-2"] if changed == {"pools": ["10.0.0.0/8"]} else ["k8s-1"]
        assert [(finding.id, finding.subject) for finding in findings] == [
            ("mesh.pod_network", name) for name in expected
        ]
        assert owner in findings[0].message


def test_only_its_own_service_network_matters() -> None:
    """Check that a Pod network only conflicts with the Service network of its own cluster.

    Service networks of other clusters may overlap, because no packets are sent there.
    """
    findings = check_networks([A, B], change_cluster("k8s-1", service_networks=["10.1.0.0/20"]))
    assert [finding.subject for finding in findings] == ["k8s-1"]
    assert check_networks([A, B], change_cluster("k8s-2", service_networks=["10.1.0.0/20"])) == []
    assert check_networks([A, B], change_cluster("k8s-1", service_networks=["10.2.0.0/20"])) == []
    assert check_networks([A, B], change_cluster("k8s-1", service_networks=["fd00::/108"])) == []


@pytest.mark.parametrize(
    ("nodes", "networks", "mask_size", "fits"),
    [
        (256, ("10.1.0.0/16",), 24, True),
        (257, ("10.1.0.0/16",), 24, False),
        (512, ("10.1.0.0/16", "10.9.0.0/16"), 24, True),
        (4, ("10.1.0.0/16",), 18, True),
        (5, ("10.1.0.0/16",), 18, False),
    ],
)
def test_capacity_for_nodes(nodes: int, networks: tuple[str, ...], mask_size: int, fits: bool) -> None:
    config = replace(A, pod_cidrs=networks, mask_size=mask_size)
    findings = check_nodes([config], change_cluster("k8s-1", nodes=nodes))
    assert [finding.id for finding in findings] == ([] if fits else ["mesh.capacity"])


def test_no_nodes_and_a_single_endpoint() -> None:
    assert [finding.id for finding in check_nodes([A], change_cluster("k8s-1", nodes=0))] == ["mesh.nodes"]
    single = replace(A, endpoints=("192.0.2.1",))
    assert [(finding.id, finding.severity) for finding in check_nodes([single], change_cluster("k8s-1", nodes=2))] == [
        ("mesh.endpoints", Severity.WARN)
    ]
    assert check_nodes([single], CLUSTERS) == []
    assert check_nodes([replace(single, service_type=LOAD_BALANCER)], change_cluster("k8s-1", nodes=2)) == []
    assert check_nodes([A, C], CLUSTERS) == []  # an unreachable cluster is reported by another check
