"""Test the module metallb_configuration with a real MetalLB: pools, its webhook, BGP, and changed addresses."""

import ipaddress
import json
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import ServicesSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MetallbSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import etcd_services as _services
from ansible_collections.kubeblocks.multicluster.plugins.modules import metallb_configuration as _metallb
from helpers.etcd_clients import get_services
from helpers.load_balancers import (
    DATA_PLANES,
    ETCD,
    LOAD_BALANCER_VARIABLES,
    METALLB,
    PODS,
    await_endpoints,
    client_targets,
    get_pool,
)
from helpers.objects import create_objects
from helpers.playbooks import (
    AuditLog,
    PlaybookResult,
    call_module,
    kubectl,
    make_contexts,
    run_module,
    run_playbook,
)
from helpers.specs import to_spec
from helpers.waiting import wait_until
from lab.settings import Lab

SCALE_CONTROLLER = ("scale", "deployment", "-n", METALLB, "metallb-controller")


def make_options(lab: Lab, context: str, **changed: Any) -> dict[str, Any]:
    """Return the options of metallb_configuration for the lab's pool in this context, with these changes."""
    access = {"kubeconfig": str(lab.kubeconfig), "context": context}
    return {**access, "addresses": [get_pool(lab, context)], **changed}


def configure(
    lab: Lab, context: str, messages: list[str] | None = None, *, check: bool = False, **changed: Any
) -> dict[str, Any]:
    """Run metallb_configuration for one context in this process, and return its result.

    ``changed`` overrides options, and ``check`` turns on check mode. What the module displays is appended to
    ``messages``. Raises ModuleError if the module fails.
    """
    params = {"request_timeout": 10.0, "wait_timeout": 280} | make_options(lab, context, **changed)
    return _metallb.run(
        Module(to_spec(MetallbSpec, params), check, output=(messages if messages is not None else []).append)
    )


def test_configuration_is_valid(lab: Lab) -> None:
    for context in DATA_PLANES:
        await_valid_configuration(lab, context)


def await_valid_configuration(lab: Lab, context: str) -> None:
    """Wait until MetalLB's controller and speaker in this context report a pool with two of eight addresses used.

    Fails at once if metallb_configuration changes anything, or if a component does not report ``Valid``.
    """
    expected = {"addresses": [get_pool(lab, context)], "assigned": 2, "available": 6}

    def is_valid() -> bool:
        result = call_module("metallb_configuration", make_options(lab, context))
        assert not result["changed"]
        assert {state["result"] for state in result["states"]} == {"Valid"}
        components = {state["component"] for state in result["states"]}
        return components == {"controller", "speaker"} and result["pools"]["kubeblocks"] == expected

    wait_until(is_valid)


def make_unrelated_service(number: int) -> dict[str, Any]:
    """Return the manifest of the LoadBalancer Service ``default/unrelated-NUMBER``, which belongs to no database."""
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}], "selector": {"app": "none"}}
    metadata = {"namespace": "default", "name": f"unrelated-{number}"}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def update_services(lab: Lab, context: str, messages: list[str], **changed: Any) -> dict[str, Any]:
    """Run etcd_services with load balancers for one context in this process, and return its result.

    ``changed`` overrides options. What the module displays is appended to ``messages``. Raises ModuleError if the
    module fails.
    """
    access = {
        "kubeconfig": str(lab.kubeconfig),
        "context": context,
        "contexts": make_contexts(lab),
        "request_timeout": 10.0,
    }
    params = access | ETCD | {"exposure": "load_balancer", "wait_timeout": 280} | changed
    return _services.run(Module(to_spec(ServicesSpec, params), output=messages.append))


def test_exhausted_pool_is_reported(lab: Lab) -> None:
    """Check that etcd_services reports an exhausted pool, and waits until an address is released."""
    context, messages = "k8s-2", list[str]()
    expected = "k8s-2 etcd-etcd-1: no address: pool exhausted ("
    with ExitStack() as stack:
        update_services(lab, context, messages, exposure="none")
        unrelated = stack.enter_context(fill_pool(lab, context, 7))
        errors: list[str] = []

        def is_reported() -> bool:
            """Return whether the error of etcd_services names the exhausted pool.

            The reason comes from an event that MetalLB may create later.
            """
            with pytest.raises(ModuleError) as error:
                update_services(lab, context, messages, wait_timeout=3)
            errors.append(str(error.value))
            return expected in errors[-1]

        wait_until(is_reported)
        assert "Add addresses to the pool" in errors[-1]
        assert any(line.startswith(expected) for line in messages)
        release = threading.Timer(2, unrelated.close)
        release.start()
        update_services(lab, context, messages)
        release.join()
    await_endpoints(lab, lambda result: bool(client_targets(result).get("etcd-etcd-1")))


