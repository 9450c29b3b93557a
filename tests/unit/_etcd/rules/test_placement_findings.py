"""Test the findings about placements, and compare losses and suggested changes with a search by brute force."""

import itertools
from collections.abc import Callable

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.placement import (
    MAX_REPLICAS,
    analyze_placement,
    check_failure_domains,
    check_replicas,
    describe_placement,
    suggest_changes,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.placement import (
    check_dropped_contexts,
    check_placement_change,
    check_placement_names,
    check_replicas_change,
)
from helpers.findings import Summary, make_finding_test, make_message_test

A, B, C = ABC = ["k8s-1", "k8s-2", "k8s-3"]
D = "k8s-4"
SAFE = [("placement.summary", "placement", Severity.INFO)]
CHANGED = [("placement.changed", "placement", Severity.FAIL)]
FRAGILE = [("placement.fragile", "placement", Severity.FAIL)]
FEW = [("placement.domains", "placement", Severity.FAIL)]
NORTH = {A: "north", B: "north"}

CASES: dict[str, tuple[Callable[[], list[Finding]], Summary]] = {
    "names: all known": (lambda: check_placement_names(ABC, ABC), []),
    "names: none": (lambda: check_placement_names([], ABC), []),
    "names: some of the data planes": (lambda: check_placement_names([A, B], ABC), []),
    "names: unknown": (lambda: check_placement_names([A, B, "x"], ABC), [("placement.unknown", "x", Severity.FAIL)]),
    "names: duplicate": (lambda: check_placement_names([A, B, A], ABC), [("placement.duplicate", A, Severity.FAIL)]),
    "names: three times the same": (
        lambda: check_placement_names([A, A, A], ABC),
        [("placement.duplicate", A, Severity.FAIL)],
    ),
    "names: two duplicates": (
        lambda: check_placement_names([A, B, C, A, B], ABC),
        [("placement.duplicate", A, Severity.FAIL), ("placement.duplicate", B, Severity.FAIL)],
    ),
    "names: marked": (lambda: check_placement_names(ABC, ABC, [B]), [("placement.marked", B, Severity.FAIL)]),
    "names: another context is marked": (lambda: check_placement_names([A, B], ABC, [C]), []),
    "number: one": (lambda: check_replicas(1), []),
    "number: nine": (lambda: check_replicas(9), []),
    "number: none": (lambda: check_replicas(0), [("placement.replicas", "placement", Severity.FAIL)]),
    "number: ten": (lambda: check_replicas(10), [("placement.replicas", "placement", Severity.FAIL)]),
    "change: no Cluster yet": (lambda: check_placement_change([], ABC), []),
    "change: the same": (lambda: check_placement_change(ABC, ABC), []),
    "change: another order": (lambda: check_placement_change(ABC, [B, A, C]), CHANGED),
    "change: one context less": (lambda: check_placement_change([*ABC, D], ABC), CHANGED),
    "replicas: no Cluster yet": (lambda: check_replicas_change(None, 3), []),
    "replicas: the same": (lambda: check_replicas_change(3, 3), []),
    "replicas: more": (lambda: check_replicas_change(3, 5), CHANGED),
    "dropped: with members": (
        lambda: check_dropped_contexts(ABC, [A, C], {"other/db": [A, B]}),
        [("inventory.context_in_use", B, Severity.FAIL)],
    ),
    "dropped: none": (lambda: check_dropped_contexts(ABC, ABC, {}), []),
    "dropped: a new context": (lambda: check_dropped_contexts([A, B], ABC, {}), []),
    "dropped: one": (
        lambda: check_dropped_contexts(ABC, [A, C], {}),
        [("inventory.context_dropped", B, Severity.FAIL)],
    ),
    "spread: even": (lambda: check_failure_domains(3, ABC, ABC, {}), SAFE),
    "spread: four over three": (lambda: check_failure_domains(4, ABC, ABC, {}), FRAGILE),
    "spread: one over three": (lambda: check_failure_domains(1, ABC, ABC, {}), FRAGILE),
    "spread: three over two": (lambda: check_failure_domains(3, [A, B], ABC, {}), FEW),
    "spread: two share a domain": (lambda: check_failure_domains(3, ABC, ABC, NORTH), FEW),
    "spread: four contexts, three domains": (lambda: check_failure_domains(5, [*ABC, D], [*ABC, D], NORTH), FRAGILE),
}
MESSAGES: dict[str, str] = {
    "names: unknown": "the placement names 'x', which is not a data plane (data planes: k8s-1, k8s-2, k8s-3)",
    "spread: even": "3 members over 3 failure domains: 1/1/1. Any one may fail. Spare members after that: 0",
    "spread: four over three": (
        "4 members over 3 failure domains: 2/1/1. Losing k8s-1 stops all writes (members left: 2, quorum: 3). "
        "Use 3 members, or 5 members."
    ),
    "spread: three over two": "2/1. Losing k8s-1 stops all writes (members left: 1, quorum: 2). Use k8s-3 as well.",
    "spread: two share a domain": "2/1. Losing north stops all writes (members left: 1, quorum: 2). Three failure",
}


test_findings = make_finding_test(CASES)


test_messages = make_message_test(CASES, MESSAGES)


def make_partitions(count: int) -> list[tuple[int, ...]]:
    """Return all ways to assign ``count`` contexts to failure domains, each as one domain number per context.

    Ways that differ only in the numbering of the domains are returned once.
    """
    partitions: list[tuple[int, ...]] = [()]
    for _ in range(count):
        partitions = [
            (*domain_ids, added) for domain_ids in partitions for added in range(max(domain_ids, default=-1) + 2)
        ]
    return partitions


def count_quorums(replicas: int, domain_ids: tuple[int, ...], lost: int) -> int:
    """Count by brute force the sets of members that are a majority of all, after the failure domain ``lost`` fails."""
    alive = [number for number in range(replicas) if domain_ids[number % len(domain_ids)] != lost]
    sizes = (size for size in range(len(alive) + 1) if size > replicas - size)
    return sum(1 for size in sizes for _ in itertools.combinations(alive, size))


@pytest.mark.parametrize("contexts", range(1, 7))
def test_losses_against_counted_quorums(contexts: int) -> None:
    placement = [f"context-{number}" for number in range(contexts)]
    for domain_ids in make_partitions(contexts):
        domains = {context: f"domain-{domain_id}" for context, domain_id in zip(placement, domain_ids, strict=True)}
        for replicas in range(1, MAX_REPLICAS + 1):
            analysis = analyze_placement(replicas, placement, domains)
            lost = {loss["domain"]: loss for loss in analysis["losses"]}
            for domain_id in set(domain_ids[:replicas]):
                loss = lost.pop(f"domain-{domain_id}")
                assert loss["survives"] is (count_quorums(replicas, domain_ids, domain_id) > 0), (
                    replicas,
                    domain_ids,
                    domain_id,
                )
                assert loss["left"] == sum(domain_ids[number % contexts] != domain_id for number in range(replicas))
                assert loss["left"] + loss["lost"] == replicas
                assert loss["spare"] == loss["left"] - analysis["quorum"]
            assert lost == {}
            assert analysis["safe"] is all(loss["survives"] for loss in analysis["losses"])
            assert analysis["spare"] == min(loss["spare"] for loss in analysis["losses"])
            assert [member["context"] for member in analysis["members"]] == [
                placement[number % contexts] for number in range(replicas)
            ]


def test_suggested_changes_are_the_smallest() -> None:
    data_planes = [*ABC, D]
    for contexts, replicas in itertools.product(range(1, 5), range(1, 10)):
        placement = data_planes[:contexts]
        changes = suggest_changes(replicas, placement, data_planes, {})
        costs = {
            (number, added): abs(number - replicas) + added
            for number in range(3, 10)
            for added in range(5 - contexts)
            if all(count_quorums(number, tuple(range(contexts + added)), lost) for lost in range(contexts + added))
        }
        lowest = min(costs.values())
        assert changes, (replicas, contexts)
        for change in changes:
            assert costs[change["replicas"], len(change["contexts"])] == lowest, (replicas, contexts, change)
            assert analyze_placement(change["replicas"], placement + change["contexts"], {})["safe"]
        assert {change["replicas"] for change in changes} == {
            number for (number, _added), cost in costs.items() if cost == lowest
        }


def test_no_suggestion_for_two_domains() -> None:
    assert suggest_changes(3, ABC, ABC, NORTH) == []
    assert describe_placement(3, ABC, ABC, NORTH).endswith(". Three failure domains are needed")
