"""Test how stand-in Services are created, moved and deleted, on real API servers."""

from collections.abc import Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover import stand_in_services as _stand_ins
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import read_cluster_uid
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import Databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from helpers.kubeblocks import make_client
from helpers.objects import delete_namespace, delete_paths, write_objects
from helpers.playbooks import kubectl
from lab.settings import Lab

PLANES = ["k8s-1", "k8s-2", "k8s-3"]
DATABASE = Database("stand", "one", "etcd", PLANES, 3, definition="etcd-3")
CLUSTER = {
    "spec": {
        "componentSpecs": [
            {
                "name": "etcd",
                "services": [
                    {
                        "name": "peer",
                        "podService": True,
                        "serviceType": "LoadBalancer",
                        "annotations": {"apps.kubeblocks.io/multi-cluster-service-placement": "unique"},
                    }
                ],
            }
        ]
    }
}
DATABASES = Databases([DATABASE], [], {"stand/one": CLUSTER})
MEMBERS = {"stand/one": [{"name": f"one-etcd-{n}", "peer_url": f"http://192.0.2.{n}:2380"} for n in range(3)]}


def make_peer_service(number: int) -> dict[str, Any]:
    """Return the load balancer that KubeBlocks creates for the member with this ordinal."""
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"namespace": "stand", "name": f"one-etcd-{number}", "labels": DATABASE.labels},
        "spec": {
            "type": "LoadBalancer",
            "loadBalancerClass": "lab/none",
            "selector": {**DATABASE.labels, "apps.kubeblocks.io/pod-name": f"one-etcd-{number}"},
            "ports": [{"name": "peer", "port": 2380, "targetPort": 2380}],
        },
    }


@pytest.fixture(scope="module")
def namespace(api_lab: Lab) -> Iterator[None]:
    """Create the namespace of the database in all data planes, and delete it after the last test."""
    for context in PLANES:
        kubectl(api_lab, context, "create", "namespace", "stand")
    yield
    for context in PLANES:
        delete_namespace(api_lab, context, "stand")


@pytest.fixture
def clients(api_lab: Lab, namespace: None) -> Iterator[dict[str, Client]]:
    """Create the load balancer of each member, and yield the clients of the data planes by context.

    All Services in the namespace are deleted afterwards.
    """
    for number, context in enumerate(PLANES):
        write_objects(api_lab, context, make_peer_service(number))
    yield {context: Client(ClientConfig(context, str(api_lab.kubeconfig))) for context in PLANES}
    for context in PLANES:
        client, services = make_client(api_lab, context), "/api/v1/namespaces/stand/services"
        delete_paths(client, *(f"{services}/{body['metadata']['name']}" for body in client.list(services)))


def update_stand_ins(clients: dict[str, Client], *marked: str) -> _stand_ins.StandInPlan:
    """Plan and write the stand-in Services as if the ``marked`` contexts did not respond, and return the plan."""
    reachable = {context: client for context, client in clients.items() if context not in marked}
    plan = _stand_ins.plan_stand_ins(reachable, DATABASES, marked, MEMBERS)
    uids = {context: read_cluster_uid(client) for context, client in reachable.items()}
    _stand_ins.apply_stand_ins(reachable, plan.steps, uids)
    return plan


def list_stand_ins(clients: dict[str, Client]) -> dict[str, list[str]]:
    """Return the stand-in Services of each context, each as its name and the address in its status.

    An example is ``one-etcd-1 192.0.2.1``.
    """
    return {
        context: [
            f"{body['metadata']['name']} {body['status']['loadBalancer']['ingress'][0]['ip']}"
            for body in _stand_ins.list_stand_ins(client, DATABASE)
        ]
        for context, client in clients.items()
    }


