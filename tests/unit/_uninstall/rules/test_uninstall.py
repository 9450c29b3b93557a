"""Test in which clusters ``uninstall`` deletes, and what it deletes."""

from collections.abc import Mapping
from itertools import product
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.orphans import (
    ADOPTED_LABEL,
    CLAIM_KIND,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import FIELD_MANAGER, OWN_LABELS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall.rules.objects import (
    has_other_database,
    is_created_here,
    is_of_database,
    is_of_installation,
    select_content,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall.rules.plan import (
    DATABASES,
    OPERATOR,
    Seen,
    choose_owner,
    find_database_refusals,
    find_wrong_clusters,
    select_credible,
)


def test_only_clusters_of_one_installation() -> None:
    for uid, owner, recorded in product(("own", "other"), ("", "control", "another"), ("", "own")):
        refusals = find_wrong_clusters("control", {"k8s-1": Seen(uid, owner)}, {"k8s-1": recorded} if recorded else {})
        assert bool(refusals) is (owner == "another" or recorded not in ("", uid))


def test_one_data_plane_does_not_name_a_dead_control_plane() -> None:
    seen = {"k8s-1": Seen("1", "c"), "k8s-2": Seen("2", "")}
    assert choose_owner("control", seen, {}) == "" and find_wrong_clusters("", seen, {})
    assert choose_owner("control", seen | {"k8s-3": Seen("3", "c")}, {}) == "c"


# Case → level, named databases, and a part of the refusal.
REQUESTS = {
    "dependent": (DATABASES, "p/p", ""),
    "both": (DATABASES, "p/p e/e", ""),
    "none": (DATABASES, "", "if you name them"),
    "operator": (OPERATOR, "p/p", "if you name them"),
    "in use": (DATABASES, "e/e", "in use by p/p"),
    "protected": (DATABASES, "k/k", "DoNotTerminate"),
    "of others": (DATABASES, "o/o", "not created by site"),
    "no namespace": (DATABASES, "etcd", "not namespace/name"),
}


@pytest.mark.parametrize("case", REQUESTS)
def test_databases(case: str) -> None:
    level, named, part = REQUESTS[case]
    own: dict[str, Any] = {
        "e/e": {"spec": {}},
        "p/p": {"spec": {}},
        "k/k": {"spec": {"terminationPolicy": "DoNotTerminate"}},
    }
    refusals = find_database_refusals(level, named.split(), own, ["o/o"], {"p/p": "e/e"})
    assert [part in line for line in refusals] == ([True] if part else [])


@pytest.mark.parametrize(("level", "named"), [(OPERATOR, ["p/p"]), (DATABASES, [])])
def test_advice_deletes_no_more_than_was_asked(level: str, named: list[str]) -> None:
    (line,) = find_database_refusals(level, named, {"e/e": {"spec": {}}, "p/p": {"spec": {}}}, [], {})
    options = {word for word in line.split() if "=" in word}
    assert options - {"uninstall_databases=NAMESPACE/NAME"} == {"uninstall_level=databases"}


def test_only_a_majority_of_copies_lifts_a_protection() -> None:
    kept, other = ({"spec": {"terminationPolicy": policy}} for policy in ("DoNotTerminate", "Delete"))
    assert select_credible({"k8s-1": kept, "k8s-2": other}) == [kept, other]
    assert select_credible({"k8s-1": other, "k8s-2": kept}) == [kept, other]
    assert select_credible({"k8s-1": other, "k8s-2": other, "k8s-3": kept}) == [other]


def test_who_has_created_an_object() -> None:
    def check(kind: str, *entries: Mapping[str, Any]) -> bool:
        return is_created_here({"kind": kind, "metadata": {"managedFields": entries}})

    own, earlier, later = (
        {"manager": FIELD_MANAGER, "time": "2"},
        {"manager": "x", "time": "1"},
        {"manager": "x", "time": "3"},
    )
    assert check("Role", own, later) and check("Role", own, earlier | {"subresource": "status"}) and check("Namespace")
    assert not any([check("Role"), check("Role", own, earlier), check("Namespace", later)])
    assert not check("Namespace", own, {**later, "fieldsV1": {"f:kubernetes.io/metadata.name": {}}})


def test_objects_of_a_database() -> None:
    def check(kind: str, labels: Mapping[str, str], name: str = "kb-a-etcd", *, is_last: bool = False) -> bool:
        return is_of_database(
            {"kind": kind, "metadata": {"name": name, "labels": labels}}, "a", ["etcd"], is_last=is_last
        )

    own, other = (Database("", name, "etcd").labels for name in ("a", "a-etcd"))
    assert check(CLAIM_KIND, own) and check("ServiceAccount", other, is_last=True) and not check("ServiceAccount", own)
    assert check("ServiceAccount", own, "kb-a")
    assert not any(
        check(CLAIM_KIND, each, is_last=True)
        for each in (other, own | ADOPTED_LABEL, {"app.kubernetes.io/instance": "a"})
    )


def test_other_databases_of_a_namespace() -> None:
    def check(kind: str, labels: Mapping[str, str]) -> bool:
        return has_other_database([{"kind": kind, "metadata": {"labels": labels}}], ["a", "b"])

    named, other = (Database("", name, "etcd").labels for name in ("b", "c"))
    assert check("Service", other) and check(CLAIM_KIND, other)
    assert not check("Service", named)
    assert not check("ServiceAccount", other)  # its labels name whichever Cluster has written it last
    assert not check("Service", {"app.kubernetes.io/instance": "c"})
    assert not check("ConfigMap", {"app.kubernetes.io/managed-by": "kubeblocks"})


def test_objects_of_an_installation() -> None:
    def check(kind: str, metadata: Mapping[str, Any]) -> bool:
        return is_of_installation({"kind": kind, "metadata": metadata}, ["a"])

    own, applied = {"labels": OWN_LABELS}, {"managedFields": [{"manager": FIELD_MANAGER, "time": "1"}]}
    left, of_others = ({"annotations": {"meta.helm.sh/release-name": name}} for name in ("a", "b"))
    assert all(check("Secret", each) for each in (own, applied, left))
    assert not any(check("Secret", each) for each in ({}, of_others))
    assert not any(check(kind, own) for kind in ("Cluster", CLAIM_KIND, "Lease"))


def test_what_keeps_a_namespace() -> None:
    def make(kind: str, name: str, labels: Mapping[str, str]) -> dict[str, Any]:
        return {"kind": kind, "metadata": {"name": name, "labels": labels}}

    content = [make("ConfigMap", "default", {}), make("ServiceAccount", "a", {}), make(CLAIM_KIND, "a", OWN_LABELS)]
    others = [make("Event", "a", {}), make("ServiceAccount", "default", {}), make("ConfigMap", "a", OWN_LABELS)]
    worker = "kubeblocks-dataprotection-worker"
    content.append(make("Secret", worker, {}))
    others += [make("ServiceAccount", worker, {}), make("RoleBinding", f"{worker}-rolebinding", {})]
    assert select_content([*others, *content]) == content
