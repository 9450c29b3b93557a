"""Test when an etcd may be continued from one member, by comparing all combinations with an independent model."""

import itertools
from collections.abc import Sequence
from dataclasses import replace

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.rules.quorum_loss import (
    MemberCondition,
    Voter,
    check_restore,
    choose_survivor,
    find_lost,
    give_up_others,
)
from helpers.findings import NEVER_ACCEPTED

STATES = (
    MemberCondition.QUORUM,
    MemberCondition.ALONE,
    MemberCondition.UNCLEAR,
    MemberCondition.LEARNER,
    MemberCondition.LOST,
)


def make_voters(states: Sequence[str], cut_off: bool = True) -> list[Voter]:
    """Return one member for each of these states, each in a context of its own."""
    return [
        Voter(f"etcd-{number}", f"k8s-{number}", MemberCondition(state), is_cut_off=cut_off)
        for number, state in enumerate(states)
    ]


def is_allowed_in_model(states: Sequence[str], named: set[int]) -> bool:
    """Return whether the model allows a restore if the members at the positions in ``named`` are given up.

    It does if some voters but no majority are left, all of them are known to be without a quorum, and exactly the lost
    members were named.
    """
    left = [number for number, state in enumerate(states) if state != MemberCondition.LOST]
    lost = {number for number, state in enumerate(states) if state == MemberCondition.LOST}
    left = [number for number in left if states[number] != MemberCondition.LEARNER]
    return (
        len(left) > 0
        and 2 * len(left) <= len(left) + len(lost)
        and all(states[number] == MemberCondition.ALONE for number in left)
        and named == lost
    )


@pytest.mark.parametrize("count", [1, 2, 3, 4, 5])
def test_all_combinations(count: int) -> None:
    allowed = 0
    for states in itertools.product(STATES, repeat=count):
        voters = make_voters(states)
        for size in range(count + 1):
            for named in itertools.combinations(range(count), size):
                findings = check_restore("db/one", voters, [f"etcd-{number}" for number in named])
                expected = is_allowed_in_model(states, set(named))
                assert (findings == []) is expected, (states, named, findings)
                allowed += expected
    assert allowed == {1: 0, 2: 2, 3: 9, 4: 34, 5: 115}[count]


