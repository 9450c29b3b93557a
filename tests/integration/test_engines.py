"""Test that the general modules work with another engine.

The engine is made up, and its members are Pods without a node.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import ENGINES, list_databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.observe import HealthReport
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import save_copy
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import Databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.engine import (
    Dependence,
    Engine,
    Parts,
    Takeover,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.leader import LeaderMove
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import (
    parse_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.leader import Candidate
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import (
    ListedMember,
    MemberSample,
    MemberState,
    MemberView,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    Member,
)
from helpers.kubeblocks import install_crds, make_client, make_cluster, make_manifest, make_namespace, make_object
from helpers.objects import create_objects
from helpers.playbooks import call_module, make_contexts
from helpers.preflight import DATA_PLANES
from lab.settings import Lab

NAMESPACE = "engines"
TOY = {"name": "toy", "componentDef": "toy-1", "replicas": 3}
CLUSTER = make_cluster(NAMESPACE, "one", ",".join(DATA_PLANES), componentSpecs=[TOY])
PODS = [f"one-toy-{number}" for number in range(3)]


class ToyLeaderMove(LeaderMove):
    """Simulate the move of a leader for the made-up engine."""

    def read_candidates(self) -> list[Candidate]:
        """Return all members as ready voters, with the first member as the leader."""
        return [
            Candidate(
                pod, self.database.get_context(pod), id=pod[-1], is_leader=pod == PODS[0], is_voter=True, is_ready=True
            )
            for pod in self.database.pods
        ]

    def hand_over(self, leader: Candidate, target: Candidate) -> Candidate:
        """Raise a ModuleError that names both members, so that a test sees which move was requested."""
        raise ModuleError(f"{leader.pod} was asked for {target.pod}")


class Toy(Engine):
    """Implement a made-up engine with fixed answers, whose databases depend on a coordinator."""

    name = definition = "toy"
    client_port, peer_port = 7000, 7001
    leader_move = ToyLeaderMove
    parts = Parts(
        dependence=Dependence(lambda _cluster: f"{NAMESPACE}/store", str, lambda *_: [], lambda *_: [], lambda *_: {}),
        takeover=Takeover(
            lambda *_: ["toys stay with their owner"], lambda _control, _clients, cluster, _namespace: cluster
        ),
    )

    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState:
        """Return the state of a healthy member that reports the first member as the leader."""
        listed: ListedMember = {
            "id": "1",
            "name": PODS[0],
            "learner": False,
            "peer_urls": [],
            "client_urls": ["toy://127.0.0.1"],
        }
        return {
            "cluster_id": "1",
            "member_id": str(PODS.index(pod) + 1),
            "leader_id": "1",
            "version": "1",
            "linearizable": True,
            "members": [listed],
        }

    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Return one problem with the number of samples, so that a test sees that this engine was asked."""
        return [f"{len(samples)} toys"]

    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """Return a command that does nothing."""
        return ["true"]

    def parse_probe(self, text: str) -> MemberView:
        """Raise AssertionError, because a Pod without a node never runs the probe."""
        raise AssertionError("a Pod without a node runs no command")

    def find_alarms(self, samples: Sequence[MemberSample]) -> list[str]:
        """Return no alarms."""
        return []

    find_warnings = find_alarms

    def find_unfinished_change(self, cluster: Mapping[str, Any], samples: Sequence[MemberSample]) -> list[str]:
        """Report that no change is unfinished."""
        return []

    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Return the spec of a Pod with one container of this image."""
        return {"containers": [{"name": "toy", "image": image}]}

    def check_replicas(self, replicas: int) -> list[Finding]:
        """Accept any number of members."""
        return []

    def check_placement(self, *_placement: Any, **_named: Any) -> list[Finding]:
        """Accept any placement."""
        return []


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Register the made-up engine, and yield the lab with one database of that engine.

    Each data plane has a copy of the Cluster, and the Pod of a member whose status says that it runs.
    """
    ENGINES.append(Toy())
    with install_crds(make_client(api_lab)), ExitStack() as stack:
        for node in api_lab.nodes:
            stack.enter_context(create_objects(api_lab, node.name, make_namespace(NAMESPACE)))
        make_client(api_lab).apply(object_path(CLUSTER), CLUSTER)
        for context, name in zip(DATA_PLANES, PODS, strict=True):
            client, labels = make_client(api_lab, context), parse_database(CLUSTER, "toy").labels
            pod = make_manifest(make_object("Pod", name, "one", namespace=NAMESPACE, context=context, labels=labels))
            client.apply(object_path(pod), pod)
            status = {"containerStatuses": [{"name": "toy", "state": {"running": {}}}]}
            client.patch(f"{object_path(pod)}/status", {"status": status})
            save_copy(client, CLUSTER, dry_run=False)
        yield api_lab
        ENGINES.pop()


