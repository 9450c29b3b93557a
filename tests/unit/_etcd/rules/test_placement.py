"""Test which failures a placement survives, with tables and against a model.

The model removes each failure domain in turn, and counts the other members.
"""

import itertools
import random
from collections import Counter

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.placement import (
    assign_contexts,
    count_voters_by_domain,
    get_failure_tolerance,
    get_spare_after_worst_loss,
    survives_any_domain_loss,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import quorum

# Members and contexts → members in each context, spare members after the loss of the largest (None: no quorum).
TABLE: dict[tuple[int, int], tuple[tuple[int, ...], int | None]] = {
    (3, 2): ((2, 1), None),
    (3, 3): ((1, 1, 1), 0),
    (4, 2): ((2, 2), None),
    (4, 3): ((2, 1, 1), None),
    (4, 4): ((1, 1, 1, 1), 0),
    (5, 2): ((3, 2), None),
    (5, 3): ((2, 2, 1), 0),
    (5, 4): ((2, 1, 1, 1), 0),
    (5, 5): ((1, 1, 1, 1, 1), 1),
    (6, 2): ((3, 3), None),
    (6, 3): ((2, 2, 2), 0),
    (6, 4): ((2, 2, 1, 1), 0),
    (6, 5): ((2, 1, 1, 1, 1), 0),
    (7, 2): ((4, 3), None),
    (7, 3): ((3, 2, 2), 0),
    (7, 4): ((2, 2, 2, 1), 1),
    (7, 5): ((2, 2, 1, 1, 1), 1),
    (9, 2): ((5, 4), None),
    (9, 3): ((3, 3, 3), 1),
    (9, 4): ((3, 2, 2, 2), 1),
    (9, 5): ((2, 2, 2, 2, 1), 2),
}
# Members → quorum, how many may fail.
QUORUMS = {1: (1, 0), 2: (2, 0), 3: (2, 1), 4: (3, 1), 5: (3, 2), 6: (4, 2), 7: (4, 3), 8: (5, 3), 9: (5, 4)}
# Name → placement, declared domains, expected number of members by domain (five in all).
DECLARED: dict[str, tuple[list[str], dict[str, str], dict[str, int]]] = {
    "nothing declared": (["a", "b", "c"], {}, {"a": 2, "b": 2, "c": 1}),
    "one declared": (["a", "b", "c"], {"a": "north"}, {"north": 2, "b": 2, "c": 1}),
    "two in one domain": (["a", "b", "c"], {"a": "north", "b": "north"}, {"north": 4, "c": 1}),
    "an unused context is ignored": (["a", "b", "c"], {"z": "north"}, {"a": 2, "b": 2, "c": 1}),
    "all in one domain": (["a", "b"], {"a": "north", "b": "north"}, {"north": 5}),
    "more contexts than members": (list("abcdefg"), {"g": "a"}, {"a": 1, "b": 1, "c": 1, "d": 1, "e": 1}),
}


def make_names(count: int) -> list[str]:
    """Return this many names of contexts."""
    return [f"context-{number}" for number in range(count)]


def find_majority(voters: int) -> int:
    """Return the model's majority: the smallest number of voters that is greater than the number of the others."""
    return next(count for count in itertools.count() if count > voters - count)


def count_survivors(replicas: int, domain_ids: list[int]) -> list[int]:
    """Return for each failure domain how many members the model has left after that domain has failed.

    ``domain_ids`` has the failure domain of each context. The members are spread over the contexts in turn.
    """
    members = list(itertools.islice(itertools.cycle(domain_ids), replicas))
    return [sum(1 for domain in members if domain != lost) for lost in set(domain_ids)]


@pytest.mark.parametrize(("replicas", "contexts"), TABLE)
def test_placement_table(replicas: int, contexts: int) -> None:
    spread, spare = TABLE[replicas, contexts]
    placement = make_names(contexts)
    assert tuple(count_voters_by_domain(replicas, placement, {})[name] for name in placement) == spread
    assert survives_any_domain_loss(replicas, placement, {}) is (spare is not None)
    if spare is None:
        assert get_spare_after_worst_loss(replicas, placement, {}) < 0
    else:
        assert get_spare_after_worst_loss(replicas, placement, {}) == spare


@pytest.mark.parametrize("voters", QUORUMS)
def test_quorum_and_tolerance(voters: int) -> None:
    assert (quorum(voters), get_failure_tolerance(voters)) == QUORUMS[voters]
    assert quorum(voters) == find_majority(voters)


@pytest.mark.parametrize("name", DECLARED)
def test_declared_domains(name: str) -> None:
    placement, domains, expected = DECLARED[name]
    assert count_voters_by_domain(5, placement, domains) == expected


def test_contexts_of_members() -> None:
    assert assign_contexts(5, ["b", "a", "c"]) == ["b", "a", "c", "b", "a"]
    assert assign_contexts(1, ["b", "a", "c"]) == ["b"]
    assert assign_contexts(0, ["b", "a", "c"]) == []


def test_no_members() -> None:
    assert not survives_any_domain_loss(0, ["a"], {})
    assert get_spare_after_worst_loss(0, ["a"], {}) == -1


@pytest.mark.parametrize("contexts", range(1, 6))
def test_failure_domains_against_a_model(contexts: int) -> None:
    placement = make_names(contexts)
    for domain_ids in itertools.product(range(contexts), repeat=contexts):
        domains = {name: f"domain-{domain_id}" for name, domain_id in zip(placement, domain_ids, strict=True)}
        for replicas in range(1, 10):
            left = min(count_survivors(replicas, list(domain_ids)))
            is_safe = survives_any_domain_loss(replicas, placement, domains)
            assert is_safe is (left > replicas - left), (replicas, domain_ids)
            spare = get_spare_after_worst_loss(replicas, placement, domains)
            assert spare == left - find_majority(replicas), (replicas, domain_ids)
            assert (spare >= 0) is is_safe, (replicas, domain_ids)


def test_fewer_than_three_domains_are_never_safe() -> None:
    for contexts in range(1, 6):
        placement = make_names(contexts)
        for domain_ids in itertools.product(range(2), repeat=contexts):
            domains = {name: f"domain-{domain_id}" for name, domain_id in zip(placement, domain_ids, strict=True)}
            for replicas in range(1, 10):
                assert not survives_any_domain_loss(replicas, placement, domains), (replicas, domain_ids)


def test_even_numbers_add_no_tolerance() -> None:
    for half in range(1, 5):
        assert get_failure_tolerance(2 * half) == get_failure_tolerance(2 * half - 1)


def test_names_do_not_matter() -> None:
    rng = random.Random(20)  # noqa: S311 - not for secrets
    for _ in range(300):
        replicas, placement = rng.randint(1, 9), make_names(rng.randint(1, 5))
        declared = [name for name in placement if rng.random() < 0.7]
        domains = {name: f"domain-{rng.randint(0, 4)}" for name in declared}
        old = [*placement, *sorted(set(domains.values()))]
        new = dict(zip(old, rng.sample([f"other-{number}" for number in range(50)], len(old)), strict=True))
        renamed = [new[name] for name in placement]
        renamed_domains = {new[name]: new[domain] for name, domain in domains.items()}
        before, after = (
            (survives_any_domain_loss(replicas, *given), get_spare_after_worst_loss(replicas, *given))
            for given in ((placement, domains), (renamed, renamed_domains))
        )
        assert before == after, (replicas, placement, domains)
        counts = count_voters_by_domain(replicas, placement, domains)
        assert Counter({new[name]: count for name, count in counts.items()}) == count_voters_by_domain(
            replicas, renamed, renamed_domains
        )
