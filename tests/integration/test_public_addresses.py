"""Test Services for clients that get an address on the internet, although an internal one was requested.

The lab has no cloud, so the test writes the addresses into the Services, as the controller of a cloud does.
"""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import pytest

from helpers.kubeblocks import install_crds, make_client, make_cluster, make_namespace
from helpers.objects import create_objects
from helpers.playbooks import call_module, make_contexts
from helpers.waiting import wait_until
from lab.settings import Lab

NAMESPACE, SERVICE = "public", "etcd-etcd-0-client"
PATH = f"/api/v1/namespaces/{NAMESPACE}/services/{SERVICE}"


@pytest.fixture(scope="module", autouse=True)
def database(api_lab: Lab) -> Iterator[None]:
    """Create the Cluster of an etcd in the control plane, and its namespace in k8s-1, for all tests."""
    with ExitStack() as stack:
        stack.enter_context(install_crds(make_client(api_lab)))
        cluster = make_cluster(NAMESPACE, "etcd", placement="k8s-1,k8s-2,k8s-3")
        stack.enter_context(create_objects(api_lab, "control", make_namespace(NAMESPACE), cluster))
        stack.enter_context(create_objects(api_lab, "k8s-1", make_namespace(NAMESPACE)))
        yield


def expose_clients(lab: Lab, address: str, **options: Any) -> dict[str, Any]:
    """Run ``etcd_services`` in k8s-1 while its load balancer gets this address, and return the module's result."""
    client = make_client(lab, "k8s-1")

    def assign_address() -> None:
        wait_until(lambda: client.get(PATH) is not None)
        client.patch(f"{PATH}/status", {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})

    access = {"kubeconfig": str(lab.kubeconfig), "context": "k8s-1", "contexts": make_contexts(lab)}
    options = {"namespace": NAMESPACE, "name": "etcd", "exposure": "load_balancer", "request_timeout": 30.0, **options}
    with ThreadPoolExecutor() as pool:
        assigned = pool.submit(assign_address)
        result = call_module("etcd_services", {**access, **options})
        assigned.result()
    return result


def test_address_on_the_internet(api_lab: Lab) -> None:
    client, public = make_client(api_lab, "k8s-1"), "8.8.8.8"
    refused = expose_clients(api_lab, public)["msg"]
    assert f"Service {NAMESPACE}/{SERVICE} got the address {public}, which is on the internet" in refused
    assert "The Service was deleted again." in refused
    assert client.get(PATH) is None

    accepted = expose_clients(api_lab, public, accept=["exposure.plain_internet"])
    assert "failed" not in accepted, accepted
    refused = expose_clients(api_lab, public)["msg"]
    assert "The Service still exists, because clients may use it." in refused
    assert client.get(PATH) is not None

    internal = expose_clients(api_lab, "10.0.0.8")
    assert "failed" not in internal, internal


@pytest.mark.parametrize(("replicas", "expected"), [(3, []), (5, [1])])
def test_disruption_budget_only_for_several_members(api_lab: Lab, replicas: int, expected: list[int]) -> None:
    """Check that only a cluster with several members of an etcd gets a PodDisruptionBudget.

    The PodDisruptionBudget is deleted with the Service of a member.
    """
    client, budgets = make_client(api_lab, "k8s-1"), f"/apis/policy/v1/namespaces/{NAMESPACE}/poddisruptionbudgets"
    cluster = make_cluster(
        NAMESPACE, "many", "k8s-1,k8s-2,k8s-3", componentSpecs=[{"name": "etcd", "replicas": replicas}]
    )
    metadata = {"namespace": NAMESPACE, "name": "many-etcd-0"}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 2380}]}}
    access = {"kubeconfig": str(api_lab.kubeconfig), "context": "k8s-1", "contexts": make_contexts(api_lab)}
    with create_objects(api_lab, "control", cluster), create_objects(api_lab, "k8s-1", service):
        results = [
            call_module("etcd_services", {**access, "namespace": NAMESPACE, "name": "many"}) for _run in range(2)
        ]
        assert [(each["changed"], each.get("msg")) for each in results] == [(bool(expected), None), (False, None)]
        assert [each["spec"]["minAvailable"] for each in client.list(budgets)] == expected
    wait_until(lambda: not client.list(budgets))