def call(lab: Lab, module: str, **options: Any) -> dict[str, Any]:
    """Run a module for the database of the made-up engine, and return its result."""
    names = {"namespace": NAMESPACE, "name": "one", "operator_namespace": NAMESPACE}
    return call_module(module, {"contexts": make_contexts(lab), "request_timeout": 60, **names, **options})


def call_in_control_plane(lab: Lab, module: str, **options: Any) -> dict[str, Any]:
    """Run a module for the database of the made-up engine in the control plane's context, and return its result."""
    return call(lab, module, context="control", kubeconfig=str(lab.kubeconfig), **options)


@pytest.mark.parametrize("kubeconfigs", [{}, {"control": "/nowhere"}], ids=["from the Cluster", "no control plane"])
def test_engine_is_found(lab: Lab, kubeconfigs: dict[str, str]) -> None:
    contexts = make_contexts(lab, kubeconfigs=kubeconfigs)
    problem = "3 toys" if kubeconfigs else "engines/one: 3 toys"  # named if the coordinator is shown too
    assert problem in call(lab, "status_info", contexts=contexts)["status_report"]["problems"]
    assert "3 toys" in call(lab, "database_members_info", contexts=contexts)["problems"]
    refused = call(lab, "endpoints_info", contexts=contexts, deadline=60, in_cluster="members", render=["env"])
    assert "toy has no format env" in refused["msg"]
    assert [each["addresses"][0]["port"] for each in refused["endpoints"] if each["leader"]] == [7000]


def test_leader_is_moved_by_the_engine(lab: Lab) -> None:
    moved = call_in_control_plane(lab, "database_leader", avoid=["k8s-1", "k8s-2"])
    assert moved["msg"] == "one-toy-0 was asked for one-toy-2"


def test_what_an_engine_cannot_do_is_refused(lab: Lab, tmp_path: Path) -> None:
    results = [call_in_control_plane(lab, module) for module in ("database_repair", "database_restore")]
    for result in [*results, call(lab, "database_backup", folder=str(tmp_path))]:
        assert "this collection does not do that for toy" in result["msg"]


def test_database_is_as_safe_as_its_coordinator(lab: Lab) -> None:
    store = Database(NAMESPACE, "store", "etcd", definition="etcd-3")
    databases = list_databases(make_client(lab))
    sample: Any = {"databases": Databases([*databases.supported, store], [], databases.clusters)}

    def predict(contexts_of_store: Sequence[str]) -> str | None:
        places = {f"{NAMESPACE}/one toy": DATA_PLANES, store.key: contexts_of_store}
        members = {
            key: [Member(name=each, domain=each, voter=True, healthy=True) for each in places[key]] for key in places
        }
        state = HealthReport([sample], {}, members, {}, "", 0).quorum_without(f"{NAMESPACE}/one toy", ["k8s-2"])
        return state.message if state else None

    assert predict(DATA_PLANES) == (
        "2 of 3 members are healthy, and 2 of 3 of engines/store: if k8s-1 or k8s-3 fails too, writes stop"
    )
    assert predict(["k8s-2"]) == "2 of 3 members are healthy, and 0 of 1 of engines/store: no writes are possible"
    assert predict([]) is None


def test_engine_prevents_a_takeover(lab: Lab) -> None:
    client = make_client(lab)
    client.delete(object_path(CLUSTER))
    try:
        assert "toys stay with their owner" in call_in_control_plane(lab, "cluster_takeover")["msg"]
        assert client.get(object_path(CLUSTER)) is None
    finally:
        client.apply(object_path(CLUSTER), CLUSTER)
