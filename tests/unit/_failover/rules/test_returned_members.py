"""Test the states of members in a context that has returned."""

import itertools
from functools import partial

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.unmark import (
    MemberTraces,
    ReturnState,
    get_member_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import QuorumMember

B = "k8s-2"


def make_member_list(*names: str, by_quorum: bool, healthy: bool = False) -> list[QuorumMember]:
    """Return a member list in which the named members are voters in k8s-2."""
    return [{"name": name, "domain": B, "voter": True, "healthy": healthy, "by_quorum": by_quorum} for name in names]


def test_healthy_member_needs_no_traces() -> None:
    def fail() -> MemberTraces:
        raise AssertionError

    assert get_member_state("a", make_member_list("a", by_quorum=False, healthy=True), fail) == ReturnState.ANSWERS


def test_member_that_was_given_up() -> None:
    """Check that a member counts as unlisted if the record of a restore says so, even without the quorum's list."""
    traces = MemberTraces("", ["Bound"], was_recorded=True, is_former=False)
    for by_quorum in (True, False):
        members = make_member_list("a", "b", by_quorum=by_quorum)
        assert get_member_state("a", members, lambda: traces, was_given_up=True) == ReturnState.UNLISTED
        assert get_member_state("a", members, lambda: traces) == ReturnState.LISTED


@pytest.mark.parametrize("is_listed", [True, False])
@pytest.mark.parametrize("by_quorum", [True, False])
def test_state_of_a_member_without_an_answer(is_listed: bool, by_quorum: bool) -> None:
    """Check that the state of a member that does not answer matches its traces, for all combinations of traces."""
    member_list = make_member_list(*(("a", "b") if is_listed else ("b",)), by_quorum=by_quorum)
    phases: list[list[str]] = [[], [""], ["Bound"], ["Lost"], ["Bound", ""]]
    pods = [("", ""), *itertools.product(("ended", "there"), ("", "removed", "bootstrapped"))]
    cases = itertools.product(pods, phases, (True, False), (True, False))
    for (pod, last_message), claims, was_recorded, is_former in cases:
        read_traces = partial(MemberTraces, pod, claims, was_recorded, is_former, last_message)
        state = get_member_state("a", member_list, read_traces)
        if (
            state == ReturnState.REMOVED
        ):  # users delete its data then, so the quorum must confirm it and data must exist
            assert by_quorum and not is_former and (pod or any(claims)) and (not is_listed or last_message == "removed")
        if state in (ReturnState.LISTED, ReturnState.UNLISTED):
            assert pod != "there" and claims and set(claims) == {"Bound"} and not is_former
            assert (state == ReturnState.UNLISTED) is (by_quorum and not is_listed)
        if state == ReturnState.NEVER_MADE:
            assert not pod and not any(claims) and (not was_recorded or is_former or not is_listed)
        if state == ReturnState.EMPTY:
            assert not is_former and (last_message == "bootstrapped" or pod != "there")
        assert (state == ReturnState.FORMER) is (is_former and bool(pod or any(claims)))
