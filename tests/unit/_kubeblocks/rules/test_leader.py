"""Test which member leads next, in single cases with their messages, and in all small cases against a model."""

import itertools
from collections.abc import Sequence

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.leader import (
    Candidate,
    choose_leader,
)


def make_candidate(
    number: int, *, leads: bool = False, votes: bool = True, ready: bool = True, problem: str = ""
) -> Candidate:
    """Return the member ``etcd-<number>`` as a candidate for the leader, by default a healthy follower."""
    return Candidate(f"etcd-{number}", f"k8s-{number + 1}", str(number + 1), leads, votes, ready, problem)


HEALTHY = [make_candidate(0), make_candidate(1, leads=True), make_candidate(2)]
# Name → candidates, contexts to avoid, requested Pod, and the Pod that should lead next or the problem.
CASES: dict[str, tuple[Sequence[Candidate], list[str], str, str]] = {
    "the leader may stay": (HEALTHY, ["k8s-1"], "", ""),
    "the leader has to move": (HEALTHY, ["k8s-2"], "", "etcd-0"),
    "only one context is left": (HEALTHY, ["k8s-2", "k8s-1"], "", "etcd-2"),
    "a member is requested": (HEALTHY, [], "etcd-2", "etcd-2"),
    "the leader is requested": (HEALTHY, [], "etcd-1", ""),
    "the leader is requested although its context is to be avoided": (HEALTHY, ["k8s-2"], "etcd-1", ""),
    "an unknown member is requested": (
        HEALTHY,
        [],
        "etcd-3",
        "it has no member etcd-3 (it has: etcd-0, etcd-1, etcd-2)",
    ),
    "a member in a context to avoid is requested": (
        HEALTHY,
        ["k8s-1"],
        "etcd-0",
        "etcd-0 (k8s-1) cannot lead: k8s-1 is to be avoided",
    ),
    "a learner is first": (
        [make_candidate(0, votes=False), *HEALTHY[1:]],
        ["k8s-2"],
        "",
        "etcd-2",
    ),
    "a learner is requested": (
        [make_candidate(0, votes=False), *HEALTHY[1:]],
        [],
        "etcd-0",
        "etcd-0 (k8s-1) cannot lead: it does not vote",
    ),
    "all others are behind": (
        [make_candidate(0, ready=False), HEALTHY[1], make_candidate(2, problem="it has no Pod")],
        ["k8s-2"],
        "",
        "no other member can lead: etcd-0 (k8s-1): it has not caught up; etcd-2 (k8s-3): it has no Pod",
    ),
    "it has one member": (HEALTHY[1:2], ["k8s-2"], "", "no other member can lead: there is none"),
    "the leader does not respond": (
        [HEALTHY[0], make_candidate(1, leads=True, problem="it has no Pod")],
        ["k8s-2"],
        "",
        "its leader etcd-1 (k8s-2) cannot be asked to hand over: it has no Pod",
    ),
    "the leader does not respond and may stay": (
        [HEALTHY[0], make_candidate(1, leads=True, problem="it has no Pod")],
        [],
        "",
        "",
    ),
    "there is no leader": (
        [HEALTHY[0]],
        [],
        "",
        "it has no leader that works. It may be electing one, or have lost its quorum. Run status",
    ),
    "a member that may lead does not respond": (
        [HEALTHY[0], make_candidate(1, problem="it does not respond")],
        [],
        "",
        "no leader was found, but not every member can be asked: etcd-1 (k8s-2): it does not respond. Run status",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_choice(name: str) -> None:
    candidates, avoided, requested, expected = CASES[name]
    choice = choose_leader(candidates, avoided, requested)
    assert (choice.target.pod if choice.target else choice.problem) == expected
    assert choice.leader == next((candidate for candidate in candidates if candidate.is_leader), None)


def test_all_small_cases() -> None:
    """Check that a new leader always votes, is ready, responds, and is in no context to avoid.

    If such a member exists and the leader has to move, one is found.
    """
    kinds = list(itertools.product((True, False), repeat=3))  # votes, ready, responds
    moved = 0
    for size in (1, 2, 3):
        for states in itertools.product(kinds, repeat=size):
            candidates = [
                make_candidate(number, leads=number == 0, votes=votes, ready=ready, problem="" if responds else "x")
                for number, (votes, ready, responds) in enumerate(states)
            ]
            contexts = [candidate.context for candidate in candidates]
            for count in range(size + 1):
                for avoided in itertools.combinations(contexts, count):
                    possible = [
                        candidate
                        for candidate, state in zip(candidates, states, strict=True)
                        if all(state) and candidate.context not in avoided
                    ]
                    must_move = contexts[0] in avoided and states[0][2]
                    target = choose_leader(candidates, avoided).target
                    assert target == (possible[0] if must_move and possible else None)
                    moved += target is not None
    assert moved > 100


@pytest.mark.parametrize(
    ("candidates", "requested", "doubt"),
    [
        (HEALTHY, "etcd-1", ""),
        (HEALTHY, "etcd-0", "etcd-1 (k8s-2) leads"),
        (
            [make_candidate(0), make_candidate(1, leads=True, problem="it does not respond")],
            "etcd-1",
            "the others name etcd-1 (k8s-2) as the leader, but it does not respond",
        ),
        (
            [make_candidate(0)],
            "etcd-0",
            "it has no leader that works. It may be electing one, or have lost its quorum. Run status",
        ),
    ],
    ids=["moved", "not moved", "unreachable leader", "no leader"],
)
def test_only_a_leader_that_responds_shows_a_move(candidates: Sequence[Candidate], requested: str, doubt: str) -> None:
    assert choose_leader(candidates, requested=requested).find_doubt() == doubt
