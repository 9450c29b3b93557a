"""Test how orphans are found, adopted and deleted, on real API servers."""

import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover import orphans as _orphans
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.orphans import (
    KINDS,
    Orphan,
    find_orphans,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import collection_path, object_path
from helpers.kubeblocks import (
    APPS,
    COMPONENT,
    INSTANCE,
    POD,
    TEMPLATE,
    install_crds,
    make_client,
    make_cluster,
    make_manifest,
    make_namespace,
    make_object,
)
from helpers.objects import await_default_account, delete_namespace
from helpers.playbooks import AuditLog, kubectl
from helpers.waiting import wait_for
from lab.settings import Lab

NAMESPACE, CONTEXT = "orphans", "k8s-2"
ALL = "k8s-1,k8s-2,k8s-3"
COMPONENT_FINALIZER, WORKLOAD_FINALIZER = (
    "component.kubeblocks.io/finalizer",
    "instanceset.workloads.kubeblocks.io/finalizer",
)
OTHER_FINALIZER = "lab.invalid/kept"
CLAIMS = {f"{NAMESPACE}/data-old-etcd-1", f"{NAMESPACE}/data-etcd-etcd-4"}


def make_body(kind: str, name: str, cluster: str = "etcd", component: str = "etcd", **fields: Any) -> dict[str, Any]:
    """Return an object that KubeBlocks has made for a component of a Cluster, in the namespace of the tests."""
    return make_object(kind, name, cluster, component, namespace=NAMESPACE, **fields)


def make_database_objects(cluster: str, *ordinals: int) -> list[dict[str, Any]]:
    """Return the objects that k8s-2 has of a database whose members with these ordinals run there."""
    base, no_cluster = f"{cluster}-etcd", {INSTANCE: "", COMPONENT: ""}
    bodies = [
        make_manifest(
            make_body("Service", f"{base}-headless", cluster, labels=no_cluster, selector={"a": "b"}),
            WORKLOAD_FINALIZER,
        ),
        make_manifest(make_body("ConfigMap", f"{base}-env", cluster), COMPONENT_FINALIZER),
        make_manifest(make_body("Secret", f"{base}-account-root", cluster), COMPONENT_FINALIZER),
        make_manifest(make_body("ServiceAccount", f"kb-{cluster}", cluster)),
        make_manifest(make_body("RoleBinding", f"kb-{cluster}-pod", cluster)),
    ]
    for pod in (f"{base}-{ordinal}" for ordinal in ordinals):
        bodies += [
            make_manifest(make_body("Service", pod, cluster, selector={POD: pod}), COMPONENT_FINALIZER),
            make_manifest(make_body("Pod", pod, cluster)),
            make_manifest(make_body("PersistentVolumeClaim", f"data-{pod}", cluster, labels={TEMPLATE: "data"})),
        ]
    return bodies


def make_all_objects() -> list[dict[str, Any]]:
    """Return the objects that the data plane has at the start of each test.

    They belong to an existing database with a member beyond its replicas, to a deleted database, and to a shard.
    """
    shard = make_manifest(make_body("Pod", "split-part-x7k-1", "split", "part-x7k"))
    return [*make_database_objects("etcd", 1, 4), *make_database_objects("old", 1), shard]


def describe(body: dict[str, Any]) -> str:
    """Return the kind, namespace and name of an object, such as ``Pod orphans/etcd-etcd-1``."""
    return f"{body['kind']} {NAMESPACE}/{body['metadata']['name']}"


@dataclass(frozen=True)
class Setup:
    """Hold the clients of the control plane with its Clusters, and of the data plane with their objects."""

    lab: Lab
    control: Client
    data: Client

    def find_orphans(self) -> list[Orphan]:
        """Return the orphans that the data plane has now."""
        objects = _orphans.list_kubeblocks_objects(self.data)
        return find_orphans(objects, _orphans.read_clusters(self.control), CONTEXT)

    def list_names(self) -> set[str]:
        """Return ``Kind namespace/name`` for each object of KubeBlocks in the data plane's test namespace."""
        bodies = [
            body for body in _orphans.list_kubeblocks_objects(self.data) if body["metadata"]["namespace"] == NAMESPACE
        ]
        return {describe(body) for body in bodies}

    def create_missing(self) -> list[dict[str, Any]]:
        """Create those objects of the tests that the data plane does not have, and return them."""
        existing = self.list_names()
        return [self.create(body) for body in make_all_objects() if describe(body) not in existing]

    def create(self, body: dict[str, Any]) -> dict[str, Any]:
        """Create an object in the data plane, and return it as the API server has saved it."""
        created: dict[str, Any] = self.data.create(object_path(body).rpartition("/")[0], body)
        return created


@pytest.fixture(scope="module")
def clusters(api_lab: Lab) -> Iterator[Setup]:
    """Yield a ``Setup`` whose control plane has the CRDs and Clusters that all tests share."""
    setup = Setup(api_lab, make_client(api_lab), make_client(api_lab, CONTEXT))
    with install_crds(setup.control):
        create_clusters(setup)
        await_default_account(setup.data, NAMESPACE)
        yield setup
        delete_objects(setup)
        for context in ("control", CONTEXT):
            delete_namespace(api_lab, context, NAMESPACE)


def create_clusters(setup: Setup) -> None:
    """Create the namespace of the tests in both clusters, and two Clusters in the control plane.

    One Cluster has components. The other has a shard, whose Component is created too, because the spec of a Cluster
    does not name the Components of its shards.
    """
    for client in (setup.control, setup.data):
        client.apply(f"/api/v1/namespaces/{NAMESPACE}", make_namespace(NAMESPACE))
    clusters = f"{APPS}/namespaces/{NAMESPACE}/clusters"
    setup.control.create(clusters, make_cluster(NAMESPACE, "etcd", ALL))
    sharding = [{"name": "part", "shards": 1, "template": {"replicas": 3, "componentDef": "x"}}]
    setup.control.create(clusters, make_cluster(NAMESPACE, "split", ALL, componentSpecs=None, shardings=sharding))
    shard = {"namespace": NAMESPACE, "name": "split-part-x7k", "labels": {INSTANCE: "split", COMPONENT: "part-x7k"}}
    body = {"apiVersion": "apps.kubeblocks.io/v1", "kind": "Component", "metadata": shard}
    setup.control.create(clusters.replace("clusters", "components"), {**body, "spec": {"compDef": "x", "replicas": 3}})


@pytest.fixture
def setup(clusters: Setup) -> Iterator[Setup]:
    """Yield a ``Setup`` whose data plane has all objects of the tests, and delete the objects afterwards."""
    clusters.create_missing()
    yield clusters
    delete_objects(clusters)


def delete_objects(setup: Setup) -> None:
    """Delete the tests' objects in the data plane regardless of finalizers, and wait until they are gone."""
    for body in _orphans.list_kubeblocks_objects(setup.data):
        if body["metadata"]["namespace"] == NAMESPACE:
            with suppress(ApiError):  # a PersistentVolumeClaim may be deleted at any moment
                setup.data.patch(object_path(body), {"metadata": {"finalizers": None}})
            setup.data.delete(object_path(body))
    wait_for(setup.list_names, lambda names: not names)


def add_namespace(*names: str) -> list[str]:
    """Insert the namespace of the tests into each name, so that ``Pod a`` becomes ``Pod orphans/a``."""
    return [f"{name.replace(' ', f' {NAMESPACE}/')}" for name in names]


OLD = add_namespace(
    "Service old-etcd-1",
    "Service old-etcd-headless",
    "Pod old-etcd-1",
    "ConfigMap old-etcd-env",
    "Secret old-etcd-account-root",
    "PersistentVolumeClaim data-old-etcd-1",
)
# The ServiceAccount and its RoleBinding are no orphans, because the existing database may still use them.
SCALED_IN = add_namespace("Service etcd-etcd-4", "Pod etcd-etcd-4", "PersistentVolumeClaim data-etcd-etcd-4")


def test_orphans_and_reasons(setup: Setup) -> None:
    audit = AuditLog(setup.lab)
    orphans = setup.find_orphans()
    assert {str(each) for each in orphans} == {*OLD, *SCALED_IN}
    reasons = {str(each): each.reason for each in orphans}
    assert reasons[OLD[0]] == "its Cluster old was deleted"
    assert reasons[OLD[1]] == "its component old-etcd was deleted"
    assert {reasons[each] for each in SCALED_IN} == {"etcd-etcd has no member 4 any more"}
    assert (audit.count(CONTEXT)["list"], audit.count("control")["list"]) == (len(KINDS) + 2, 2)  # two for 0.9
    assert not any(audit.writes().values())


def test_secret_values_are_not_read(setup: Setup) -> None:
    objects = _orphans.list_kubeblocks_objects(setup.data)
    secrets = [body for body in objects if body["kind"] == "Secret"]
    assert secrets
    assert all(set(body) <= {"apiVersion", "kind", "metadata"} for body in secrets)


def test_api_server_without_clusters(setup: Setup) -> None:
    with pytest.raises(ModuleError, match="k8s-2: cannot list clusters: this API server does not have this kind"):
        _orphans.read_clusters(setup.data)


def test_adopted_orphans_are_kept_and_not_reported_again(setup: Setup) -> None:
    chosen = [each for each in setup.find_orphans() if str(each) in SCALED_IN]
    result = _orphans.adopt_orphans(setup.data, chosen)
    assert [(step["kind"], step["method"]) for step in result["objects"]] == [(each.kind, "apply") for each in chosen]
    assert result["changed"]
    assert result["diff"][0]["after"]["metadata"]["labels"] == {"kubeblocks.multicluster/adopted": "true"}
    assert {str(each) for each in setup.find_orphans()} == set(OLD)
    pod = setup.data.get(f"/api/v1/namespaces/{NAMESPACE}/pods/etcd-etcd-4")
    assert pod["metadata"]["labels"][COMPONENT] == "etcd"
    managers = [entry["manager"] for entry in pod["metadata"]["managedFields"]]
    assert "kubeblocks.multicluster" in managers


def test_deletion(setup: Setup) -> None:
    before, audit = setup.list_names(), AuditLog(setup.lab)
    chosen = setup.find_orphans()
    result = _orphans.delete_orphans(setup.data, chosen, CLAIMS)
    assert [step["kind"] for step in result["objects"]] == [each.kind for each in chosen]
    assert {step["method"] for step in result["objects"]} == {"delete"}
    await_deletion(setup, {*OLD, *SCALED_IN})
    assert setup.list_names() == before - {*OLD, *SCALED_IN}
    writes = audit.writes()
    deleted = [word.rsplit("/", 2)[1] for word in writes.pop(CONTEXT) if word.startswith("delete ")]
    assert deleted == [collection_path(KINDS[each.kind], each.kind).rpartition("/")[2] for each in chosen]
    assert not any(writes.values())
    assert setup.find_orphans() == []
    assert _orphans.delete_orphans(setup.data, [], CLAIMS)["changed"] is False


def await_deletion(setup: Setup, names: set[str]) -> None:
    """Wait until none of these objects exists in the data plane.

    Kubernetes deletes a PersistentVolumeClaim only after it has seen that no Pod uses it.
    """
    wait_for(lambda: names & setup.list_names(), lambda left: not left)


def test_claims_are_deleted_only_by_name(setup: Setup) -> None:
    _orphans.delete_orphans(
        setup.data, setup.find_orphans(), {f"{NAMESPACE}/data-old-etcd-1", f"{NAMESPACE}/data-etcd-etcd-1"}
    )
    await_deletion(setup, {*OLD})
    assert [str(each) for each in setup.find_orphans()] == [SCALED_IN[-1]]
    claims = kubectl(setup.lab, CONTEXT, "get", "pvc", "-n", NAMESPACE, "-o", "name").split()
    assert claims == [f"persistentvolumeclaim/data-etcd-etcd-{ordinal}" for ordinal in (1, 4)]


def test_other_finalizers_are_kept(setup: Setup) -> None:
    body = setup.create(
        make_manifest(
            make_body("ConfigMap", "old-config", "old"), COMPONENT_FINALIZER, OTHER_FINALIZER, WORKLOAD_FINALIZER
        )
    )
    setup.data.delete(object_path(body))  # as a user or the garbage collector may have done
    _orphans.delete_orphans(setup.data, [each for each in setup.find_orphans() if each.name == "old-config"], ())
    assert setup.data.get(object_path(body))["metadata"]["finalizers"] == [OTHER_FINALIZER]


class Killed(Exception):
    """Signal that the simulated run was killed."""


class KilledClient(Client):
    """Simulate a killed run, by raising ``Killed`` after ``writes_left`` patches and deletions."""

    writes_left = 0

    def _request_object(self, verb: str, path: str, **more: Any) -> Any:
        if verb in ("patch", "delete"):
            if not self.writes_left:
                raise Killed
            self.writes_left -= 1
        return super()._request_object(verb, path, **more)


def test_next_run_completes_killed_run(setup: Setup) -> None:
    before, client = setup.list_names(), KilledClient(setup.data.config)
    for writes in range(50):
        client.writes_left = writes
        try:
            _orphans.delete_orphans(client, setup.find_orphans(), CLAIMS)
        except Killed:
            _orphans.delete_orphans(setup.data, setup.find_orphans(), CLAIMS)
            await_deletion(setup, {*OLD, *SCALED_IN})
            assert setup.list_names() == before - {*OLD, *SCALED_IN}
            setup.create_missing()
        else:
            break
    assert 12 < writes < 20


def test_objects_created_again_are_not_changed(setup: Setup) -> None:
    chosen = [each for each in setup.find_orphans() if each.kind in ("Pod", "ConfigMap")]
    for each in chosen:
        path = f"{collection_path(KINDS[each.kind], each.kind, each.namespace)}/{each.name}"
        setup.data.patch(path, {"metadata": {"finalizers": None}})
        setup.data.delete(path)
    created = setup.create_missing()
    assert len(created) == len(chosen)
    audit = AuditLog(setup.lab)
    _orphans.delete_orphans(setup.data, chosen, ())
    _orphans.adopt_orphans(setup.data, chosen)
    assert audit.writes()[CONTEXT] == []
    for body in created:
        assert setup.data.get(object_path(body))["metadata"]["uid"] == body["metadata"]["uid"]


class ConcurrentClient(Client):
    """Simulate another client that changes one of the ``concurrent`` objects after each list request.

    An object with the key ``new`` is deleted and replaced by the value of that key. Others get an annotation.
    """

    def __init__(self, client: Client, concurrent: list[dict[str, Any]]) -> None:
        super().__init__(client.config)
        self.concurrent = concurrent

    def list(self, path: str, **more: Any) -> list[dict[str, Any]]:
        """List objects, then change or replace the last ``concurrent`` object, and return the outdated list."""
        objects = super().list(path, **more)
        if self.concurrent:
            body = self.concurrent.pop()
            new = body.get("new")
            change = {"finalizers": None} if new else {"annotations": {"lab.invalid/at": str(time.time())}}
            self.patch(object_path(body), {"metadata": change})
            if new:
                self.delete(object_path(body))
                self.create(path, new)
        return objects


def test_conflicts_are_retried(setup: Setup) -> None:
    body = make_body("ConfigMap", "old-etcd-env", "old")
    chosen = [each for each in setup.find_orphans() if each.name == "old-etcd-env"]
    _orphans.delete_orphans(ConcurrentClient(setup.data, [body] * 3), chosen, ())
    assert setup.data.get(object_path(body)) is None
    with pytest.raises(ApiError, match=r"k8s-2: cannot patch configmaps orphans/etcd-etcd-env: .* modified"):
        existing = setup.data.get(object_path(make_body("ConfigMap", "etcd-etcd-env")))
        orphan = Orphan("ConfigMap", NAMESPACE, "etcd-etcd-env", "", existing["metadata"]["uid"])
        _orphans.delete_orphans(
            ConcurrentClient(setup.data, [make_body("ConfigMap", "etcd-etcd-env")] * 9), [orphan], ()
        )


ACTIONS: dict[str, Callable[[Client, list[Orphan]], Any]] = {
    "delete": lambda client, chosen: _orphans.delete_orphans(client, chosen, ()),
    "adopt": _orphans.adopt_orphans,
}


@pytest.mark.parametrize("action", ACTIONS)
@pytest.mark.parametrize("kind", ["Pod", "ConfigMap"])
def test_object_replaced_before_action_is_not_changed(setup: Setup, kind: str, action: str) -> None:
    old = next(body for body in make_database_objects("old", 1) if body["kind"] == kind)
    chosen = [each for each in setup.find_orphans() if each.kind == kind and each.name == old["metadata"]["name"]]
    ACTIONS[action](ConcurrentClient(setup.data, [{**old, "new": old}]), chosen)
    current = setup.data.get(object_path(old))
    assert current["metadata"]["uid"] != chosen[0].uid
    assert "kubeblocks.multicluster/adopted" not in current["metadata"]["labels"]
    assert current["metadata"].get("finalizers", []) == old["metadata"]["finalizers"]
