"""Test the rules by which the guards elect a primary, with examples and with a search through a model.

The story ``postgresql_elections`` searches more states of the model.
"""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election import election
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.candidacy import choose_delay
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import (
    EMPTY,
    PRIMARY,
    PROMOTING,
    STANDBY,
    STARTING,
    STOPPED,
    WARM,
    Position,
    State,
    Vote,
)
from helpers.election_model import Model
from helpers.election_rules import RULES, search_without

LEADER = State("m-0", Vote(4, "m-0"), PRIMARY, Position(4, 900), (Position(1, 100), Position(3, 300)))
REPLICA = State("m-1", Vote(4, "m-0"), STANDBY, Position(4, 900))
OTHER = REPLICA._replace(name="m-2")


@pytest.mark.parametrize(
    "model",
    [Model(numbers=3, writes=0, disks=0), Model(numbers=2, writes=1, disks=1)],
    ids=["three timelines", "a lost disk"],
)
def test_no_commit_is_lost(model: Model) -> None:
    result = model.search(from_creation=False)
    assert result.steps == [] and result.states > 10_000


@pytest.mark.parametrize("rule", RULES)
def test_commit_is_lost_without_a_rule(rule: str) -> None:
    assert search_without(rule).steps


@pytest.mark.parametrize(
    ("position", "expected"),
    [
        ((4, 900), True),
        ((4, 901), False),
        ((3, 300), True),
        ((3, 301), False),
        ((1, 100), True),
        ((2, 50), False),
        ((5, 50), False),
    ],
)
def test_history(position: tuple[int, int], expected: bool) -> None:
    assert election.is_on_history(Position(*position), LEADER) == expected


def test_history_that_goes_back() -> None:
    """Check that a position is not in a primary's history if a later timeline has ended before that position.

    PostgreSQL writes such a history if it is promoted before it has reached the timeline that it was about to follow.
    """
    primary = LEADER._replace(forks=(Position(1, 300), Position(3, 200)))
    assert [election.is_on_history(Position(1, lsn), primary) for lsn in (200, 201)] == [True, False]


def test_step_down() -> None:
    assert not election.must_step_down(LEADER, [REPLICA, OTHER._replace(vote=None)])
    assert election.must_step_down(LEADER, [REPLICA._replace(vote=Vote(5, "m-1"))])
    assert election.must_step_down(LEADER._replace(position=Position(5, 0)), []), "it was promoted by hand"
    assert not election.must_step_down(State("m-0", Vote(is_new=True), PRIMARY, Position(1, 0)), [])


def test_going_on_alone_counts_once() -> None:
    accepted = REPLICA._replace(vote=election.make_lone_vote(REPLICA, 0))
    assert election.may_promote_alone(accepted) and not election.may_promote_alone(REPLICA)
    assert not election.may_promote_alone(accepted._replace(position=Position(accepted.number, 0)))
    assert election.make_lone_vote(REPLICA, accepted.number).number == accepted.number + 100
    new = State("m-2", None, EMPTY)
    assert election.make_first_vote(new, [accepted]) == Vote(accepted.number)
    assert election.make_first_vote(new, [REPLICA]) is None


def test_copied_volume_gets_no_vote() -> None:
    assert election.make_first_vote(OTHER._replace(vote=None), [LEADER, REPLICA]) is None


DEAF, ALSO_DEAF = (each._replace(unreachable=("m-0",)) for each in (REPLICA, OTHER))
WINNER = LEADER._replace(role=PROMOTING, is_replaying=True)
# Each case has the state of a member, the states of the others that answer, the holder of the leader key, and the
# seconds until the member takes the key. None means that it does not take the key.
DELAYS: dict[str, tuple[State, list[State], str, float | None]] = {
    "all is well": (REPLICA, [LEADER, OTHER], "m-0", None),
    "neither hears it": (DEAF, [ALSO_DEAF], "m-0", 0),
    "the other hears it": (DEAF, [OTHER._replace(has_primary=True)], "m-0", None),
    "only the other does not": (REPLICA, [LEADER, ALSO_DEAF], "m-0", None),
    "nobody else": (DEAF, [], "m-0", None),
    "the other cannot vote": (DEAF, [ALSO_DEAF._replace(role=STOPPED)], "m-0", None),
    "the other has more": (DEAF, [ALSO_DEAF._replace(position=Position(4, 901))], "m-0", 1.5),
    "no key, but a primary": (REPLICA, [LEADER, OTHER], "", None),
    "no key": (DEAF, [OTHER], "", 6),
    "a stranger has it": (DEAF, [OTHER], "nobody", 6),
    "it answers no queries": (DEAF._replace(role=WARM), [ALSO_DEAF._replace(role=WARM)], "m-0", 0),
    "the holder answers, and does not win": (REPLICA, [LEADER._replace(role=STANDBY), OTHER], "m-0", 10),
    "the holder recovers from a crash": (REPLICA, [LEADER._replace(role=STARTING), OTHER], "m-0", 10),
    "the same, and the other has more": (REPLICA, [OTHER._replace(position=Position(4, 901))], "m-0", 11.5),
    "the same, and nobody can vote": (REPLICA, [LEADER._replace(role=STARTING)], "m-0", None),
    "only the holder can vote": (REPLICA, [LEADER._replace(role=STANDBY)], "m-0", 10),
    "neither hears its guard, but this one streams": (REPLICA._replace(has_primary=True), [ALSO_DEAF], "m-0", None),
    "a winner replays, and so does this one": (REPLICA._replace(is_replaying=True), [WINNER, OTHER], "m-0", None),
    "a winner replays, and so does the other": (REPLICA, [WINNER, OTHER._replace(is_replaying=True)], "m-0", None),
    "only the winner replays": (REPLICA, [WINNER, OTHER], "m-0", 10),
    "the winner hangs": (REPLICA._replace(is_replaying=True), [LEADER._replace(role=PROMOTING), OTHER], "m-0", 10),
    "it has it": (DEAF, [ALSO_DEAF], "m-1", None),
}


@pytest.mark.parametrize("case", DELAYS)
def test_when_the_leader_key_is_taken(case: str) -> None:
    own, others, holder, expected = DELAYS[case]
    assert choose_delay(own, others, holder) == expected


def test_former_primary_keeps_nobody_from_taking_the_key() -> None:
    own, other = (each._replace(vote=Vote(5, "m-2")) for each in (REPLICA, OTHER))
    assert choose_delay(REPLICA, [LEADER, OTHER], "") is None
    assert choose_delay(own, [LEADER, other], "") is not None
    assert choose_delay(own, [LEADER, other], "m-2") is not None
