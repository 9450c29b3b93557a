"""Test that evicted members take turns to stop, in all orders in which they can ask and answer each other."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election import health, turns
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import (
    EMPTY,
    PRIMARY,
    STANDBY,
    STARTING,
    STOPPED,
    Position,
    Progress,
    State,
    Vote,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.turns import Step

NAMES = ("db-0", "db-1", "db-2")
LSN = 2**30
Rule = Callable[[State, Sequence[State]], Step]


def make_state(name: str, primary: str = "db-0", **fields: Any) -> State:
    """Return the state of a serving member that has voted for ``primary`` and has all its WAL.

    The member is a standby unless it is that primary. The keywords replace fields of the state.
    """
    role = PRIMARY if name == primary else STANDBY
    return State(name, Vote(1, primary), role, Position(1, LSN), is_serving=True)._replace(**fields)


class Hook(NamedTuple):
    """Describe how far the hook that runs before an evicted member stops has got.

    The hook reads the state of its own member and then those of the two others, one at a time, and then acts.
    """

    is_leaving: bool = False  # the member has announced that it will stop
    is_gone: bool = False  # the member has stopped, and has no new Pod yet
    is_done: bool = False  # the member's new Pod serves
    answers: tuple[State | None, ...] = ()  # the states read for the next step. None is from a member that was gone


class World(NamedTuple):
    """Describe one state of the model: which member is the primary, and the hook of each member in ``NAMES``."""

    primary: str
    hooks: tuple[Hook, ...]

    def ask(self, name: str) -> State | None:
        """Return the state that the guard of this member would report now, or None if the member has stopped."""
        hook = self.hooks[NAMES.index(name)]
        return None if hook.is_gone else make_state(name, self.primary, is_leaving=hook.is_leaving)

    def change(self, name: str, **fields: Any) -> World:
        """Return a world like this one, in which the hook of the named member has these fields replaced."""
        hooks = [
            hook._replace(**fields) if each == name else hook for each, hook in zip(NAMES, self.hooks, strict=True)
        ]
        return self._replace(hooks=tuple(hooks))


def list_next_worlds(world: World, name: str, rule: Rule) -> Iterator[World]:
    """Yield each world that can follow when the named member takes one step.

    A member that has stopped gets its new Pod, and takes no step after that. Any other member reads one more state, or
    acts as ``rule`` decides once it has read all three. A handover yields one world for each possible new primary.
    """
    hook = world.hooks[NAMES.index(name)]
    others = [each for each in NAMES if each != name]
    if hook.is_gone:
        yield world.change(name, is_gone=False, is_leaving=False, is_done=True)
    elif hook.is_done:
        return
    elif len(hook.answers) < len(NAMES):
        yield world.change(name, answers=(*hook.answers, world.ask([name, *others][len(hook.answers)])))
    else:
        own, *answers = filter(None, hook.answers)
        step = rule(own, answers)
        is_leaving = {Step.WITHDRAW: False, Step.ANNOUNCE: True}.get(step, hook.is_leaving)
        after = world.change(name, answers=(), is_leaving=is_leaving, is_gone=step is Step.LEAVE)
        yield from (after._replace(primary=each) for each in others) if step is Step.HAND_OVER else [after]


def explore(rule: Rule, primary: str) -> dict[World, set[World]]:
    """Return each world that can be reached after all three members were evicted, with its successors.

    ``rule`` chooses the steps of the members, and ``primary`` is the primary at the start.
    """
    graph: dict[World, set[World]] = {}
    pending = [World(primary, 3 * (Hook(),))]
    while pending:
        if (world := pending.pop()) not in graph:
            graph[world] = {after for name in NAMES for after in list_next_worlds(world, name, rule)}
            pending += graph[world]
    return graph


def is_stopped(world: World) -> bool:
    """Return whether writes have stopped, because the primary or more than one member is away."""
    return sum(hook.is_gone for hook in world.hooks) > 1 or world.ask(world.primary) is None


@pytest.mark.parametrize("primary", ["db-0", "db-2"])
def test_no_two_members_are_away_and_all_get_their_turn(primary: str) -> None:
    graph = explore(turns.choose_step, primary)
    assert not any(map(is_stopped, graph))
    earlier: dict[World, list[World]] = {world: [] for world in graph}
    for world, following in graph.items():
        for after in following:
            earlier[after].append(world)
    finishing: set[World] = set()
    pending = [world for world in graph if all(hook.is_done for hook in world.hooks)]
    while pending:
        if (world := pending.pop()) not in finishing:
            finishing.add(world)
            pending += earlier[world]
    assert finishing == graph.keys()


def test_model_notices_members_that_do_not_announce_themselves() -> None:
    graph = explore(lambda own, others: turns.choose_step(own._replace(is_leaving=True), others), "db-0")
    assert any(map(is_stopped, graph))


@pytest.mark.parametrize(
    "others",
    [
        [make_state("db-0")],
        [make_state("db-0"), make_state("db-2", is_serving=False)],
        [make_state("db-0"), make_state("db-2", position=Position(1, LSN - health.MAX_LAG - 1))],
        [make_state("db-0"), make_state("db-2", vote=Vote(2, "db-2"))],
        [make_state("db-0", progress=Progress(stalled=health.STALL_SECONDS)), make_state("db-2")],
        [make_state("db-0", role=STANDBY), make_state("db-2")],
    ],
    ids=["one is away", "one does not stream", "one lags", "an election", "a disk hangs", "no primary"],
)
def test_member_stays_while_it_is_needed(others: list[State]) -> None:
    own = make_state("db-1", is_leaving=True)
    assert turns.choose_step(own, others) is Step.WITHDRAW


def test_member_is_of_use_if_it_serves_or_an_election_needs_it() -> None:
    waiting, primary, replica = make_state("db-1", is_serving=False), make_state("db-0"), make_state("db-2")
    assert turns.is_of_use(make_state("db-1"), [primary])
    assert turns.is_of_use(waiting, [replica])
    assert not turns.is_of_use(waiting, [primary])
    assert not turns.is_of_use(waiting, [])
    assert not any(turns.is_of_use(waiting._replace(role=role), [replica]) for role in (EMPTY, STARTING, STOPPED))
