"""Test which databases a new control plane may take over, compared with what its operator would do."""

import re
from collections.abc import Mapping, Sequence
from itertools import permutations, product
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.takeover import (
    FoundMember,
    choose_copy,
    find_members,
    find_misfits,
    find_renamed_contexts,
    list_existing_databases,
    list_expected_owners,
    update_owners,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database

CONTEXTS = ("k8s-1", "k8s-2", "k8s-3")
PLACEMENTS = [placement for length in (1, 2, 3) for placement in permutations(CONTEXTS, length)]


def make_database(placement: Sequence[str], replicas: int) -> Database:
    """Return the etcd ``etcd/one`` with this placement and number of members."""
    return Database("etcd", "one", "etcd", placement, replicas)


def simulate_operator(placement: Sequence[str], replicas: int, existing: Mapping[str, str]) -> tuple[int, int]:
    """Return how many of the existing members an operator would find, and how many new members it would start.

    ``existing`` maps each Pod to its context.
    """
    expected = {f"one-etcd-{number}": placement[number % len(placement)] for number in range(replicas)}
    known = sum(existing.get(pod) == context for pod, context in expected.items())
    return known, replicas - known


@pytest.mark.parametrize("replicas", [1, 2, 3, 5])
def test_all_small_databases(replicas: int) -> None:
    """Check that a take-over is allowed exactly if no member is forgotten and the new members are a minority.

    A minority of new members cannot form an etcd of its own.
    """
    accepted = 0
    for before, requested, asked in product(PLACEMENTS, PLACEMENTS, (1, 2, 3, 5)):
        pods = {f"one-etcd-{number}": before[number % len(before)] for number in range(replicas)}
        for missing in (None, *pods):
            existing = {pod: context for pod, context in pods.items() if pod != missing}
            found = [FoundMember(pod, context) for pod, context in existing.items()]
            known, started = simulate_operator(requested, asked, existing)
            is_safe = known == len(existing) and started < known
            assert (find_misfits(make_database(requested, asked), found) == []) is is_safe, (pods, requested, asked)
            accepted += is_safe
    assert accepted


def test_reasons() -> None:
    database = make_database(CONTEXTS, 3)
    found = [FoundMember("one-etcd-0", "k8s-1"), FoundMember("one-etcd-1", "k8s-3"), FoundMember("one-etcd-4", "k8s-2")]
    assert find_misfits(database, found) == [
        "one-etcd-1 is in k8s-3, and would be in k8s-2",
        "one-etcd-4 is in k8s-2, and would be superfluous",
    ]
    assert find_misfits(database, found[:1])[0].startswith("only 1 of 3 members exist")


def test_pods_that_no_cluster_has() -> None:
    """Check that Pods which somebody has created in one data plane neither prevent a take-over nor are members."""
    database = make_database(CONTEXTS, 3)
    others = [FoundMember("aaa", "k8s-1"), FoundMember("one-etcd-1", "k8s-1")]
    members = [FoundMember(f"one-etcd-{number}", context) for number, context in enumerate(CONTEXTS)]
    assert find_misfits(database, [*members, *others]) == []
    assert find_misfits(database, others) == ["one-etcd-1 is in k8s-1, and would be in k8s-2"]
    assert find_misfits(database, [members[0], others[0]])[0].startswith("only 1 of 3 members exist")


def make_object(kind: str, name: str, owner: str = "", uid: str = "old", cluster: str = "one") -> dict[str, Any]:
    """Return an object of a Cluster that was placed in k8s-1, with an owner of the kind ``owner`` if that is given."""
    labels = {**make_database((), 0).labels, "app.kubernetes.io/instance": cluster}
    references = [{"kind": owner, "name": "one-etcd", "uid": uid, "controller": True}] if owner else []
    annotations = {"apps.kubeblocks.io/multi-cluster-placement": "k8s-1"}
    metadata = {"namespace": "etcd", "name": name, "labels": labels, "annotations": annotations}
    return {"kind": kind, "metadata": {**metadata, "ownerReferences": references}}


def test_members_are_found_by_their_pods_and_volumes() -> None:
    claim = make_object("PersistentVolumeClaim", "data-one-etcd-1")
    claim["metadata"]["labels"]["apps.kubeblocks.io/vct-name"] = "data"
    other = make_object("Pod", "two-etcd-0", cluster="two")
    objects = {"k8s-1": [make_object("Pod", "one-etcd-0"), claim, other, make_object("Service", "one-etcd-0")]}
    assert find_members(make_database(CONTEXTS, 3), objects) == [
        FoundMember("one-etcd-0", "k8s-1"),
        FoundMember("one-etcd-1", "k8s-1"),
    ]
    assert list_existing_databases(objects) == {"etcd/one": ["k8s-1"], "etcd/two": ["k8s-1"]}
    assert list_existing_databases({"k8s-3": [claim]}) == {"etcd/one": ["k8s-3"]}  # its Pods were deleted


def test_objects_that_are_no_members() -> None:
    elsewhere, unlabelled = make_object("Pod", "one-etcd-0"), make_object("Pod", "one-etcd-1", cluster="")
    elsewhere["metadata"]["namespace"] = "other"
    service = make_object("Service", "one-etcd-2")
    objects = {"k8s-1": [elsewhere, unlabelled], "north": [service]}
    assert find_members(make_database(CONTEXTS, 3), objects) == []
    assert list_existing_databases(objects) == {"other/one": ["k8s-1"]}
    assert find_renamed_contexts(objects) == []


def test_renamed_contexts() -> None:
    """Check that a context counts as renamed if none of its members is annotated with its present name.

    The objects of ``make_object`` have the annotation k8s-1.
    """
    objects = {"k8s-1": [make_object("Pod", "one-etcd-0")], "north": [make_object("Pod", "one-etcd-1")] * 2}
    assert find_renamed_contexts(objects) == [
        "north was called k8s-1 in KubeBlocks. Set kubeblocks_name to k8s-1 for its host"
    ]
    planted = make_object("Pod", "aaa")
    planted["metadata"]["annotations"] = dict.fromkeys(planted["metadata"]["annotations"], "north")
    assert find_renamed_contexts({"k8s-1": [*objects["k8s-1"], planted]}) == []


def test_owners_of_the_lost_control_plane_are_replaced() -> None:
    owners = {("InstanceSet", "etcd", "one-etcd"): "2"}
    pod = make_object("Pod", "one-etcd-0", "InstanceSet")
    (reference,) = update_owners(pod, owners)
    assert reference == {"kind": "InstanceSet", "name": "one-etcd", "uid": "2", "controller": True}
    assert update_owners(make_object("Pod", "one-etcd-0", "InstanceSet", "2"), owners) == []
    assert update_owners(make_object("Service", "one-etcd-0", "Component"), owners) == []  # it does not exist yet
    assert list_expected_owners([make_database(CONTEXTS, 3)]) == {*owners, ("Component", "etcd", "one-etcd")}


def test_copy_that_most_data_planes_have() -> None:
    """Check that the majority's copy of a Cluster wins over the older copy of a data plane that was unavailable."""
    copies = {"k8s-1": {"spec": "new"}, "k8s-2": {"spec": "old"}, "k8s-3": {"spec": "new"}}
    assert choose_copy(copies, CONTEXTS, (), is_trusted=True) == ({"spec": "new"}, "")
    assert choose_copy({}, CONTEXTS, (), is_trusted=True)[1].startswith("no data plane has a copy")


@pytest.mark.parametrize(
    "copies",
    [
        {"k8s-1": "written by a tenant"},
        {"k8s-1": "one", "k8s-2": "another"},
        {"k8s-1": "same", "k8s-2": "same"},  # of five
    ],
)
def test_copy_that_a_person_must_accept(copies: dict[str, str]) -> None:
    members = ["k8s-1", "k8s-2", "k8s-3", "k8s-4", "k8s-5"]
    copy, problem = choose_copy(copies, members, (), is_trusted=True)
    assert copy is None and '"' + copies["k8s-1"] + '"' in problem
    accepted = re.findall(r"takeover[.]copy=[0-9a-f]+", problem)[:1]
    assert choose_copy(copies, members, accepted, is_trusted=True)[0] in copies.values()
