"""Test which objects in a returned context are orphans, and how they are adopted or deleted."""

import itertools
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.orphans import (
    _make_cluster,
    adopt_orphans,
    delete_orphans,
    plan_removals,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.orphans import (
    ADOPTED_LABEL,
    KINDS,
    Cluster,
    Orphan,
    find_orphans,
    find_remains,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import DATABASE_LABEL
from helpers.kubeblocks import COMPONENT, INSTANCE, POD, TEMPLATE, make_cluster, make_object

A, B, C = CONTEXTS = ("k8s-1", "k8s-2", "k8s-3")
CLUSTER_DELETED, COMPONENT_DELETED = "its Cluster old was deleted", "its component proxy was deleted"
NO_MEMBER, NO_ORDINAL = "its Cluster away has no member here", "etcd-etcd has no member 3 any more"


def make_database(name: str, component: str, replicas: int, placement: tuple[str, ...] = CONTEXTS) -> Database:
    """Return one component of a Cluster in the namespace ``db``."""
    return Database("db", name, component, placement, replicas)


CLUSTERS = {
    "db/etcd": Cluster(CONTEXTS, {"etcd": make_database("etcd", "etcd", 3)}),
    "db/away": Cluster((A, C), {"etcd": make_database("away", "etcd", 3, (A, C))}),
    "other/apart": Cluster((A, C), {"etcd": Database("other", "apart", "etcd", (A, C), 3)}),
}
ONLY_WORKLOAD = {INSTANCE: "", COMPONENT: ""}

# Name → an object in k8s-2, why it is an orphan; empty if it is not.
CASES: dict[str, tuple[dict[str, Any], str]] = {
    "a member": (make_object("Pod", "etcd-etcd-1"), ""),
    "a member after the placement was reordered": (make_object("Pod", "etcd-etcd-2"), ""),
    "a member beyond the replicas": (make_object("Pod", "etcd-etcd-3"), NO_ORDINAL),
    "a member with two digits": (make_object("Pod", "etcd-etcd-10"), "etcd-etcd has no member 10 any more"),
    "a member of an instance template": (make_object("Pod", "etcd-etcd-big-7"), ""),
    "a Pod of another name": (make_object("Pod", "7"), ""),
    "a member of a deleted Cluster": (make_object("Pod", "old-etcd-1", "old"), CLUSTER_DELETED),
    "a member of a Cluster without a member here": (make_object("Pod", "away-etcd-1", "away"), NO_MEMBER),
    "a member of a deleted component": (make_object("Pod", "etcd-proxy-0", component="proxy"), COMPONENT_DELETED),
    "a Cluster of the same name in another namespace": (
        make_object("Pod", "etcd-etcd-1", namespace="other"),
        "its Cluster etcd was deleted",
    ),
    "created for another context": (make_object("Pod", "old-etcd-1", "old", context="k8s-22"), ""),
    "created for this context and others": (
        make_object("Pod", "old-etcd-1", "old", context="k8s-1,k8s-2"),
        CLUSTER_DELETED,
    ),
    "created by the context's own operator": (make_object("Pod", "old-etcd-1", "old", context=""), ""),
    "adopted": (make_object("Pod", "old-etcd-1", "old", labels=ADOPTED_LABEL), ""),
    "not adopted": (
        make_object("Pod", "old-etcd-1", "old", labels=dict.fromkeys(ADOPTED_LABEL, "false")),
        CLUSTER_DELETED,
    ),
    "a claim": (make_object("PersistentVolumeClaim", "data-etcd-etcd-1", labels={TEMPLATE: "data"}), ""),
    "a claim beyond the replicas": (
        make_object("PersistentVolumeClaim", "data-etcd-etcd-3", labels={TEMPLATE: "data"}),
        NO_ORDINAL,
    ),
    "a claim beyond the replicas, by its Pod label": (
        make_object("PersistentVolumeClaim", "x", labels={POD: "etcd-etcd-3"}),
        NO_ORDINAL,
    ),
    "a claim without a template": (make_object("PersistentVolumeClaim", "data-etcd-etcd-3"), ""),
    "a claim of a deleted Cluster": (
        make_object("PersistentVolumeClaim", "data-old-etcd-1", "old", labels={TEMPLATE: "data"}),
        CLUSTER_DELETED,
    ),
    "a member's Service": (make_object("Service", "etcd-etcd-0", selector={POD: "etcd-etcd-0"}), ""),
    "a Service of a member beyond the replicas": (
        make_object("Service", "x", selector={POD: "etcd-etcd-3"}),
        NO_ORDINAL,
    ),
    "a Service with a number": (make_object("Service", "etcd-etcd-2379", selector={"a": "b"}), ""),
    "a Service without a selector": (make_object("Service", "etcd-etcd-3"), ""),
    "a Service of a member of a deleted Cluster": (
        make_object("Service", "old-etcd-0", "old", selector={POD: "old-etcd-0"}),
        CLUSTER_DELETED,
    ),
    "a Service of a Cluster": (make_object("Service", "etcd-all", component=""), ""),
    "a Service of a deleted Cluster": (make_object("Service", "old-all", "old", component=""), CLUSTER_DELETED),
    "a Service of a Cluster without a member here": (
        make_object("Service", "away-all", "away", component=""),
        NO_MEMBER,
    ),
    "a headless Service": (make_object("Service", "etcd-etcd-headless", labels=ONLY_WORKLOAD), ""),
    "a headless Service of a deleted component": (
        make_object("Service", "old-etcd-headless", "old", labels=ONLY_WORKLOAD),
        "its component old-etcd was deleted",
    ),
    "a headless Service of a Cluster without a member here": (
        make_object("Service", "away-etcd-headless", "away", labels=ONLY_WORKLOAD),
        "the Cluster of away-etcd has no member here",
    ),
    "a headless Service in another namespace": (
        make_object("Service", "etcd-etcd-headless", namespace="other", labels=ONLY_WORKLOAD),
        "its component etcd-etcd was deleted",
    ),
    "a ConfigMap": (make_object("ConfigMap", "etcd-etcd-env"), ""),
    "a ConfigMap that ends with a number": (make_object("ConfigMap", "etcd-etcd-7"), ""),
    "a ConfigMap of a deleted Cluster": (make_object("ConfigMap", "old-etcd-env", "old"), CLUSTER_DELETED),
    "a ConfigMap of a deleted component": (
        make_object("ConfigMap", "etcd-proxy-env", component="proxy"),
        COMPONENT_DELETED,
    ),
    "a ConfigMap without labels of a Cluster": (make_object("ConfigMap", "x", "", ""), ""),
    "a Secret": (make_object("Secret", "etcd-etcd-account-root"), ""),
    "a Secret of a deleted Cluster": (make_object("Secret", "old-etcd-account-root", "old"), CLUSTER_DELETED),
    "a ServiceAccount": (make_object("ServiceAccount", "kb-etcd-3"), ""),
    "a ServiceAccount that other Clusters may use": (make_object("ServiceAccount", "kb-etcd-3", "old"), ""),
    "a RoleBinding that other Clusters may use": (make_object("RoleBinding", "kb-etcd-3-pod", "away"), ""),
    "a ServiceAccount that no Cluster can use": (
        make_object("ServiceAccount", "kb-etcd-3", "old", namespace="other"),
        CLUSTER_DELETED,
    ),
    "a RoleBinding of a Cluster without a member here": (
        make_object("RoleBinding", "kb-etcd-3-pod", "apart", namespace="other"),
        "its Cluster apart has no member here",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_orphans(name: str) -> None:
    body, reason = CASES[name]
    metadata = body["metadata"]
    expected = (
        [Orphan(body["kind"], metadata["namespace"], metadata["name"], reason, metadata["uid"])] if reason else []
    )
    assert find_orphans([body], CLUSTERS, B) == expected


def test_orphans_without_clusters() -> None:
    orphans = find_orphans([body for body, _ in CASES.values()], {}, B)
    others = (
        "created for another context",
        "created by the context's own operator",
        "adopted",
        "a ConfigMap without labels of a Cluster",
    )
    assert len(orphans) == len(CASES) - len(others)


def test_order_and_names_of_orphans() -> None:
    bodies = [make_object(kind, f"{name}-{kind.lower()}", "old") for kind in sorted(KINDS) for name in "ba"]
    orphans = find_orphans(bodies, {}, B)
    assert [orphan.kind for orphan in orphans][::2] == list(KINDS)
    assert [str(orphan) for orphan in orphans[:3]] == ["Service db/a-service", "Service db/b-service", "Pod db/a-pod"]


SHARED = ("RoleBinding", "ServiceAccount")


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("cluster", ["gone/old", "db/etcd"])
def test_remains_of_deleted_clusters(cluster: str, kind: str) -> None:
    """Check that a deleted Cluster that still has a Pod or a volume keeps all its objects, in all contexts."""
    namespace, name = cluster.split("/")
    service, other = (
        make_object(each, f"{name}-{number}", name, namespace=namespace, context=f"{A},{B}")
        for number, each in enumerate(("Service", kind))
    )
    for contexts in itertools.product([(), (service,), (other,), (service, other)], repeat=2):
        objects = dict(zip((A, B), contexts, strict=True))
        has_members = kind in ("Pod", "PersistentVolumeClaim") and any(other in bodies for bodies in contexts)
        found = {context: len(orphans) for context, orphans in find_remains(objects, CLUSTERS, "").items()}
        is_left = cluster not in CLUSTERS and not has_members
        counts = {context: sum(body["kind"] not in SHARED for body in bodies) for context, bodies in objects.items()}
        expected = {context: count for context, count in counts.items() if count}
        assert found == (expected if is_left else {}), objects


@pytest.mark.parametrize("workload", ["db/etcd-etcd", "db/old-etcd", "db/new-etcd", "db/running-etcd"])
def test_services_for_clients_of_deleted_clusters(workload: str) -> None:
    """Check that only the Services of a database that is gone for good count as remains.

    The Services of a database that is created again are kept, so that clients can use the same addresses.
    """
    namespace, name = workload.split("/")
    metadata = {"namespace": namespace, "name": "x", "uid": "1", "labels": {DATABASE_LABEL: name}}
    pod = make_object("Pod", "running-etcd-0", "running")  # its Cluster is not taken over yet
    objects = {A: [{"kind": "Service", "metadata": metadata}], B: [pod]}
    found = find_remains(objects, CLUSTERS, "db/new-etcd")
    assert {context: list(map(str, orphans)) for context, orphans in found.items()} == (
        {A: ["Service db/x"]} if workload == "db/old-etcd" else {}
    )


def list_possible_members(replicas: int, placement: tuple[str, ...]) -> set[tuple[int, str]]:
    """Return each pair of ordinal and context that a member can have, under any order of the placement.

    KubeBlocks does not move a member if the placement is reordered later.
    """
    orders = itertools.permutations(placement)
    return {(ordinal, order[ordinal % len(order)]) for order in orders for ordinal in range(replicas)}


def test_members_of_all_small_databases() -> None:
    placements = [each for size in (1, 2, 3) for each in itertools.permutations(CONTEXTS, size)]
    counts = {True: 0, False: 0}
    for replicas, placement, ordinal, context in itertools.product(range(6), placements, range(8), CONTEXTS):
        clusters = {"db/etcd": Cluster(placement, {"etcd": make_database("etcd", "etcd", replicas, placement)})}
        pod = make_object("Pod", f"etcd-etcd-{ordinal}", context=context)
        claim = make_object(
            "PersistentVolumeClaim", f"data-etcd-etcd-{ordinal}", labels={TEMPLATE: "data"}, context=context
        )
        shared = make_object("ConfigMap", f"etcd-etcd-{ordinal}", context=context)
        expected = (ordinal, context) in list_possible_members(replicas, placement)
        kinds = {orphan.kind for orphan in find_orphans([pod, claim, shared], clusters, context)}
        assert (kinds & {"Pod", "PersistentVolumeClaim"} == set()) is expected
        assert ("ConfigMap" in kinds) is (context not in placement)
        counts[expected] += 1
        # A member that the current placement puts here is never an orphan.
        current = clusters["db/etcd"].components["etcd"]
        assert expected or pod["metadata"]["name"] not in current.members_in(context)
    assert min(counts.values()) > 400


def make_component(name: str, owner: str = "etcd", **spec: Any) -> dict[str, Any]:
    """Return a Component object of the Cluster ``owner`` in the namespace ``db``, with this spec."""
    labels = {INSTANCE: owner, COMPONENT: name}
    return {"metadata": {"namespace": "db", "name": f"{owner}-{name}", "labels": labels}, "spec": spec}


# Name → spec of the Cluster, existing Components, number of possible ordinals of each component.
COMPONENTS: dict[str, tuple[dict[str, Any], list[dict[str, Any]], dict[str, int]]] = {
    "one component": ({}, [], {"etcd": 3}),
    "the Component has other replicas": ({}, [make_component("etcd", replicas=5)], {"etcd": 3}),
    "a component is being deleted": ({}, [make_component("proxy", replicas=2)], {"etcd": 3, "proxy": 2}),
    "a Component of another Cluster": ({}, [make_component("proxy", "etc", replicas=2)], {"etcd": 3}),
    "shards": (
        {"componentSpecs": None, "shardings": [{"name": "part", "shards": 1, "template": {"replicas": 2}}]},
        [make_component("part-x7k", replicas=2)],
        {"part-x7k": 2},
    ),
    "an offline instance": (
        {"componentSpecs": [{"name": "etcd", "replicas": 2, "offlineInstances": ["etcd-etcd-0"]}]},
        [],
        {"etcd": 3},
    ),
    "offline instances of a shard": (
        {},
        [make_component("s", replicas=1, offlineInstances=["a", "b"])],
        {"etcd": 3, "s": 3},
    ),
    "ordinals chosen by the user": (
        {"componentSpecs": [{"name": "etcd", "replicas": 1, "ordinals": {"discrete": [900]}}]},
        [make_component("s", replicas=1, flatInstanceOrdinal=True)],
        {"etcd": 2**31, "s": 2**31},
    ),
    "no components": ({"componentSpecs": []}, [], {}),
}


@pytest.mark.parametrize("name", COMPONENTS)
def test_components_of_a_cluster(name: str) -> None:
    spec, components, expected = COMPONENTS[name]
    cluster = _make_cluster(make_cluster("db", "etcd", ",".join(CONTEXTS), **spec), components)
    assert list(cluster.placement) == list(CONTEXTS)
    assert {name: database.replicas for name, database in cluster.components.items()} == expected
    assert all(database.workload == f"etcd-{name}" for name, database in cluster.components.items())


def test_cluster_without_placement() -> None:
    body = make_cluster("db", "etcd")
    del body["metadata"]["annotations"]
    assert list(_make_cluster(body, []).placement) == []


def test_only_listed_claims_are_deleted() -> None:
    bodies = [make_object(kind, f"{name}-{kind.lower()}", "old") for kind in sorted(KINDS) for name in "ab"]
    orphans = find_orphans(bodies, {}, B)
    claim = "db/b-persistentvolumeclaim"
    listed = {claim, "db/a-pod", "other/a-persistentvolumeclaim"}
    steps = [step.result() for step in plan_removals(orphans[::-1], listed)]
    assert [step["kind"] for step in steps] == [kind for kind in KINDS for _ in "ab"][:-1]
    assert f"{steps[-1]['namespace']}/{steps[-1]['name']}" == claim
    assert {step["method"] for step in steps} == {"delete"}
    assert plan_removals([], {claim}) == []


def test_no_requests_without_orphans() -> None:
    client: Any = None
    assert delete_orphans(client, [], {"db/x"}) == adopt_orphans(client, []) == {"changed": False, "objects": []}
