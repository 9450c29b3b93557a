"""Test the findings of preflight about load balancers, on real API servers."""

import json
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import PreflightSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import preflight_info as _preflight
from helpers.kubeblocks import make_small_crd
from helpers.objects import create_node, create_objects
from helpers.playbooks import make_contexts
from helpers.preflight import Setup, get_findings, make_options, provoke_findings, summarize_findings
from helpers.specs import to_spec
from lab.settings import Lab

POOL = "192.0.2.8-192.0.2.15"
# A minimal CRD of Cilium, because these clusters run no Cilium.
CRD = make_small_crd("cilium.io", "CiliumLoadBalancerIPPool", "v2")


def change_contexts(lab: Lab, **variables: dict[str, Any]) -> dict[str, Any]:
    """Return options of preflight_info that only have ``contexts``, with further keys in some contexts.

    For example, ``k8s_1={"pools": [POOL]}`` adds the key ``pools`` to the entry of k8s-1.
    """
    added = {name.replace("_", "-"): entries for name, entries in variables.items()}
    return {"contexts": [context | added.get(context["name"], {}) for context in make_contexts(lab)]}


def use_pools(*ranges: str, **others: list[str]) -> Setup:
    """Return a function for ``provoke_findings`` that gives k8s-1 these address ranges for MetalLB.

    ``others`` has the ranges of other contexts, such as ``k8s_2=["192.0.2.16/29"]``.
    """

    def enter(lab: Lab, _stack: ExitStack, _folder: Path) -> dict[str, Any]:
        pools = {name: {"pools": each} for name, each in others.items()}
        return change_contexts(lab, k8s_1={"pools": list(ranges)}, **pools)

    return enter


def use_pool_with_node(pool: str, context: str, **status: Any) -> Setup:
    """Return a function for ``provoke_findings`` that gives k8s-1 this pool, and ``context`` a Node.

    ``status`` describes the Node as for ``create_node``.
    """

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        stack.enter_context(create_node(lab, context, **status))
        return change_contexts(lab, k8s_1={"pools": [pool]})

    return enter


