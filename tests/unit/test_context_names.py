"""Test the names of contexts in KubeBlocks, which come from the inventory and never change once recorded."""

import itertools
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._context_names import (
    choose_names,
    is_record_needed,
    is_valid_name,
    make_aliases,
    make_valid_name,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import ContextSpec
from helpers.specs import to_specs

EKS = "arn:aws:eks:eu-west-1:1234:cluster/db"
KUBEADM = "kubernetes-admin@kubernetes"
LONG = "gke_acme-production-databases_europe-west1_databases-production-west"

VALID_NAMES = ("k8s-1", "a", "gke_project_zone_name", "db.example.com", "x" * 63)
INVALID_NAMES = (KUBEADM, EKS, LONG, "x" * 64, "k8s-", "_k8s", "k8s 1", "k8s/1", "k8s-1\n", "@", "")


def make_context(host: str, context: str = "", name: str = "") -> dict[str, Any]:
    """Return the entry of a host in the option ``contexts``.

    ``context`` is its context in the kubeconfig, by default the name of the host. ``name`` is the name that is
    requested for it in KubeBlocks, if any.
    """
    return {"name": host, "context": context or host, **({"operator_name": name} if name else {})}


@pytest.mark.parametrize("name", VALID_NAMES)
def test_valid_names_are_kept(name: str) -> None:
    assert is_valid_name(name)
    assert make_valid_name(name) == name


def test_invalid_names_are_replaced() -> None:
    names = {make_valid_name(name) for name in INVALID_NAMES}
    assert len(names) == len(INVALID_NAMES)
    assert all(is_valid_name(name) for name in names)
    assert not any(is_valid_name(name) for name in INVALID_NAMES)
    assert make_valid_name(KUBEADM) == "kubernetes-admin-kubernetes-564fc13e"


A, B = "k8s-1", "k8s-2"
# Name → contexts, recorded names with their hosts, expected names.
CASES: dict[str, tuple[list[dict[str, Any]], dict[str, str], list[str]]] = {
    "new: hosts": ([make_context("north", EKS), make_context("south", KUBEADM)], {}, ["north", "south"]),
    "new: the kubeconfig has another valid name": ([make_context("north", A)], {}, ["north"]),
    "new: requested": ([make_context("north", A, "n")], {}, ["n"]),
    "new: requested, invalid": ([make_context("north", A, "n/")], {}, [make_valid_name("n/")]),
    "new: an invalid host": ([make_context(EKS)], {}, [make_valid_name(EKS)]),
    "recorded by its name in the kubeconfig": ([make_context("north", A)], {A: ""}, [A]),
    "recorded by its name in the kubeconfig, too long for a label": ([make_context("north", LONG)], {LONG: ""}, [LONG]),
    "recorded by its name in the kubeconfig, requested again": ([make_context("north", A, A)], {A: ""}, [A]),
    "recorded by its name in the kubeconfig, another is requested": ([make_context("north", A, "n")], {A: ""}, [A]),
    "recorded by its host": ([make_context("north", EKS)], {"north": "north"}, ["north"]),
    "recorded by its host, another is requested": ([make_context("north", EKS, "n")], {"north": "north"}, ["north"]),
    "recorded by request, which was removed": ([make_context("north", EKS)], {"n": "north"}, ["n"]),
    "recorded by request, then the host was renamed": ([make_context("nord", EKS, "n")], {"n": "north"}, ["n"]),
    "recorded too long, then the host was renamed": ([make_context("nord", EKS, LONG)], {LONG: "north"}, [LONG]),
    "recorded by host, with the names of each other": (
        [make_context(A, B), make_context(B, A)],
        {A: A, B: B},
        [A, B],
    ),
    "recorded by kubeconfig, with the names of each other": (
        [make_context(A, B), make_context(B, A)],
        {A: "", B: ""},
        [B, A],
    ),
    "recorded by host, then another host has a context of that name": (
        [make_context("north", EKS), make_context("south", "north")],
        {"north": "north"},
        ["north", "south"],
    ),
    "recorded, then its context was renamed": ([make_context(A, EKS)], {A: ""}, [A]),
    "two kubeconfigs with one name": (
        [make_context("north", "default"), make_context("south", "default")],
        {"default": ""},
        ["default", "default"],  # refused, as nobody knows which of them was recorded
    ),
    "two kubeconfigs with one name, the new one is requested": (
        [make_context("north", "default"), make_context("south", "default", "south")],
        {"default": ""},
        ["default", "south"],
    ),
    "two kubeconfigs with one name, the old one is requested": (
        [make_context("north", "default", "default"), make_context("south", "default")],
        {"default": ""},
        ["default", "south"],
    ),
    "a new host requests a recorded name": (
        [make_context("north", A), make_context("south", EKS, A)],
        {A: ""},
        [A, A],  # refused
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_names(name: str) -> None:
    contexts, recorded, expected = CASES[name]
    assert list(choose_names(to_specs(ContextSpec, contexts), recorded).values()) == expected


def record(contexts: list[dict[str, Any]], names: dict[str, str]) -> dict[str, str]:
    """Return what the module ``operator_contexts`` records about the chosen ``names`` of these contexts.

    The result maps each name in KubeBlocks to its host, or to "" if it is also the name in the kubeconfig.
    """
    return {
        names[context["name"]]: "" if names[context["name"]] == context["context"] else context["name"]
        for context in contexts
    }


def test_names_never_change() -> None:
    """Check that recorded names of contexts stay when requested names are added, removed and changed.

    The cases are all inventories of two hosts, as new installations, and as installations of versions that used the
    names in the kubeconfig.
    """
    contexts, requests = (A, B, "x", EKS), ("", A, "x", "y")
    count = 0
    for first, second, *requested in itertools.product(contexts, contexts, requests, requests, requests, requests):
        if first == second:
            continue
        before = [make_context(A, first, requested[0]), make_context(B, second, requested[1])]
        after = [make_context(A, first, requested[2]), make_context(B, second, requested[3])]
        names = choose_names(to_specs(ContextSpec, before), {})
        if len(set(names.values())) == 2:
            assert choose_names(to_specs(ContextSpec, after), record(before, names)) == names
            count += 1
        if EKS not in (first, second):
            assert choose_names(to_specs(ContextSpec, after), {first: "", second: ""}) == {A: first, B: second}
            count += 1
    assert count > 2000


@pytest.mark.parametrize(
    ("context", "expected"),
    [
        (make_context(A), False),
        (make_context(A, A, A), False),
        (make_context(A, B), True),
        (make_context(A, EKS), True),
        (make_context(A, A, B), True),
        (make_context(LONG), True),
    ],
)
def test_record_is_only_read_if_names_differ(context: dict[str, Any], expected: bool) -> None:
    assert is_record_needed(to_specs(ContextSpec, [context])) == expected
    assert is_record_needed(to_specs(ContextSpec, [make_context("control"), context])) == expected


def test_names_that_people_type() -> None:
    def make_chosen(host: str, name: str, kubeconfig_context: str) -> dict[str, str]:
        return {"name": host, "context": name, "kubeconfig_context": kubeconfig_context}

    north, south = make_chosen("north", A, KUBEADM), make_chosen("south", "south", KUBEADM)
    assert make_aliases(to_specs(ContextSpec, [north])) == {"north": A, A: A, KUBEADM: A}
    assert make_aliases(to_specs(ContextSpec, [north, south])) == {"north": A, A: A, "south": "south"}
    # The name in KubeBlocks comes first.
    assert make_aliases(to_specs(ContextSpec, [make_chosen(A, B, "x"), make_chosen(B, A, "y")])) == {
        A: A,
        B: B,
        "x": B,
        "y": A,
    }