# Name → states, named members, ids of the findings.
CASES: dict[str, tuple[tuple[str, ...], tuple[str, ...], list[str]]] = {
    "two of three are lost": (
        (MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LOST),
        ("etcd-1", "etcd-2"),
        [],
    ),
    "not named": ((MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LOST), (), ["restore.names"]),
    "only one named": (
        (MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LOST),
        ("etcd-1",),
        ["restore.names"],
    ),
    "one more named": (
        (MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LOST),
        ("etcd-0", "etcd-1", "etcd-2"),
        ["restore.names"],
    ),
    "named twice": (
        (MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LOST),
        ("etcd-1", "etcd-2", "etcd-2"),
        ["restore.names"],
    ),
    "a quorum": (
        (MemberCondition.QUORUM, MemberCondition.QUORUM, MemberCondition.LOST),
        ("etcd-2",),
        ["restore.quorum"],
    ),
    "one member has a quorum": (
        (MemberCondition.QUORUM, MemberCondition.LOST, MemberCondition.LOST),
        ("etcd-1", "etcd-2"),
        ["restore.quorum"],
    ),
    "two respond without a leader": (
        (MemberCondition.ALONE, MemberCondition.ALONE, MemberCondition.LOST),
        ("etcd-2",),
        ["restore.majority"],
    ),
    "it is not clear": (
        (MemberCondition.UNCLEAR, MemberCondition.LOST, MemberCondition.LOST),
        ("etcd-1", "etcd-2"),
        ["restore.unclear"],
    ),
    "a learner and one of two voters": (
        (MemberCondition.ALONE, MemberCondition.LEARNER, MemberCondition.LOST),
        ("etcd-2",),
        [],
    ),
    "a learner that is named": (
        (MemberCondition.ALONE, MemberCondition.LEARNER, MemberCondition.LOST),
        ("etcd-1", "etcd-2"),
        ["restore.names"],
    ),
    "only a learner is left": (
        (MemberCondition.LEARNER, MemberCondition.LOST, MemberCondition.LOST),
        ("etcd-1", "etcd-2"),
        ["restore.no_survivor"],
    ),
    "nobody responds": ((MemberCondition.LOST, MemberCondition.LOST), ("etcd-0", "etcd-1"), ["restore.no_survivor"]),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    states, named, expected = CASES[name]
    findings = check_restore("db/one", make_voters(states), named)
    assert [finding.id for finding in findings] == expected
    assert {*expected} <= NEVER_ACCEPTED


def test_lost_clusters_must_be_marked() -> None:
    """Check that a restore is refused while the cluster of a lost member is not marked.

    Clusters that respond need no mark, because their Pods can be stopped.
    """
    findings = check_restore(
        "db/one",
        make_voters((MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LOST), cut_off=False),
        ("etcd-1", "etcd-2"),
    )
    assert [(finding.id, finding.subject) for finding in findings] == [
        ("restore.not_marked", "k8s-1"),
        ("restore.not_marked", "k8s-2"),
    ]


# Name → context of each lost member, and whether it may start. The survivor is in k8s-0. Then the contexts to mark.
STARTS: dict[str, tuple[list[tuple[str, bool]], list[str]]] = {
    "one of three": ([("k8s-1", True), ("k8s-2", False)], []),
    "two of three": ([("k8s-1", True), ("k8s-2", True)], ["k8s-1", "k8s-2"]),
    "three of five": (
        [("k8s-0", True), ("k8s-1", True), ("k8s-1", True), ("k8s-2", False)],
        ["k8s-1", "k8s-1"],
    ),
    "only one with the survivor": ([("k8s-0", True), ("k8s-1", False), ("k8s-1", False), ("k8s-2", False)], []),
}


@pytest.mark.parametrize("name", STARTS)
def test_lost_members_that_may_start(name: str) -> None:
    """Check that clusters must be marked if the lost members that may start could form a quorum.

    Such a quorum would answer clients. The survivor's own cluster cannot be marked.
    """
    lost, expected = STARTS[name]
    voters = [
        Voter(f"etcd-{n}", context, MemberCondition.LOST, may_start=starts)
        for n, (context, starts) in enumerate(lost, 1)
    ]
    findings = check_restore("db/one", [Voter("etcd-0", "k8s-0", MemberCondition.ALONE), *voters], find_lost(voters))
    assert [(finding.id, finding.subject) for finding in findings] == [
        ("restore.not_marked", context) for context in expected
    ]


def test_members_that_were_given_up_before() -> None:
    """Check that members that an earlier restore gave up do not count for the size of the quorum.

    Two of the three voters are lost. The other lost members belong to a former etcd.
    """
    members = make_voters(
        (MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LOST, MemberCondition.LOST, MemberCondition.LOST)
    )
    members = [replace(member, may_start=member.pod in ("etcd-1", "etcd-2")) for member in members]
    names = find_lost(members)
    assert check_restore("db/one", members, names) == []
    findings = check_restore("db/one", members, names, former=("etcd-3", "etcd-4"))
    assert [finding.subject for finding in findings] == ["k8s-1", "k8s-2"]
    # The peers that the survivor knows count more than the record of restores.
    members[0] = replace(members[0], peers=("etcd-0", "etcd-1", "etcd-2", "etcd-3", "etcd-4"))
    assert check_restore("db/one", members, names, former=("etcd-1", "etcd-2", "etcd-3", "etcd-4")) == []


def test_members_of_another_etcd() -> None:
    """Check that a member of another etcd counts as lost if the survivor has the higher revision.

    Such a member cannot form a quorum with the survivor.
    """
    states = (
        (MemberCondition.ALONE, 9, "new"),
        (MemberCondition.ALONE, 5, "old"),
        (MemberCondition.LEARNER, 0, "new"),
        (MemberCondition.LOST, 0, ""),
    )
    members = [Voter(f"etcd-{n}", "k8s", state, "", revision, etcd) for n, (state, revision, etcd) in enumerate(states)]
    assert [member.state for member in give_up_others(members)] == [
        MemberCondition.ALONE,
        MemberCondition.LOST,
        MemberCondition.LEARNER,
        MemberCondition.LOST,
    ]
    working = [replace(members[0], state=MemberCondition.QUORUM), *members[1:]]
    assert give_up_others(working) == working


# Name → revision and state of each member, the chosen one.
SURVIVORS: dict[str, tuple[list[tuple[int, str]], str]] = {
    "the first": ([(9, MemberCondition.ALONE), (7, MemberCondition.ALONE)], "etcd-0"),
    "the second": ([(7, MemberCondition.ALONE), (9, MemberCondition.ALONE)], "etcd-1"),
    "the best is lost": ([(7, MemberCondition.ALONE), (9, MemberCondition.LOST)], "etcd-0"),
    "equal": ([(7, MemberCondition.ALONE), (7, MemberCondition.ALONE)], "etcd-1"),
    "none": ([(7, MemberCondition.LOST)], ""),
}


@pytest.mark.parametrize("name", SURVIVORS)
def test_survivor(name: str) -> None:
    members, expected = SURVIVORS[name]
    voters = [
        Voter(f"etcd-{number}", "k8s", MemberCondition(state), revision=revision)
        for number, (revision, state) in enumerate(members)
    ]
    survivor = choose_survivor(voters)
    assert (survivor.pod if survivor else "") == expected


def test_names_of_lost_members() -> None:
    assert find_lost(
        make_voters((MemberCondition.LOST, MemberCondition.ALONE, MemberCondition.LOST, MemberCondition.LEARNER))
    ) == ["etcd-0", "etcd-2"]
