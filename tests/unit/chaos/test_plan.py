"""Test the plans for days of random steps, without a lab.

No plan may lose the quorum, and only what a step asked for may be marked.
"""

from collections import Counter
from collections.abc import Iterator

import pytest

from chaos import plan
from chaos.plan import State, Step, apply_step, get_accepted_risks, get_refusal, list_steps, plan_day
from fault_matrix.kinds import INTACT

LABS = ({"k8s-1": 2, "k8s-2": 1, "k8s-3": 1, "k8s-4": 1}, {"k8s-1": 1, "k8s-2": 1, "k8s-3": 1})
SEEDS, STEPS = range(300), 10
LARGE, SMALL = LABS


def walk(seed: int, members: dict[str, int]) -> Iterator[tuple[State, Step, State]]:
    """Yield the state before, the step, and the state after, for each step of the day that a seed gives.

    ``members`` has the number of members in each context.
    """
    state = State(members)
    for step in plan_day(seed, STEPS, members):
        before, state = state, apply_step(state, step)
        yield before, step, state


@pytest.mark.parametrize("members", LABS, ids=["five members", "three members"])
def test_each_step_is_safe(members: dict[str, int]) -> None:
    majority = sum(members.values()) // 2 + 1
    for seed in SEEDS:
        for before, step, after in walk(seed, members):
            available = sum(members[name] for name in members if name not in after.faults and name not in after.marked)
            assert available >= majority, (seed, step)
            assert INTACT not in {*after.faults, *after.marked}, (seed, step)
            if step.action == plan.DELETE_POD:
                assert available > majority, (seed, step)
            named = {step.context} if step.action == plan.MAINTENANCE else set()
            assert after.marked - before.marked <= before.unreachable | named, (seed, step)


@pytest.mark.parametrize("members", LABS, ids=["five members", "three members"])
def test_each_day_ends_as_it_began(members: dict[str, int]) -> None:
    for seed in SEEDS:
        assert [after for _, _, after in walk(seed, members)][-1] == State(members), seed


@pytest.mark.parametrize("members", LABS, ids=["five members", "three members"])
def test_every_step_occurs(members: dict[str, int]) -> None:
    steps = [step for seed in SEEDS for step in plan_day(seed, STEPS, members)[:STEPS]]
    counts = Counter(step.action for step in steps)
    assert counts.keys() == plan.WEIGHTS.keys()
    assert min(counts.values()) > len(SEEDS) / 10
    assert {step.action for step in steps if step.runs == 2} == {plan.FAILOVER, plan.FAILBACK}


def test_a_seed_repeats_its_day() -> None:
    days = [plan_day(seed, STEPS, LARGE) for seed in SEEDS]
    assert days == [plan_day(seed, STEPS, LARGE) for seed in SEEDS]
    assert len({tuple(day) for day in days}) > 0.99 * len(days)


def after(*steps: Step, members: dict[str, int] = LARGE) -> State:
    """Return the state after these steps, and assert that each of them is possible."""
    state = State(members)
    for step in steps:
        assert step in list(list_steps(state)), step
        state = apply_step(state, step)
    return state


CUT, CUT_OTHER = Step(plan.CUT, "k8s-3"), Step(plan.FREEZE, "k8s-4")
MARK, DRAIN, HEAL = Step(plan.MAINTENANCE, "k8s-3"), Step(plan.DRAIN, "k8s-3"), Step(plan.HEAL, "k8s-3")
FAILOVER, FAILBACK, SITE, UPGRADE = (Step(action) for action in (plan.FAILOVER, plan.FAILBACK, plan.SITE, plan.UPGRADE))


@pytest.mark.parametrize(
    ("steps", "marked", "disabled"),
    [
        ([CUT], [], []),
        ([DRAIN, FAILOVER], [], []),
        ([CUT, FAILOVER], ["k8s-3"], ["k8s-3"]),
        ([CUT, FAILOVER, HEAL, SITE], ["k8s-3"], ["k8s-3"]),
        ([CUT, CUT_OTHER, FAILOVER, HEAL, FAILBACK], ["k8s-4"], ["k8s-4"]),
        ([CUT, FAILOVER, UPGRADE], ["k8s-3"], []),
        ([CUT, FAILOVER, UPGRADE, SITE], ["k8s-3"], ["k8s-3"]),
        ([MARK, UPGRADE, FAILOVER], ["k8s-3"], ["k8s-3"]),
        ([MARK, UPGRADE, FAILBACK], [], []),
    ],
    ids=lambda value: ", ".join(map(str, value)) or "none",
)
def test_marks_after_steps(steps: list[Step], marked: list[str], disabled: list[str]) -> None:
    state = after(*steps)
    assert (sorted(state.marked), sorted(state.disabled)) == (marked, disabled)


@pytest.mark.parametrize(
    ("steps", "step", "refusal"),
    [
        ([CUT], FAILOVER, ""),
        ([CUT], SITE, "api.unreachable"),
        ([CUT], Step(plan.MAINTENANCE, "k8s-4"), "failover.other_unreachable"),
        ([CUT, FAILOVER], SITE, ""),
        ([CUT, FAILOVER], Step(plan.SCALE), "cannot add members to Cluster"),
        ([CUT, FAILOVER], FAILBACK, "failback.not_alive"),
        ([CUT, FAILOVER, HEAL], FAILBACK, ""),
        ([CUT, FAILOVER, HEAL, CUT_OTHER], FAILBACK, "failover.other_unreachable"),
        ([MARK, DRAIN], FAILBACK, "failover.weak_evidence"),
        ([MARK, DRAIN, HEAL], FAILBACK, ""),
    ],
    ids=lambda value: ", ".join(map(str, value)) if isinstance(value, list) else str(value),
)
def test_refusals(steps: list[Step], step: Step, refusal: str) -> None:
    state = after(*steps)
    assert step in list(list_steps(state))
    assert get_refusal(state, step) == refusal
    if refusal:
        assert apply_step(state, step) == state


def test_accepted_risks() -> None:
    assert get_accepted_risks(after(CUT), FAILOVER) == []
    assert get_accepted_risks(after(CUT, CUT_OTHER), FAILOVER) == ["failover.multiple"]
    assert get_accepted_risks(after(MARK), FAILBACK) == []
    assert get_accepted_risks(after(MARK, DRAIN, HEAL), FAILBACK) == ["failover.weak_evidence"]


def test_steps_that_need_the_operator() -> None:
    """Check that steps that need the operator are only offered while it manages databases.

    The operator does not manage databases while an unreachable context is not disabled.
    """
    needed = {plan.EDIT, plan.DELETE_POD, plan.DRAIN}
    for steps, is_managed in (([CUT], False), ([CUT, FAILOVER], True), ([CUT, FAILOVER, UPGRADE], False)):
        actions = {step.action for step in list_steps(after(*steps))}
        assert actions & needed == (needed if is_managed else set()), steps


def test_site_does_not_wait_for_drained_members() -> None:
    assert SITE not in list(list_steps(after(DRAIN)))
    assert SITE in list(list_steps(after(MARK, DRAIN)))
