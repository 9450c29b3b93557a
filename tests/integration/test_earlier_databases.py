"""Test how modules treat what the data planes have of a database, on real API servers without an operator.

Data planes can have copies of the Cluster, volumes, Services and Pods.
"""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair import given_up
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules import cluster_object
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover import takeover
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import save_copy
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import MARKS_CONFIG_MAP
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.missing_objects import (
    create_missing_objects,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import (
    parse_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import (
    DATABASE_LABEL,
    MEMBER_LABEL,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.kubeblocks import (
    TEMPLATE,
    install_crds,
    make_client,
    make_cluster,
    make_manifest,
    make_namespace,
    make_object,
)
from helpers.objects import create_objects
from helpers.playbooks import call_module, make_contexts
from helpers.preflight import DATA_PLANES
from helpers.specs import to_spec
from lab.settings import Lab

NAMESPACE = "earlier"
PLACEMENT = ("k8s-3", "k8s-1", "k8s-2")  # not the order of the inventory


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with KubeBlocks' CRDs in the control plane, and the namespace of the tests in all clusters.

    The tests share the lab, so each test uses a database with another name.
    """
    with install_crds(make_client(api_lab)), ExitStack() as stack:
        for node in api_lab.nodes:
            stack.enter_context(create_objects(api_lab, node.name, make_namespace(NAMESPACE)))
        yield api_lab


def apply(lab: Lab, context: str, body: dict[str, Any]) -> Any:
    """Apply an object in a context, and return the response of the API server."""
    return make_client(lab, context).apply(object_path(body), body)


def make_part(kind: str, name: str, database: str, context: str, **labels: str) -> dict[str, Any]:
    """Return the manifest of an object as KubeBlocks would create it for a database in a data plane."""
    return make_manifest(make_object(kind, name, database, namespace=NAMESPACE, context=context, labels=labels))


def leave(lab: Lab, name: str, *, copies: Sequence[str] = PLACEMENT, volumes: Sequence[str] = PLACEMENT) -> None:
    """Create what is left of a database that has lost its control plane and its Pods.

    The contexts in ``copies`` get a copy of the Cluster, and the contexts in ``volumes`` get a PersistentVolumeClaim.
    """
    for context in copies:
        save_copy(make_client(lab, context), make_cluster(NAMESPACE, name, ",".join(PLACEMENT)), dry_run=False)
    for context in volumes:
        claim = f"data-{name}-etcd-{PLACEMENT.index(context)}"
        apply(lab, context, make_part("PersistentVolumeClaim", claim, name, context, **{TEMPLATE: "data"}))


def plan(lab: Lab, module: str, name: str, **options: Any) -> dict[str, Any]:
    """Run a module in check mode in the control plane for the database ``name``, and return its result."""
    control = {"context": "control", "kubeconfig": str(lab.kubeconfig), "request_timeout": 60}
    names = {"contexts": make_contexts(lab), "namespace": NAMESPACE, "name": name}
    return call_module(module, {**control, **names, **options}, check=True)


def find_risks(message: str) -> list[str]:
    """Return the risks that a message names with a hash, in the form in which they are accepted."""
    return re.findall(r"\w+\.\w+=[0-9a-f]+", message)


def test_database_without_pods_is_taken_over(lab: Lab) -> None:
    leave(lab, "drained")
    assert f"{NAMESPACE}/drained" in plan(lab, "cluster_takeover", "drained")["created"]


def test_takeover_fails_if_the_operator_does_not_do_its_part(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = make_cluster(NAMESPACE, "orphan", componentSpecs=[{"name": "etcd", "componentDef": "etcd-3"}])
    left = {"k8s-1": [make_part("PersistentVolumeClaim", "data-orphan-etcd-0", "orphan", "k8s-1")]}
    monkeypatch.setattr(takeover, "_OPERATOR_SECONDS", 0.1)
    with create_objects(lab, "control", cluster), pytest.raises(ModuleError, match="has not created Component earlier"):
        takeover.replace_owners(Module(SharedSpec()), make_client(lab), {}, left)


def test_copy_of_one_data_plane_must_be_accepted(lab: Lab) -> None:
    leave(lab, "single", copies=["k8s-1"])
    apply(lab, "k8s-1", make_part("Pod", "single-etcd-1", "single", "k8s-1"))
    refused = plan(lab, "cluster_takeover", "single")
    assert refused.get("created") is None and "componentSpecs" in refused["msg"]
    assert (
        f"{NAMESPACE}/single" in plan(lab, "cluster_takeover", "single", accept=find_risks(refused["msg"]))["created"]
    )


def test_tenant_of_all_data_planes_gets_no_cluster(lab: Lab) -> None:
    """Check that a database outside of the inventory's namespaces is only taken over if that is accepted.

    Adding its namespace to those of the inventory also allows the takeover.
    """
    leave(lab, "invented")
    key, planned = f"{NAMESPACE}/invented", partial(plan, lab, "cluster_takeover", "etcd", namespace="etcd")
    refused = planned()
    assert refused["created"] == [] and "outside of kubeblocks_database_namespaces" in refused["problems"][key]
    assert planned(accept=find_risks(refused["problems"][key]))["created"] == [key]
    assert key in planned(namespaces=[NAMESPACE])["created"]


@pytest.mark.parametrize("component", [{"replicas": "three"}, {"name": "a b/../.."}, {"services": [1]}, None])
def test_invalid_copy_does_not_stop_a_takeover(lab: Lab, component: dict[str, Any] | None) -> None:
    leave(lab, "damaged")
    cluster = make_cluster(NAMESPACE, "damaged", componentSpecs=[{"name": "etcd", **(component or {})}])
    data = {"cluster": json.dumps(cluster) if component else 100_000 * "["}
    client, path = make_client(lab, "k8s-1"), f"/api/v1/namespaces/{NAMESPACE}/configmaps/damaged-cluster-copy"
    client.patch(path, {"data": data})
    try:
        assert f"{NAMESPACE}/damaged" in plan(lab, "cluster_takeover", "damaged")["created"]
    finally:
        client.delete(path)


@pytest.mark.parametrize(
    ("name", "found"), [("copies", "ConfigMap copies-cluster-copy"), ("volumes", "data-volumes-etcd-2")]
)
def test_no_empty_database_is_created_in_place_of_an_earlier_one(lab: Lab, name: str, found: str) -> None:
    leave(lab, name, **{"copies": [], "volumes": [], name: ["k8s-2"]})
    message = plan(lab, "etcd_cluster", name).get("msg", "it is created")
    assert re.search(f"k8s-2: .*{found}", message), message
    assert plan(lab, "etcd_cluster", name, accept=find_risks(message))["changed"]
    leave(lab, name)
    assert plan(lab, "etcd_cluster", name, accept=find_risks(message))["failed"], "there is more than was accepted"


def test_volumes_of_a_database_with_a_longer_name(lab: Lab) -> None:
    leave(lab, "orders-etcd")
    client = make_client(lab, "k8s-1")
    members: list[Any] = [
        SimpleNamespace(namespace=NAMESPACE, pod=pod) for pod in ("etcd-etcd-1", "orders-etcd-etcd-1")
    ]
    assert [given_up._has_volume(client, member) for member in members] == [False, True]
    assert plan(lab, "etcd_cluster", "etcd")["changed"]


def test_enlarged_volumes_keep_their_size(lab: Lab) -> None:
    options = {"namespace": NAMESPACE, "name": "enlarged", "placement": list(DATA_PLANES), "storage": "20Gi"}
    apply(lab, "control", cluster_object.make_cluster(to_spec(EtcdSpec, options)))
    planned = plan(lab, "etcd_cluster", "enlarged", storage="1Gi", contexts=[])  # it has no members to ask
    assert (planned["changed"], planned.get("msg")) == (False, None)
    assert plan(lab, "etcd_cluster", "enlarged", storage="30Gi", contexts=[])["changed"]


def test_repair_stops_if_only_one_data_plane_has_what_members_need(lab: Lab) -> None:
    cluster = make_cluster(NAMESPACE, "last", ",".join(PLACEMENT))
    component = make_cluster(NAMESPACE, "last-etcd") | {"kind": "Component", "spec": {"compDef": "etcd", "replicas": 3}}
    service = make_part("Service", "last-etcd-0", "last", "k8s-1")
    service["metadata"]["ownerReferences"][0]["uid"] = apply(lab, "control", component)["metadata"]["uid"]
    apply(lab, "k8s-1", service)
    clients = {context: make_client(lab, context) for context in DATA_PLANES}
    arguments = (make_client(lab), clients, parse_database(cluster, "etcd"))
    with pytest.raises(ModuleError, match="Service last-etcd-0 exists in k8s-1, but not in k8s-2, k8s-3") as error:
        create_missing_objects(Module(to_spec(SharedSpec, {"accept": []})), *arguments)
    assert clients["k8s-2"].get(object_path(service)) is None
    create_missing_objects(Module(to_spec(SharedSpec, {"accept": find_risks(str(error.value))})), *arguments)
    assert all(client.get(object_path(service)) for client in clients.values())


@pytest.mark.parametrize("state", ["running", "waiting"])
def test_address_of_a_node_that_is_a_command(lab: Lab, state: str) -> None:
    member = f"{state}-etcd-1"
    apply(lab, "control", make_cluster(NAMESPACE, state, ",".join(PLACEMENT)))
    service = make_part("Service", member, state, "k8s-1", **{DATABASE_LABEL: f"{state}-etcd", MEMBER_LABEL: member})
    apply(lab, "k8s-1", service | {"spec": {"type": "NodePort", "ports": [{"port": 2379}]}})
    path = object_path(apply(lab, "k8s-1", make_part("Pod", member, state, "k8s-1")))

    def list_addresses(address: str) -> str:
        status = {"hostIP": address, "containerStatuses": [{"name": "etcd", "state": {state: {}}}]}
        make_client(lab, "k8s-1").patch(f"{path}/status", {"status": status})
        options = {"contexts": make_contexts(lab), "namespace": NAMESPACE, "name": state, "request_timeout": 30}
        return str(call_module("database_endpoints", {**options, "deadline": 60}, check=True)["endpoints"])

    assert "127.0.0.9" in list_addresses("127.0.0.9")
    assert "127.0.0.9" not in list_addresses("127.0.0.9\n{ id; } #")


def read_problems(lab: Lab, name: str, **options: Any) -> str:
    """Return all that the module ``status_info`` reports as problems or advises for a database, as one text."""
    names = {"contexts": make_contexts(lab), "namespace": NAMESPACE, "name": name, "request_timeout": 60}
    report = call_module("status_info", {**names, **options})["status_report"]
    return "\n".join(report["summary"] + report["problems"])


def test_status_misses_the_copies_of_databases_in_the_inventory(lab: Lab) -> None:
    leave(lab, "uncopied", copies=["k8s-1"], volumes=[])
    components = [{"name": "etcd", "componentDef": "etcd-3", "replicas": 3}]
    with create_objects(lab, "control", make_cluster(NAMESPACE, "uncopied", "k8s-1,k8s-2", componentSpecs=components)):
        missing = f"(k8s-.): ConfigMap {NAMESPACE}/uncopied-cluster-copy is missing"
        assert re.findall(missing, read_problems(lab, "uncopied", everything=True)) == ["k8s-2"]
        assert not re.search(missing, read_problems(lab, "uncopied"))  # it may not be in the inventory
        undeclared = read_problems(lab, "other", everything=True)
        assert "uncopied" in undeclared and not re.search(missing, undeclared)


def test_control_plane_with_an_invalid_record_of_marks_does_not_look_dead(lab: Lab) -> None:
    metadata = {"namespace": NAMESPACE, "name": MARKS_CONFIG_MAP}
    record = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"marks": "{"}}
    with create_objects(lab, "control", record):
        text = read_problems(lab, "any", operator_namespace=NAMESPACE)
    assert f"control: cannot read ConfigMap {NAMESPACE}/{MARKS_CONFIG_MAP}: its content is invalid" in text
    assert "it does not respond" not in text
