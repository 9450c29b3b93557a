"""Test the next step of a roll, for all states of three members."""

from dataclasses import replace
from itertools import product

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.roll import (
    Action,
    RollMember,
    RollView,
    choose_step,
)

PODS = ("a", "b", "c")
STATES = {
    "leads": RollMember("", "uid", is_healthy=True, is_leader=True),
    "follows": RollMember("", "uid", is_healthy=True),
    "lags": RollMember("", "uid"),
    "down": RollMember("", "uid", is_down=True),
    "absent": RollMember(""),
}


def make_view(states: tuple[str, ...], reasons: tuple[str, ...]) -> RollView:
    """Return what a roll sees of members in these ``STATES``, with the reason why each needs a new Pod, or "".

    If there are fewer than three states, the remaining members are in marked clusters.
    """
    members = [
        replace(STATES[state], pod=pod, reason=reason)
        for pod, state, reason in zip(PODS, states, reasons, strict=False)
    ]
    is_whole = all(each.is_healthy for each in members) and states.count("leads") == 1
    return RollView(members, [] if is_whole else ["a problem"], marked=PODS[len(states) :])


VIEWS = [
    make_view(*each)
    for count in (2, 3)
    for each in product(product(STATES, repeat=count), product(("", "old"), repeat=count))
]


def test_member_that_runs_is_only_replaced_while_both_others_are_healthy() -> None:
    kinds = set()
    for view, stuck in product(VIEWS, ((), PODS)):
        kind, member, _missing = choose_step(view, stuck)
        kinds.add(kind)
        if kind in (Action.REPLACE, Action.MOVE_LEADER):
            assert member and member.reason and member.uid
            assert member.is_down or sum(each.is_healthy for each in view.members if each != member) == 2
            assert (kind == Action.MOVE_LEADER) == member.is_leader
            assert member.is_down or any(each.is_leader for each in view.members)
            assert not view.problems if member.is_healthy else member.pod in stuck
        if kind == Action.MOVE_LEADER:
            assert [each for each in view.members if each.reason] == [member]
        if kind == Action.DONE:
            assert not view.problems and not any(each.reason for each in view.members)
    assert kinds == {Action.DONE, Action.MOVE_LEADER, Action.REFUSE, Action.REPLACE, Action.WAIT}


def test_outdated_member_that_is_down_always_gets_a_new_pod() -> None:
    for view in VIEWS:
        if any(each.is_down and each.reason for each in view.members):
            assert choose_step(view, PODS).kind == Action.REPLACE


def test_nothing_is_replaced_while_the_operator_could_not_create_it() -> None:
    for view in VIEWS:
        assert choose_step(replace(view, unreachable=["k8s-1"]), PODS).kind == Action.WAIT
        assert choose_step(replace(view, obstacles=["not processed"]), PODS).kind == Action.WAIT
