"""Test the rules that decide when the old member in a replaced cluster can be fenced."""

from collections.abc import Sequence

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.changes import (
    Members,
    ObservedMember,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.fence import (
    find_obstacle,
    list_replaced,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import (
    GuardReport,
    Report,
)


def test_only_another_uid_counts_as_a_replacement() -> None:
    known = {"same": "1", "replaced": "2", "off the record": "3"}
    assert list_replaced(known, {"same": "1", "replaced": "new", "without a member": "4"}) == ["replaced"]


def make_members(leader: str = "db-0", confirming: Sequence[str] = ("db-1",), *, is_alone: bool = False) -> Members:
    """Return the members of a database in which only ``db-0`` answers.

    ``leader`` is the member that has the leader key, and ``db-0`` is the primary if it has the key. ``confirming``
    names the replicas that confirm its commits, and ``is_alone`` says that it has gone on alone.
    """
    guard = GuardReport("primary" if leader == "db-0" else "standby", 1, is_alone=is_alone)
    report = Report("db-0", is_primary=leader == "db-0", leader=leader, confirming=confirming, guard=guard)
    return Members({"db-0": ObservedMember("db-0", report=report)})


@pytest.mark.parametrize(
    ("members", "marked", "reason"),
    [
        (make_members(), ["k8s-2"], "k8s-2 is marked"),
        (make_members(confirming=[]), [], "no other replica confirms"),
        (make_members(confirming=["db-2"]), [], "no other replica confirms"),
        (make_members(leader=""), [], "no member is the primary"),
        (make_members(leader="db-2"), [], "the old member is still the primary"),
    ],
)
def test_fence_needs_both_other_members(members: Members, marked: list[str], reason: str) -> None:
    assert reason in find_obstacle(members, ["db-2"], marked)


def test_fence_is_made_by_two_members_or_by_one_that_goes_on_alone() -> None:
    assert find_obstacle(make_members(), ["db-2"], []) == ""
    assert find_obstacle(make_members(confirming=[], is_alone=True), ["db-2"], ["k8s-2"]) == ""
