"""Compare the steps of a repair with a second, independent implementation (the model) for all small etcds.

In the model an etcd is the sorted list of its members' kinds. The model knows which operations are safe, and finds out
by search which etcds can be repaired with them. After each step the rules see a newly observed state, as after a run
that was killed there.
"""

import itertools
from collections import defaultdict
from collections.abc import Iterator

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.state import (
    EtcdFacts,
    MemberFacts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.steps import (
    ADD,
    EMPTY,
    PROMOTE,
    PROTECT,
    REMOVE,
    START,
    find_next_step,
    plan_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import ListedMember

# Voters: healthy; with an empty disk; never started; with the data of somebody else; with damaged data; that do not
# respond; in a marked context.
HEALTHY, LOST, UNSTARTED, FOREIGN = "healthy", "lost", "unstarted", "foreign"
DAMAGED, MUTE, AWAY = "damaged", "mute", "away"
JOINED = "joined"  # healthy, and would still start with an empty disk
# Not in the member list: with old data; with an empty disk; in a marked context.
OLD, EMPTIED, AWAY_UNLISTED = "old", "emptied", "away unlisted"
# Learners: to be emptied; to be started; running; with a disk that was lost; in a marked context.
TO_EMPTY, TO_START, RUNNING = "to empty", "to start", "running"
LOST_LEARNER, AWAY_LEARNER = "lost learner", "away learner"
VOTERS = {HEALTHY, JOINED, LOST, UNSTARTED, FOREIGN, DAMAGED, MUTE, AWAY}
LEARNERS = {TO_EMPTY, TO_START, RUNNING, LOST_LEARNER, AWAY_LEARNER}
DONE = {HEALTHY, MUTE, AWAY, AWAY_UNLISTED, AWAY_LEARNER}
# What becomes of a member that is removed. Others must never be removed.
AFTER_REMOVAL = {LOST: EMPTIED, UNSTARTED: EMPTIED, FOREIGN: OLD, DAMAGED: OLD} | {
    TO_EMPTY: OLD,
    TO_START: EMPTIED,
    RUNNING: OLD,
    LOST_LEARNER: EMPTIED,
    AWAY_LEARNER: AWAY_UNLISTED,
}
State = tuple[str, ...]

# The model


def has_quorum(state: State, more_voters: int = 0) -> bool:
    """Return whether more than half of the voters are healthy, after ``more_voters`` is added to their number."""
    return 2 * (state.count(HEALTHY) + state.count(JOINED)) > sum(kind in VOTERS for kind in state) + more_voters


def can_answer(state: State) -> bool:
    """Return whether etcd can give its member list, for which members with damaged data count as healthy."""
    return 2 * sum(kind in (HEALTHY, JOINED, DAMAGED) for kind in state) > sum(kind in VOTERS for kind in state)


def list_safe_operations(state: State) -> Iterator[tuple[str, str, str]]:
    """Yield each operation that is safe in a state, as its action, the kind of its member, and the kind afterwards."""
    if not has_quorum(state):
        return
    kinds, voters = {*state}, sum(kind in VOTERS for kind in state)
    for kind in kinds & AFTER_REMOVAL.keys():
        if kind in LEARNERS or has_quorum(state, -1):
            yield REMOVE, kind, AFTER_REMOVAL[kind]
    if not kinds & LEARNERS:
        yield from ((ADD, kind, after) for kind, after in ((OLD, TO_EMPTY), (EMPTIED, TO_START)) if kind in kinds)
    yield from ((EMPTY, kind, after) for kind, after in ((TO_EMPTY, TO_START), (OLD, EMPTIED)) if kind in kinds)
    if TO_START in kinds:
        yield START, TO_START, RUNNING
    # The new voter may fail at once.
    if RUNNING in kinds and (has_quorum(state, 1) or voters == 1):
        yield PROMOTE, RUNNING, JOINED
    if JOINED in kinds:
        yield PROTECT, JOINED, HEALTHY


def change(state: State, before: str, after: str) -> State:
    """Return the state in which one member of the kind ``before`` has become one of the kind ``after``."""
    kinds = list(state)
    kinds[kinds.index(before)] = after
    return tuple(sorted(kinds))


def is_done(state: State) -> bool:
    """Return whether an etcd has a quorum, and no member that a repair could still help."""
    return has_quorum(state) and {*state} <= DONE


def find_repairable(states: set[State]) -> set[State]:
    """Return the states from which safe operations lead to a state in which all available members vote."""
    sources: dict[State, set[State]] = defaultdict(set)
    for state in states:
        for _action, before, after in list_safe_operations(state):
            sources[change(state, before, after)].add(state)
    found = {state for state in states if is_done(state)}
    pending = list(found)
    while pending:
        new = sources[pending.pop()] - found
        found |= new
        pending += new
    return found


def list_states(size: int) -> set[State]:
    """Return all etcds with this number of members and at most one learner, regardless of the members' order.

    Above five members, fewer kinds are used.
    """
    others = sorted(VOTERS | {OLD, EMPTIED, AWAY_UNLISTED})
    learners = sorted(LEARNERS)
    if size > 5:
        others, learners = [HEALTHY, JOINED, LOST, AWAY, OLD, EMPTIED, DAMAGED], [TO_EMPTY, TO_START, RUNNING]
    states = set(itertools.combinations_with_replacement(sorted(others), size))
    for learner in learners:
        states |= {
            tuple(sorted((learner, *rest))) for rest in itertools.combinations_with_replacement(others, size - 1)
        }
    return states


# The rules


def make_facts(state: State) -> EtcdFacts:
    """Return the facts that the rules would see of an etcd in this state of the model."""
    members, listed = [], []
    for number, kind in enumerate(state):
        pod, url, member_id = f"etcd-{number}", f"http://{number}:2380", f"id {number}"
        data = {LOST: "", UNSTARTED: "", EMPTIED: "", TO_START: "", LOST_LEARNER: ""}
        data |= dict.fromkeys((FOREIGN, OLD, TO_EMPTY), f"old id {number}")
        away = kind in (AWAY, AWAY_UNLISTED, AWAY_LEARNER)
        members.append(
            MemberFacts(
                pod,
                f"k8s-{number}",
                obstacle="marked" if away else "",
                peer_url=url,
                data_id="" if away else data.get(kind, member_id),
                is_healthy=kind in (HEALTHY, JOINED, DAMAGED, RUNNING),
                is_damaged=kind == DAMAGED,
                may_join=kind in (JOINED, EMPTIED, TO_START, RUNNING),
            )
        )
        if kind in VOTERS | LEARNERS:
            name = "" if kind in (UNSTARTED, TO_EMPTY, TO_START, AWAY_LEARNER) else pod
            entry: ListedMember = {
                "id": member_id,
                "name": name,
                "learner": kind in LEARNERS,
                "peer_urls": [url],
                "client_urls": [],
            }
            listed.append(entry)
    return EtcdFacts(members, listed if can_answer(state) else [])


@pytest.mark.parametrize("size", range(1, 8))
def test_all_small_etcds(size: int) -> None:
    states = list_states(size)
    repairable = find_repairable(states)
    assert len(repairable) >= size
    ends: dict[State, State] = {}
    lengths: dict[State, int] = {}

    def follow(state: State) -> State:
        """Take all steps from a state, and return the last state.

        Each step must be safe, and no state may repeat.
        """
        path: list[State] = []
        while state not in ends:
            assert state not in path, f"endless: {path}"
            path.append(state)
            step = find_next_step(make_facts(state))
            if step is None:
                ends[state], lengths[state] = state, 0
                break
            kind = state[int(step.pod.removeprefix("etcd-"))]
            after = {each[2] for each in list_safe_operations(state) if each[:2] == (step.action, kind)}
            assert after, f"{step} is not safe: {state}"
            state = change(state, kind, after.pop())
        for before in reversed(path):
            if before != state:
                ends[before], lengths[before] = ends[state], lengths[state] + 1
            state = before
        return ends[state]

    for state in sorted(states):
        end = follow(state)
        assert is_done(end) is (state in repairable), f"{state} ends as {end}"
    for state in sorted(states)[:: max(1, len(states) // 500)]:
        steps, after = plan_steps(make_facts(state))
        assert len(steps) == lengths[state], state
        assert not steps or find_next_step(after) is None