def use_service_network(lab: Lab, _stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Return options of preflight_info in which the pool of k8s-1 is the Service network of k8s-3."""
    return change_contexts(lab, k8s_1={"pools": [lab.node("k8s-3").service_network]})


def create_cilium_pool(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Create an address pool of Cilium in k8s-1, and return options that give k8s-1 a pool for MetalLB too."""
    stack.enter_context(create_objects(lab, "k8s-1", CRD))
    pool = {"apiVersion": "cilium.io/v2", "kind": "CiliumLoadBalancerIPPool", "metadata": {"name": "blue"}}
    stack.enter_context(create_objects(lab, "k8s-1", pool))
    return change_contexts(lab, k8s_1={"pools": [POOL]})


def install_metallb(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Create the Deployment of another MetalLB in k8s-1, and return options that give k8s-1 a pool.

    The Deployment has the labels of MetalLB's own manifest.
    """
    labels = {"app": "metallb", "component": "controller"}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "one", "image": "lab.invalid/one:1"}]}}
    metadata = {"namespace": "default", "name": "controller", "labels": labels}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": pod}
    controller = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
    stack.enter_context(create_objects(lab, "k8s-1", controller))
    return change_contexts(lab, k8s_1={"pools": [POOL]})


def run_controller(name: str, **environment: str) -> Setup:
    """Return a function for ``provoke_findings`` that gives k8s-1 a pool and the Pod of another controller.

    The Pod has this name and these environment variables, as a controller for load balancers would.
    """

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        settings = [{"name": key, "value": value} for key, value in environment.items()]
        spec = {"containers": [{"name": "one", "image": "lab.invalid/one:1", "env": settings}]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": name}, "spec": spec}
        stack.enter_context(create_objects(lab, "k8s-1", pod))
        return change_contexts(lab, k8s_1={"pools": [POOL]})

    return enter


def use_ipvs(*, strict_arp: bool) -> Setup:
    """Return a function for ``provoke_findings`` that gives k8s-1 a pool and a kube-proxy in IPVS mode.

    Only the configuration of kube-proxy is created, as kubeadm writes it.
    """

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        metadata = {"namespace": "kube-system", "name": "kube-proxy"}
        config = f"kind: KubeProxyConfiguration\nmode: ipvs\nipvs:\n  strictARP: {json.dumps(strict_arp)}\n"
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"config.conf": config}}
        stack.enter_context(create_objects(lab, "k8s-1", body))
        return change_contexts(lab, k8s_1={"pools": [POOL]})

    return enter


def expose_in_cloud(**changed: Any) -> Setup:
    """Return a function for ``provoke_findings`` that gives k8s-1 a Node in Google's cloud.

    Its options give the peers, and the clients in k8s-1, load balancers with the preset ``gke``. ``changed`` overrides
    these options.
    """

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        stack.enter_context(create_node(lab, "k8s-1", provider="gce://project/zone/node"))
        clients = {"exposure": "load_balancer", "clouds": ["gke"]}
        options = {"peer_exposure": "load_balancer", "peer_clouds": ["gke"], **changed}
        return change_contexts(lab, k8s_1={"clients": clients}) | options

    return enter


def expose_clients(replicas: int = 3, **options: Any) -> Setup:
    """Return a function for ``provoke_findings`` that gives the clients in k8s-2 load balancers.

    ``options`` are further settings of those load balancers, and ``replicas`` is the number of members.
    """

    def enter(lab: Lab, _stack: ExitStack, _folder: Path) -> dict[str, Any]:
        return change_contexts(lab, k8s_2={"clients": {"exposure": "load_balancer", **options}}) | {
            "replicas": replicas
        }

    return enter


def expose_peers(**options: Any) -> Setup:
    """Return a function for ``provoke_findings`` that connects the members through load balancers.

    ``options`` are options of preflight_info without their prefix ``peer_``, such as ``scope``.
    """

    def enter(_lab: Lab, _stack: ExitStack, _folder: Path) -> dict[str, Any]:
        return {"peer_exposure": "load_balancer", **{f"peer_{key}": value for key, value in options.items()}}

    return enter


ACK_ID = "service.beta.kubernetes.io/alibaba-cloud-loadbalancer-id"
POOL_NETWORK = {("load_balancer.pool_network", "k8s-1", "fail")}
OTHER_CONTROLLER = {("load_balancer.other_controller", "k8s-1", "fail")}
# Name → a change of the lab or the options, and the expected findings.
CASES: dict[str, tuple[Setup, set[tuple[str, str, str]]]] = {
    "valid pools": (use_pools(POOL, k8s_2=["192.0.2.16/29"]), set()),
    "invalid range": (use_pools("192.0.2.300"), {("load_balancer.range_syntax", "k8s-1", "fail")}),
    "overlapping pools": (
        use_pools(POOL, k8s_2=["192.0.2.15-192.0.2.20"]),
        {("load_balancer.pool_overlap", "k8s-2", "fail")},
    ),
    "pool in a Pod network": (
        use_pool_with_node(POOL, "k8s-3", pods="192.0.2.0/24"),
        POOL_NETWORK,
    ),
    "pool in a Service network": (use_service_network, POOL_NETWORK),
    "pool contains a node": (use_pool_with_node(POOL, "k8s-2", address="192.0.2.9"), POOL_NETWORK),
    "cloud provider": (
        use_pool_with_node(POOL, "k8s-1", provider="aws:///zone/i-1"),
        OTHER_CONTROLLER,
    ),
    "cloud provider in a context without a pool": (
        use_pool_with_node(POOL, "k8s-2", provider="aws:///zone/i-1"),
        set(),
    ),
    "Cilium has a pool": (create_cilium_pool, OTHER_CONTROLLER),
    "kube-vip": (run_controller("kube-vip-ds-x", svc_enable="true"), OTHER_CONTROLLER),
    "kube-vip only for the API server": (run_controller("kube-vip-node", cp_enable="true"), set()),
    "OpenELB": (run_controller("openelb-controller-x"), OTHER_CONTROLLER),
    "another MetalLB": (install_metallb, {("load_balancer.other_metallb", "k8s-1", "fail")}),
    "kube-proxy answers for all addresses": (
        use_ipvs(strict_arp=False),
        {("load_balancer.strict_arp", "k8s-1", "warn")},
    ),
    "kube-proxy answers for its own addresses": (use_ipvs(strict_arp=True), set()),
    "cloud: named": (expose_in_cloud(), set()),
    "cloud: another one is named": (
        expose_in_cloud(peer_clouds=["aws"]),
        {("exposure.other_cloud", "k8s-1", "fail")},
    ),
    "clients: shared load balancer": (
        expose_clients(replicas=5, annotations={ACK_ID: "lb-1"}),
        {("exposure.one_load_balancer", "k8s-2, clients", "fail")},
    ),
    "clients: load balancer of a single member": (expose_clients(annotations={ACK_ID: "lb-1"}), set()),
    "clients: internet": (expose_clients(scope="internet"), {("exposure.plain_internet", "k8s-2, clients", "fail")}),
    "peers: load balancer class": (
        lambda lab, _stack, _folder: (
            change_contexts(lab, k8s_1={"pools": [POOL]})
            | {"peer_exposure": "load_balancer", "load_balancer_class": "metallb"}
        ),
        {("load_balancer.class_of_peers", "peers", "fail")},
    ),
    "peers: internet": (
        expose_peers(scope="internet"),
        {("exposure.plain_internet", "peers", "fail"), ("exposure.client_port_internet", "peers", "info")},
    ),
    "peers: no subnet": (expose_peers(clouds=["vke"]), {("exposure.vke_subnet", "peers", "fail")}),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(stocked_lab: Lab, tmp_path: Path, name: str) -> None:
    prepare, expected = CASES[name]
    assert provoke_findings(stocked_lab, tmp_path, prepare) == expected


def test_shared_load_balancer_cannot_be_accepted(stocked_lab: Lab) -> None:
    for options in ({"peer_annotations": {ACK_ID: "lb-1"}}, {"peer_clouds": ["vke"]}):
        accepted = ["exposure.one_load_balancer", "exposure.vke_subnet"]
        params = make_options(stocked_lab, peer_exposure="load_balancer", accept=accepted, **options)
        with pytest.raises(ModuleError, match="preflight: 1 finding must be fixed"):
            _preflight.run(Module(to_spec(PreflightSpec, params)))


def test_load_balancer_class_allows_metallb_with_cloud_provider(stocked_lab: Lab) -> None:
    with create_node(stocked_lab, "k8s-1", provider="gce://project/zone/node"):
        options = change_contexts(stocked_lab, k8s_1={"pools": [POOL]}) | {"load_balancer_class": "metallb"}
        assert summarize_findings(get_findings(make_options(stocked_lab, **options))) == set()


def test_message_names_pool_and_network(stocked_lab: Lab) -> None:
    network = stocked_lab.node("k8s-3").service_network
    (finding,) = [
        each
        for each in get_findings(make_options(stocked_lab, **change_contexts(stocked_lab, k8s_1={"pools": [network]})))
        if each["id"] == "load_balancer.pool_network"
    ]
    assert finding["message"] == f"the pool {network} is in the service network of k8s-3 ({network})"