def test_stand_ins_move_if_their_context_is_marked(clients: dict[str, Client]) -> None:
    plan = update_stand_ins(clients, "k8s-2")
    assert plan.listed == [{"context": "k8s-1", "service": "stand/one-etcd-1", "address": "192.0.2.1"}]
    assert list_stand_ins(clients) == {"k8s-1": ["one-etcd-1 192.0.2.1"], "k8s-2": [], "k8s-3": []}
    assert update_stand_ins(clients, "k8s-2").steps == []
    moved = update_stand_ins(clients, "k8s-1", "k8s-2")
    assert {each["context"] for each in moved.listed} == {"k8s-3"}
    assert list_stand_ins(clients)["k8s-3"] == ["one-etcd-0 192.0.2.0", "one-etcd-1 192.0.2.1"]
    # k8s-1 returned, with the stand-in that it had before.
    update_stand_ins(clients, "k8s-2")
    assert list_stand_ins(clients) == {"k8s-1": ["one-etcd-1 192.0.2.1"], "k8s-2": [], "k8s-3": []}
    update_stand_ins(clients)
    assert list_stand_ins(clients) == {context: [] for context in PLANES}
    assert clients["k8s-1"].get("/api/v1/namespaces/stand/services/one-etcd-0") is not None


def test_ip_mode_is_proxy(clients: dict[str, Client]) -> None:
    """Check that the address of a stand-in Service has the ``ipMode`` ``Proxy``.

    Otherwise nodes would drop the packets of their own Pods to that address.
    """
    assert update_stand_ins(clients, "k8s-2").missing == []
    (body,) = _stand_ins.list_stand_ins(clients["k8s-1"], DATABASE)
    assert body["status"]["loadBalancer"]["ingress"] == [{"ip": "192.0.2.1", "ipMode": "Proxy"}]


def test_name_of_context_is_longer_than_a_label(clients: dict[str, Client]) -> None:
    """Check that a stand-in Service is created for a context whose name is too long for a label.

    An operator that was there before ``site`` keeps the names in the kubeconfig, which can be that long.
    """
    name = "gke_acme-production-databases_europe-west1_databases-production-west"
    database = Database("stand", "one", "etcd", ["k8s-1", name, "k8s-3"], 3, definition="etcd-3")
    reachable = {context: clients[context] for context in ("k8s-1", "k8s-3")}
    plan = _stand_ins.plan_stand_ins(reachable, Databases([database], [], DATABASES.clusters), [name], MEMBERS)
    _stand_ins.apply_stand_ins(reachable, plan.steps, {"k8s-1": read_cluster_uid(clients["k8s-1"])})
    assert list_stand_ins(clients)["k8s-1"] == ["one-etcd-1 192.0.2.1"]


def test_run_killed_before_status_was_written(clients: dict[str, Client]) -> None:
    update_stand_ins(clients, "k8s-2")
    path = "/api/v1/namespaces/stand/services/one-etcd-1/status"
    clients["k8s-1"].patch(path, {"status": {"loadBalancer": {"ingress": None}}})
    update_stand_ins(clients, "k8s-2")
    assert list_stand_ins(clients)["k8s-1"] == ["one-etcd-1 192.0.2.1"]


def test_unknown_address(clients: dict[str, Client]) -> None:
    reachable = {context: clients[context] for context in ("k8s-1", "k8s-3")}
    plan = _stand_ins.plan_stand_ins(reachable, DATABASES, ["k8s-2"], {})
    assert (list(plan.steps), list(plan.missing)) == ([], ["stand/one one-etcd-1: its address is unknown"])


def test_nothing_is_written_to_unrecorded_cluster(clients: dict[str, Client]) -> None:
    reachable = {context: clients[context] for context in ("k8s-1", "k8s-3")}
    plan = _stand_ins.plan_stand_ins(reachable, DATABASES, ["k8s-2"], MEMBERS)
    uids = {"k8s-1": "another", "k8s-3": read_cluster_uid(reachable["k8s-3"])}
    with pytest.raises(ModuleError, match="k8s-1: cannot write stand-in Services: this context was cluster another"):
        _stand_ins.apply_stand_ins(reachable, plan.steps, uids)
    assert list_stand_ins(clients)["k8s-1"] == []