def count_unrelated_services(lab: Lab, context: str) -> int:
    """Return how many of the Services ``default/unrelated-*`` in this context have an address."""
    services = get_services(lab, context, "default")
    return sum(1 for name, body in services.items() if name.startswith("unrelated") and body["status"]["loadBalancer"])


@contextmanager
def fill_pool(lab: Lab, context: str, number: int) -> Iterator[ExitStack]:
    """Create so many Services that each take an address of the pool, and wait until all have one.

    Yields a stack. The Services are deleted when that stack is closed, or when the block ends.
    """
    with ExitStack() as stack:
        services = [make_unrelated_service(index) for index in range(number)]
        stack.enter_context(create_objects(lab, context, *services))
        wait_until(lambda: count_unrelated_services(lab, context) == number)
        yield stack


def test_overlapping_pool_is_rejected(lab: Lab) -> None:
    other_pool = {
        "apiVersion": "metallb.io/v1beta1",
        "kind": "IPAddressPool",
        "metadata": {"namespace": METALLB, "name": "other"},
        "spec": {"addresses": ["192.0.2.0/28"]},
    }
    overlapping: dict[str, Any] = {"addresses": [get_pool(lab, "k8s-3"), "192.0.2.8-192.0.2.9"]}

    def is_rejected() -> bool:
        """Return whether a dry run with the overlapping pool fails.

        MetalLB's webhook does not know a new pool immediately.
        """
        try:
            configure(lab, "k8s-3", check=True, **overlapping)
        except ModuleError:
            return True
        return False

    with create_objects(lab, "k8s-3", other_pool):
        wait_until(is_rejected)
        with pytest.raises(ModuleError) as error:
            configure(lab, "k8s-3", **overlapping)
    assert str(error.value).startswith("k8s-3: cannot patch ipaddresspools metallb-system/kubeblocks: ")
    assert str(error.value).endswith('overlaps with already defined CIDR "192.0.2.8/31" (HTTP 403).')
    assert not configure(lab, "k8s-3")["changed"]  # nothing was written


def stop_controller(lab: Lab, context: str) -> None:
    """Stop MetalLB's controller in this context, which runs its webhook, and wait until its Pod is gone."""
    kubectl(lab, context, *SCALE_CONTROLLER, "--replicas=0")
    selector = ("-n", METALLB, "-l", "app.kubernetes.io/component=controller")
    kubectl(lab, context, "wait", "pod", *selector, "--for=delete", "--timeout=280s")


def test_webhook_is_awaited(lab: Lab) -> None:
    messages: list[str] = []
    stop_controller(lab, "k8s-3")
    addresses = [get_pool(lab, "k8s-3"), "192.0.2.16/30"]
    with pytest.raises(ModuleError, match="its webhook does not respond after"):
        configure(lab, "k8s-3", addresses=addresses, wait_timeout=2)
    restart = threading.Timer(2, kubectl, (lab, "k8s-3", *SCALE_CONTROLLER, "--replicas=1"))
    restart.start()
    try:
        result = configure(lab, "k8s-3", messages, addresses=addresses)
    finally:
        restart.join()
    assert result["changed"]
    assert result["pools"]["kubeblocks"]["addresses"] == addresses
    assert any(line.startswith("k8s-3: waiting for MetalLB's webhook: ") for line in messages), messages
    configure(lab, "k8s-3")


def test_bgp_is_configured_and_removed(lab: Lab, inventory: Path) -> None:
    bgp = {
        "load_balancer_bgp_peers": [
            {
                "name": "router",
                "my_asn": 64500,
                "peer_asn": 64501,
                "peer_address": lab.host_address,
                "hold_time": "90s",
                "ebgp_multi_hop": True,
                "node_selectors": [{"matchLabels": {"kubernetes.io/os": "linux"}}],
            }
        ],
        "load_balancer_bgp_advertisements": [
            {
                "name": "wide",
                "aggregation_length": 32,
                "local_pref": 100,
                "communities": ["64500:1"],
                "peers": ["router"],
            }
        ],
    }

    def run_role(variables: dict[str, Any]) -> PlaybookResult:
        words = ("-e", "target=k8s-1 role=load_balancer", "-e", json.dumps(LOAD_BALANCER_VARIABLES | variables))
        return run_playbook(lab, "tests/integration/role.yml", *words, inventory=inventory)

    configured = run_role(bgp)
    assert configured.code == 0, configured.output
    peer = json.loads(kubectl(lab, "k8s-1", "get", "bgppeers.metallb.io", "-n", METALLB, "router", "-o", "json"))
    assert {key: peer["spec"][key] for key in ("myASN", "peerASN", "peerAddress", "ebgpMultiHop")} == {
        "myASN": 64500,
        "peerASN": 64501,
        "peerAddress": lab.host_address,
        "ebgpMultiHop": True,
    }
    repeated = run_role(bgp)
    assert repeated.changed == {"k8s-1": 0}, repeated.output
    bgp["load_balancer_bgp_peers"][0]["peer_asn"] = 0
    rejected = run_role(bgp)
    assert rejected.code != 0
    assert "cannot patch bgppeers metallb-system/router: " in rejected.output
    assert "denied the request: " in rejected.output
    removed = run_role({})
    assert removed.code == 0, removed.output
    kinds = "bgppeers.metallb.io,bgpadvertisements.metallb.io"
    assert kubectl(lab, "k8s-1", "get", kinds, "-n", METALLB, "-o", "name") == ""


