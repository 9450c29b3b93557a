"""Search more states of the election's model than ``make test`` has time for.

With ``pytest -s``, the tests print how many states they have searched.
"""

import pytest

from helpers.election_model import Model
from helpers.election_rules import RULES, search_without


@pytest.mark.parametrize(
    ("model", "from_creation"),
    [
        (Model(numbers=2, writes=1, disks=1), True),
        (Model(numbers=3, writes=1, disks=1), False),
        (Model(numbers=4, writes=0, disks=0), False),
    ],
)
def test_no_commit_is_lost(model: Model, from_creation: bool) -> None:
    result = model.search(from_creation=from_creation)
    print(f"{model.numbers} timelines, {model.writes} more commits, {model.disks} lost disks: {result.states} states")
    assert result.steps == []


def test_how_a_commit_is_lost_without_each_rule() -> None:
    results = {rule: search_without(rule) for rule in RULES}
    for rule, result in results.items():
        print(f"without '{rule}', after {result.states} states: {', '.join(result.steps)}")
    assert all(result.steps for result in results.values())
