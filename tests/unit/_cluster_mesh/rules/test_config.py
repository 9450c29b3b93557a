"""Test the findings about the mesh configuration in the inventory."""

from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.config import (
    LOAD_BALANCER,
    NATIVE,
    MeshConfig,
    check_configs,
    select_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity

VERSION = "1.19.6"
A = MeshConfig("k8s-1", 1, version=VERSION, pod_cidrs=("10.1.0.0/16",))
B = MeshConfig("k8s-2", 2, version=VERSION, pod_cidrs=("10.2.0.0/16",))
C = MeshConfig("k8s-3", 3, version=VERSION, pod_cidrs=("10.3.0.0/16",))
NON_MEMBER = MeshConfig("k8s-4", 0)
NATIVE_ROUTING: dict[str, Any] = {"routing_mode": NATIVE, "native_cidr": "10.0.0.0/8"}
KUBE_PROXY_REPLACEMENT: dict[str, Any] = {"kube_proxy_replacement": True, "api_server": "192.0.2.1:6443"}


def find(*configs: MeshConfig) -> list[tuple[str, str, Severity]]:
    """Return the id, context and severity of each finding about these mesh configurations."""
    return [(finding.id, finding.subject, finding.severity) for finding in check_configs(configs)]


def test_valid_configs() -> None:
    assert find(A, B, C, NON_MEMBER) == []
    assert find(replace(A, **NATIVE_ROUTING), replace(B, **NATIVE_ROUTING)) == []
    assert find(replace(A, **KUBE_PROXY_REPLACEMENT), B) == []
    assert [config.context for config in select_members([A, NON_MEMBER, B])] == ["k8s-1", "k8s-2"]


def test_clusters_outside_the_mesh_are_not_checked() -> None:
    assert find(A, MeshConfig("UPPER", 0, name="default", pod_cidrs=("10.1.0.0/16",), version="0")) == []


# Changes to the second cluster → ids of the findings.
CHANGES: dict[str, tuple[dict[str, Any], list[str]]] = {
    "name of 33 characters": ({"name": "a" * 33}, ["mesh.name"]),
    "name of 32 characters": ({"name": "a" * 32}, []),
    "name in capitals": ({"name": "K8S"}, ["mesh.name"]),
    "name that ends with a hyphen": ({"name": "k8s-"}, ["mesh.name"]),
    "name that begins with a hyphen": ({"name": "-k8s"}, ["mesh.name"]),
    "reserved name": ({"name": "default"}, ["mesh.name"]),
    "context that is not a valid name": ({"context": "k8s_2"}, ["mesh.name"]),
    "ID 256": ({"id": 256}, ["mesh.id"]),
    "ID 255": ({"id": 255}, []),
    "negative ID": ({"id": -1}, ["mesh.id"]),
    "other max_clusters": ({"max_clusters": 300}, ["mesh.max_clusters", "mesh.max_clusters"]),
    "unsupported version": ({"version": "1.16.5"}, ["mesh.version", "mesh.skew"]),
    "version with a v": ({"version": "v1.19.6"}, ["mesh.version"]),
    "incomplete version": ({"version": "1.19"}, ["mesh.version"]),
    "no networks": ({"pod_cidrs": ()}, ["mesh.pod_cidr"]),
    "network with host bits": ({"pod_cidrs": ("10.2.0.1/16",)}, ["mesh.pod_cidr"]),
    "invalid network": ({"pod_cidrs": ("ten",)}, ["mesh.pod_cidr"]),
    "IPv6 network": ({"pod_cidrs": ("fd00::/16",)}, ["mesh.pod_cidr"]),
    "two invalid networks": ({"pod_cidrs": ("10.2.0.0/16", "ten", "eleven")}, ["mesh.pod_cidr", "mesh.pod_cidr"]),
    "node network as large as the Pod network": ({"mask_size": 16}, ["mesh.capacity"]),
    "port below the range": ({"node_port": 29999}, ["mesh.node_port"]),
    "port above the range": ({"node_port": 32768}, ["mesh.node_port"]),
    "last port": ({"node_port": 32767}, []),
    "load balancer without endpoints": ({"service_type": LOAD_BALANCER}, ["mesh.endpoints"]),
    "load balancer with endpoints": ({"service_type": LOAD_BALANCER, "endpoints": ("192.0.2.9",)}, []),
    "no kube-proxy, no address": ({"kube_proxy_replacement": True}, ["mesh.api_server"]),
    "no kube-proxy, loopback": ({"kube_proxy_replacement": True, "api_server": "127.0.0.1:6443"}, ["mesh.api_server"]),
    "no kube-proxy, localhost": ({"kube_proxy_replacement": True, "api_server": "localhost:6443"}, ["mesh.api_server"]),
    "no kube-proxy, no port": ({"kube_proxy_replacement": True, "api_server": "192.0.2.1"}, ["mesh.api_server"]),
    "same name": ({"name": "k8s-1"}, ["mesh.name_duplicate"]),
    "same ID": ({"id": 1}, ["mesh.id_duplicate"]),
    "same networks": ({"pod_cidrs": ("10.1.0.0/16",)}, ["mesh.pod_overlap"]),
    "network inside another": ({"pod_cidrs": ("10.1.128.0/20",)}, ["mesh.pod_overlap"]),
    "second network overlaps": ({"pod_cidrs": ("10.2.0.0/16", "10.0.0.0/8")}, ["mesh.pod_overlap"]),
    "other tunnel protocol": ({"tunnel_protocol": "geneve"}, ["mesh.datapath"]),
    "other tunnel port": ({"tunnel_port": 8473}, ["mesh.datapath"]),
    "native routing": (NATIVE_ROUTING, ["mesh.datapath"]),
    "native routing without its own Pods": (
        {"routing_mode": NATIVE, "native_cidr": "10.3.0.0/16"},
        ["mesh.native", "mesh.datapath"],
    ),
    "native routing without a network": ({"routing_mode": NATIVE}, ["mesh.native", "mesh.datapath"]),
    "two minor versions apart": ({"version": "1.17.18"}, ["mesh.skew"]),
}


@pytest.mark.parametrize("case", CHANGES)
def test_findings(case: str) -> None:
    changed, expected = CHANGES[case]
    findings = find(A, replace(B, **changed))
    assert [finding_id for finding_id, _context, _severity in findings] == expected
    assert {severity for _id, _context, severity in findings} <= {Severity.FAIL}


def test_one_minor_version_apart_is_a_warning() -> None:
    assert find(A, replace(B, version="1.20.0")) == [("mesh.skew", "inventory", Severity.WARN)]


@pytest.mark.parametrize(
    ("version", "replaces_kube_proxy", "is_problem"),
    [("1.18.12", True, True), ("1.18.12", False, False), ("1.19.6", True, False), ("1.17.18", True, True)],
)
def test_shared_node_port(version: str, replaces_kube_proxy: bool, is_problem: bool) -> None:
    """Check that two clusters before Cilium 1.19 may not share a node port if one of them replaces kube-proxy."""
    changed = {"version": version, **(KUBE_PROXY_REPLACEMENT if replaces_kube_proxy else {})}
    expected = [("mesh.node_port", "k8s-2", Severity.FAIL)] if is_problem else []
    assert find(replace(A, version=version), replace(B, **changed)) == expected
    assert find(replace(A, version=version, node_port=32380), replace(B, **changed)) == []


def test_all_findings_are_reported() -> None:
    findings = find(replace(A, name="default"), replace(B, id=1, pod_cidrs=("10.1.0.0/16",)), replace(C, node_port=1))
    assert [(finding_id, context) for finding_id, context, _severity in findings] == [
        ("mesh.name", "k8s-1"),
        ("mesh.node_port", "k8s-3"),
        ("mesh.id_duplicate", "k8s-2"),
        ("mesh.pod_overlap", "k8s-2"),
    ]


MESSAGES = {
    "name of 33 characters": (
        f"k8s-2: its name in the mesh is '{'a' * 33}' (33 characters). Cilium accepts 1 to 32 lower-case letters, "
        "digits and '-', which must not be first or last, and not the name 'default'. Set cluster_mesh_name of this "
        "host to a valid name. [mesh.name]"
    ),
    "ID 256": (
        "k8s-2: its ID in the mesh is 256. It is part of every Pod's identity, and Cilium's agents do not start with "
        "an invalid ID. Set cluster_mesh_id to a number from 1 to 255. [mesh.id]"
    ),
    "same ID": (
        "k8s-2: k8s-1 and k8s-2 both have the ID 1. Their Pods would have the same identities, and both clusters would "
        "reject each other. Change cluster_mesh_id of one. [mesh.id_duplicate]"
    ),
    "same networks": (
        "k8s-2: Pods of k8s-1 (10.1.0.0/16) and k8s-2 (10.1.0.0/16) overlap. Packets for one would reach the other. "
        "Set cluster_mesh_pod_cidrs to different networks in each cluster. [mesh.pod_overlap]"
    ),
    "other tunnel protocol": (
        "k8s-2: it would use tunnel geneve, but k8s-1 uses tunnel vxlan. Nodes could not read each other's packets. "
        "Set cluster_mesh_routing_mode, cluster_mesh_tunnel_protocol and cluster_mesh_tunnel_port once for all hosts. "
        "[mesh.datapath]"
    ),
}


@pytest.mark.parametrize("case", MESSAGES)
def test_messages(case: str) -> None:
    assert [str(finding) for finding in check_configs([A, replace(B, **CHANGES[case][0])])] == [MESSAGES[case]]
