"""Test how members are exposed: load balancers, their annotations and address pools, and Services for clients."""

import itertools
from collections.abc import Callable
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.services import make_client_services
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import (
    CLOUDS,
    INTERNAL,
    INTERNET,
    SHARING_ANNOTATIONS,
    VKE_SUBNET,
    check_client_port,
    check_clouds,
    check_load_balancers,
    is_on_internet,
    make_annotations,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.networks import is_in_ranges
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import Exposure
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.networks import (
    check_load_balancer_class,
    check_metallb,
    check_other_load_balancers,
    check_pools,
)
from helpers.findings import Summary, make_finding_test, summarize

A, B = "k8s-1", "k8s-2"
SHARED, PLAIN, SUBNET = "exposure.one_load_balancer", "exposure.plain_internet", "exposure.vke_subnet"
OTHER_CLOUD, OTHER_METALLB, ARP = "exposure.other_cloud", "load_balancer.other_metallb", "load_balancer.strict_arp"
SYNTAX, OVERLAP, NETWORK, OTHER_CONTROLLER = (
    f"load_balancer.{name}" for name in ("range_syntax", "pool_overlap", "pool_network", "other_controller")
)
ACK_ID = "service.beta.kubernetes.io/alibaba-cloud-loadbalancer-id"
HETZNER = "load-balancer.hetzner.cloud"


def check_presets(*clouds: str, scope: str = INTERNAL, accepted: tuple[str, ...] = ()) -> list[Finding]:
    """Return the findings about load balancers for peers that only have the preset annotations of these clouds."""
    return check_load_balancers("peers", clouds, scope, {}, accepted)


def check_nodes_cloud(
    provider: str, *clouds: str, scope: str = INTERNAL, annotations: dict[str, str] | None = None
) -> list[Finding]:
    """Return the findings about a cluster whose nodes are at ``provider``, if the inventory names these clouds."""
    return check_clouds(A, [provider], (clouds, scope, annotations or {}), "endpoints")


def check_ranges(*ranges: str, other: tuple[str, ...] = (), **networks: list[str]) -> list[Finding]:
    """Return the findings about the address pools of two contexts.

    The first context has ``ranges``. The second context has the ranges in ``other``, and these ``networks``.
    """
    return check_pools({A: ranges, B: other}, {B: networks})


def check_controllers(
    cloud: str = "", cilium: tuple[str, ...] = (), pool: str = "10.9.0.0/24", load_balancer_class: str = ""
) -> list[Finding]:
    """Return the findings about other controllers of load balancers in a cluster that is to get this address pool.

    ``cloud`` is the provider of its nodes, and ``cilium`` names the address pools that its Cilium has.
    """
    facts = {"providers": [cloud] if cloud else [], "cilium_pools": list(cilium)}
    return check_other_load_balancers(A, [pool] if pool else [], facts, load_balancer_class)


# Name → check, expected findings.
CASES: dict[str, tuple[Callable[[], list[Finding]], Summary]] = {
    "load balancers: all clouds, internal": (lambda: check_presets("ack", "aws", "gke", "aks"), []),
    "load balancers: no clouds": (check_presets, []),
    "load balancers: shared by all members": (
        lambda: check_load_balancers("peers", ["ack"], INTERNAL, {ACK_ID: "lb-1"}),
        [(SHARED, "peers", Severity.FAIL)],
    ),
    "load balancers: shared, but only one member": (
        lambda: check_load_balancers("clients", ["ack"], INTERNAL, {ACK_ID: "lb-1"}, several=False),
        [],
    ),
    "load balancers: on the internet": (
        lambda: check_presets("gke", scope=INTERNET),
        [(PLAIN, "peers", Severity.FAIL)],
    ),
    "load balancers: accepted": (lambda: check_presets("gke", scope=INTERNET, accepted=(PLAIN,)), []),
    "load balancers: another finding accepted": (
        lambda: check_presets("gke", scope=INTERNET, accepted=(SHARED,)),
        [(PLAIN, "peers", Severity.FAIL)],
    ),
    "load balancers: vke without a subnet": (lambda: check_presets("vke"), [(SUBNET, "peers", Severity.FAIL)]),
    "load balancers: vke with a subnet": (lambda: check_load_balancers("p", ["vke"], INTERNAL, {VKE_SUBNET: "s"}), []),
    "load balancers: a subnet without vke": (
        lambda: check_load_balancers("p", ["ack"], INTERNAL, {VKE_SUBNET: "s"}),
        [],
    ),
    "clouds: named": (lambda: check_nodes_cloud("aws", "aws"), []),
    "clouds: not in a cloud": (lambda: check_nodes_cloud(""), []),
    "clouds: not named": (lambda: check_nodes_cloud("gce"), [(OTHER_CLOUD, A, Severity.FAIL)]),
    "clouds: another one is named": (
        lambda: check_nodes_cloud("azure", "aws", "gke"),
        [(OTHER_CLOUD, A, Severity.FAIL)],
    ),
    "clouds: without a preset": (lambda: check_nodes_cloud("hcloud", "aws"), [(OTHER_CLOUD, A, Severity.FAIL)]),
    "clouds: instances of Alibaba": (lambda: check_nodes_cloud("cn-hangzhou.i-x"), [(OTHER_CLOUD, A, Severity.FAIL)]),
    "clouds: instances of Alibaba, named": (lambda: check_nodes_cloud("cn-hangzhou.i-x", "ack"), []),
    "clouds: unknown": (lambda: check_nodes_cloud("vultr", "aws"), [(OTHER_CLOUD, A, Severity.FAIL)]),
    "clouds: own machines": (lambda: check_nodes_cloud("vsphere"), []),
    "clouds: on the internet": (lambda: check_nodes_cloud("gce", scope=INTERNET), []),
    "clouds: own annotation": (lambda: check_nodes_cloud("gce", annotations={"a/type": "Internal"}), []),
    "clouds: Hetzner, internal": (
        lambda: check_nodes_cloud("hcloud", annotations={f"{HETZNER}/disable-public-network": "true"}),
        [],
    ),
    "clouds: Hetzner, private targets": (
        lambda: check_nodes_cloud("hcloud", annotations={f"{HETZNER}/use-private-ip": "true"}),
        [(OTHER_CLOUD, A, Severity.FAIL)],
    ),
    "clouds: an annotation for something else": (
        lambda: check_nodes_cloud("gce", annotations={"a/internal": "false", "b": "c"}),
        [(OTHER_CLOUD, A, Severity.FAIL)],
    ),
    "MetalLB: none": (lambda: check_metallb(A, ["x"], {"metallb_namespaces": [], "strict_arp": True}), []),
    "MetalLB: installed before": (
        lambda: check_metallb(A, ["x"], {"metallb_namespaces": ["metallb-system"]}),
        [(OTHER_METALLB, A, Severity.FAIL)],
    ),
    "MetalLB: kube-proxy answers ARP": (
        lambda: check_metallb(A, ["x"], {"strict_arp": False}),
        [(ARP, A, Severity.WARN)],
    ),
    "MetalLB: not requested": (lambda: check_metallb(A, [], {"metallb_namespaces": ["x"], "strict_arp": False}), []),
    "client port: internal": (lambda: check_client_port(INTERNAL), []),
    "client port: on the internet": (
        lambda: check_client_port(INTERNET),
        [("exposure.client_port_internet", "peers", Severity.INFO)],
    ),
    "pools: separate": (lambda: check_ranges("10.9.0.0/28", other=("10.9.0.16-10.9.0.31",)), []),
    "pools: none": (check_ranges, []),
    "pools: not a range": (lambda: check_ranges("ten"), [(SYNTAX, A, Severity.FAIL)]),
    "pools: reversed": (lambda: check_ranges("10.9.0.9-10.9.0.1"), [(SYNTAX, A, Severity.FAIL)]),
    "pools: IPv4 and IPv6 in one range": (lambda: check_ranges("10.9.0.9-fd00::1"), [(SYNTAX, A, Severity.FAIL)]),
    "pools: too many parts": (lambda: check_ranges("10.9.0.1-10.9.0.2-10.9.0.3"), [(SYNTAX, A, Severity.FAIL)]),
    "pools: overlap in two contexts": (
        lambda: check_ranges("10.9.0.0/24", other=("10.9.0.255-10.9.1.9",)),
        [(OVERLAP, B, Severity.FAIL)],
    ),
    "pools: overlap in one context": (
        lambda: check_ranges("10.9.0.0/24", "10.9.0.7-10.9.0.7"),
        [(OVERLAP, A, Severity.FAIL)],
    ),
    "pools: adjacent": (lambda: check_ranges("10.9.0.0-10.9.0.7", "10.9.0.8-10.9.0.15"), []),
    "pools: in the pod network of another cluster": (
        lambda: check_ranges("10.9.0.0/24", pod_networks=["10.9.0.0/16"]),
        [(NETWORK, A, Severity.FAIL)],
    ),
    "pools: contains a service network": (
        lambda: check_ranges("10.0.0.0/8", service_networks=["10.9.0.0/16"]),
        [(NETWORK, A, Severity.FAIL)],
    ),
    "pools: contains a node": (
        lambda: check_ranges("10.9.0.0/24", node_addresses=["10.9.0.255"]),
        [(NETWORK, A, Severity.FAIL)],
    ),
    "pools: next to a node": (lambda: check_ranges("10.9.0.0/24", node_addresses=["10.9.1.0"]), []),
    "pools: next to a pod network": (lambda: check_ranges("10.9.0.0/24", pod_networks=["10.9.1.0/24"]), []),
    "pools: IPv6, networks are IPv4": (
        lambda: check_ranges("fd00::/120", pod_networks=["0.0.0.0/0"], node_addresses=["10.0.0.1"]),
        [],
    ),
    "pools: in a pod and a service network": (
        lambda: check_ranges("10.9.0.0/24", pod_networks=["10.9.0.0/16"], service_networks=["10.9.0.0/25"]),
        [(NETWORK, A, Severity.FAIL)] * 2,
    ),
    "class: set, load balancers only for clients": (
        lambda: check_load_balancer_class({A: ["x"]}, "mesh", "metallb"),
        [],
    ),
    "class: set, no pool": (lambda: check_load_balancer_class({A: []}, "load_balancer", "metallb"), []),
    "class: none": (lambda: check_load_balancer_class({A: ["x"]}, "load_balancer", ""), []),
    "class: set, load balancers for peers": (
        lambda: check_load_balancer_class({A: [], B: ["x"]}, "load_balancer", "metallb"),
        [("load_balancer.class_of_peers", "peers", Severity.FAIL)],
    ),
    "controllers: none": (check_controllers, []),
    "controllers: unknown provider": (lambda: check_controllers(cloud="kind"), []),
    "controllers: a cloud": (lambda: check_controllers(cloud="aws"), [(OTHER_CONTROLLER, A, Severity.FAIL)]),
    "controllers: Cilium": (lambda: check_controllers(cilium=("blue",)), [(OTHER_CONTROLLER, A, Severity.FAIL)]),
    "controllers: both": (
        lambda: check_controllers(cloud="gce", cilium=("blue",)),
        [(OTHER_CONTROLLER, A, Severity.FAIL)] * 2,
    ),
    "controllers: load_balancer_class is set": (
        lambda: check_controllers(cloud="aws", load_balancer_class="metallb"),
        [],
    ),
    "controllers: no pool": (lambda: check_controllers(cloud="aws", pool=""), []),
}


test_findings = make_finding_test(CASES)


@pytest.mark.parametrize("key", sorted(SHARING_ANNOTATIONS))
def test_annotations_that_share_a_load_balancer_are_refused(key: str) -> None:
    findings = check_load_balancers("peers", [], INTERNAL, {key: "x"})
    assert summarize(findings) == [(SHARED, "peers", Severity.FAIL)]
    assert key in findings[0].message


def test_presets_do_not_share_load_balancers_or_conflict() -> None:
    for scope, number in itertools.product((INTERNAL, INTERNET), range(len(CLOUDS) + 1)):
        for clouds in itertools.combinations(CLOUDS, number):
            annotations = make_annotations(clouds, scope, {})
            assert not set(annotations) & SHARING_ANNOTATIONS
            assert len(annotations) == sum(len(CLOUDS[cloud][scope]) for cloud in clouds)


def test_own_annotations_override_presets() -> None:
    (key,) = CLOUDS["ack"][INTERNAL]
    assert make_annotations(["ack"], INTERNAL, {key: "custom"}) == {key: "custom"}


def test_addresses_in_ranges() -> None:
    ranges = ["10.9.0.8-10.9.0.10", "nonsense", "10.9.1.0/24"]
    addresses = ("10.9.0.7", "10.9.0.8", "10.9.0.10", "10.9.0.11", "10.9.1.1", "fd00::1", "a.b")
    assert [address for address in addresses if is_in_ranges(address, ranges)] == ["10.9.0.8", "10.9.0.10", "10.9.1.1"]


# Name → scope, addresses, whether they are on the internet.
SCOPES = {
    "requested": (INTERNET, [], True),
    "internal": (INTERNAL, ["10.0.0.1", "fd00::1"], False),
    "a public address": (INTERNAL, ["10.0.0.1", "1.1.1.1"], True),
    "a public IPv6 address": (INTERNAL, ["2606:4700::1"], True),
    "a DNS name": (INTERNAL, ["lb.example.com"], False),
}


@pytest.mark.parametrize("name", SCOPES)
def test_is_on_internet(name: str) -> None:
    scope, addresses, expected = SCOPES[name]
    assert is_on_internet(scope, addresses) is expected


# Services

THREE = Database("etcd", "one", "etcd", (A, B, "k8s-3"), 3)
FIVE = Database("etcd", "one", "etcd", (A, B), 5)
KUBEBLOCKS = {"app.kubernetes.io/managed-by", "app.kubernetes.io/instance", "apps.kubeblocks.io/component-name"}


def list_services(database: Database, context: str, kind: str, **options: Any) -> dict[str, str]:
    """Return the type of each Service for clients that a context gets with the exposure ``kind``, by name."""
    bodies = make_client_services(database, context, Exposure(kind, **options))
    return {body["metadata"]["name"]: body["spec"]["type"] for body in bodies}


# Name → request, expected names and types.
SERVICES: dict[str, tuple[Callable[[], dict[str, str]], dict[str, str]]] = {
    "none": (lambda: list_services(THREE, A, "none"), {}),
    "node ports": (
        lambda: list_services(THREE, B, "node_port"),
        {"one-etcd-1-client": "NodePort", "one-etcd-any": "ClusterIP"},
    ),
    "load balancers": (
        lambda: list_services(THREE, A, "load_balancer"),
        {"one-etcd-0-client": "LoadBalancer", "one-etcd-any": "ClusterIP"},
    ),
    "a mesh": (
        lambda: list_services(THREE, A, "mesh"),
        {**{f"one-etcd-{n}-client": "ClusterIP" for n in range(3)}, "one-etcd-any": "ClusterIP"},
    ),
    "more members than contexts": (
        lambda: list_services(FIVE, A, "node_port"),
        {**{f"one-etcd-{n}-client": "NodePort" for n in (0, 2, 4)}, "one-etcd-any": "ClusterIP"},
    ),
    "no member in this context": (lambda: list_services(THREE, "k8s-9", "node_port"), {}),
    "no member in this context, mesh": (
        lambda: list_services(THREE, "k8s-9", "mesh"),
        {**{f"one-etcd-{n}-client": "ClusterIP" for n in range(3)}, "one-etcd-any": "ClusterIP"},
    ),
    "no Cluster": (lambda: list_services(Database("etcd", "one", "etcd"), A, "mesh"), {}),
}


@pytest.mark.parametrize("name", SERVICES)
def test_client_services(name: str) -> None:
    get_services, expected = SERVICES[name]
    assert get_services() == expected


def test_client_services_have_no_labels_of_kubeblocks() -> None:
    for kind, context in itertools.product(("node_port", "load_balancer", "mesh"), (A, B, "k8s-3", "k8s-9")):
        for body in make_client_services(THREE, context, Exposure(kind)):
            assert not set(body["metadata"]["labels"]) & KUBEBLOCKS
            assert set(body["spec"]["selector"]) >= KUBEBLOCKS


def test_only_load_balancers_have_annotations_and_class() -> None:
    options: dict[str, Any] = {"annotations": {"a": "b"}, "load_balancer_class": "c"}
    balanced, other = (
        make_client_services(THREE, A, Exposure(kind, **options))[0] for kind in ("load_balancer", "node_port")
    )
    assert balanced["metadata"]["annotations"] == {"a": "b"}
    assert balanced["spec"]["loadBalancerClass"] == "c"
    assert balanced["spec"]["externalTrafficPolicy"] == "Local"
    assert "annotations" not in other["metadata"]
    assert not {"loadBalancerClass", "externalTrafficPolicy"} & set(other["spec"])