def test_used_addresses_cannot_be_removed(lab: Lab) -> None:
    first, last = get_pool(lab, "k8s-2").split("-")
    peer = get_services(lab, "k8s-2")[PODS[1]]["status"]["loadBalancer"]["ingress"][0]["ip"]
    other = last if peer == first else first
    with pytest.raises(ModuleError, match="cannot remove addresses that are in use from the pool: ") as error:
        configure(lab, "k8s-2", addresses=[f"{other}-{other}"])
    assert f"etcd/etcd-etcd-1 {peer}" in str(error.value)
    assert not configure(lab, "k8s-2")["changed"]  # nothing was written


def test_old_pool_is_kept_until_the_new_one_is_accepted(lab: Lab) -> None:
    audit = AuditLog(lab)
    stop_controller(lab, "k8s-2")
    try:
        with pytest.raises(ModuleError, match="its webhook does not respond"):
            configure(lab, "k8s-2", pool="other", wait_timeout=2)
        assert [line for line in audit.writes()["k8s-2"] if "metallb.io" in line] == []
    finally:
        kubectl(lab, "k8s-2", *SCALE_CONTROLLER, "--replicas=1")
        kubectl(lab, "k8s-2", "rollout", "status", "deployment", "-n", METALLB, "metallb-controller", "--timeout=280s")
    configure(lab, "k8s-2")


def test_changed_address_is_reported(lab: Lab) -> None:
    def get_ingress() -> Any:
        return get_services(lab, "k8s-2")[PODS[1]]["status"]["loadBalancer"].get("ingress")

    old = get_ingress()[0]["ip"]
    (new, *_others) = list_free_addresses(lab, "k8s-2")
    annotate = ("annotate", "service", "-n", "etcd", PODS[1], "--overwrite")
    try:
        kubectl(lab, "k8s-2", *annotate, f"metallb.io/loadBalancerIPs={new}")
        wait_until(lambda: get_ingress() == make_ingress(new))
        expected = (
            f"k8s-2 etcd-etcd-1: its address has changed. The other members know it as {old}, but its Service has "
            f"{new}."
        )
        await_endpoints(lab, lambda result: any(problem.startswith(expected) for problem in result["problems"]))
    finally:
        kubectl(lab, "k8s-2", *annotate, f"metallb.io/loadBalancerIPs={old}")
        wait_until(lambda: get_ingress() == make_ingress(old))
        kubectl(lab, "k8s-2", "annotate", "service", "-n", "etcd", PODS[1], "metallb.io/loadBalancerIPs-")
    await_endpoints(lab, lambda result: result["problems"] == [])


def list_free_addresses(lab: Lab, context: str) -> list[str]:
    """Return the addresses in the pool of this context that no Service uses."""
    first, last = (ipaddress.ip_address(text) for text in get_pool(lab, context).split("-"))
    addresses = [str(ipaddress.ip_address(number)) for number in range(int(first), int(last) + 1)]
    services = json.loads(kubectl(lab, context, "get", "services", "-A", "-o", "json"))["items"]
    used = {entry["ip"] for body in services for entry in body["status"]["loadBalancer"].get("ingress") or []}
    return [address for address in addresses if address not in used]


def make_ingress(address: str) -> list[dict[str, str]]:
    """Return the ``status.loadBalancer.ingress`` of a Service to which MetalLB has given this address."""
    return [{"ip": address, "ipMode": "VIP"}]


def test_action_and_module_write_the_same(lab: Lab) -> None:
    options = make_options(lab, "k8s-1", addresses=[get_pool(lab, "k8s-1"), "192.0.2.32/30"])
    results = {}
    for plugin in ("action", "module"):
        results[plugin] = run_module(lab, "metallb_configuration", options, plugin=plugin)
        assert results[plugin]["changed"], results[plugin]
        assert not run_module(lab, "metallb_configuration", options, plugin=plugin)["changed"]
        assert configure(lab, "k8s-1")["changed"]
    assert remove_variable_parts(results["action"]) == remove_variable_parts(results["module"])


def remove_variable_parts(result: dict[str, Any]) -> dict[str, Any]:
    """Return the parts of a result of metallb_configuration that are equal in each run.

    The times of MetalLB's checks and the numbers of used addresses are left out.
    """
    states = [{**state, "at": ""} for state in result["states"]]
    pools = {name: pool["addresses"] for name, pool in result["pools"].items()}
    return {"objects": result["objects"], "diff": result["diff"], "pools": pools, "states": states}
