"""Test the quorum of a database with a coordinator, against a model that writes while both have a majority."""

from collections.abc import Collection, Sequence
from itertools import combinations_with_replacement, product

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumMember,
    Safety,
    add_coordinator,
    calculate_quorum,
)

PLACEMENTS = [each for size in (1, 2, 3, 5) for each in combinations_with_replacement("abc", size)]


def has_majority(placement: Sequence[str], lost: Collection[str]) -> bool:
    """Return whether most members are outside the ``lost`` contexts, given the context of each member."""
    return 2 * sum(context not in lost for context in placement) > len(placement)


def test_all_placements() -> None:
    for both, lost in product(product(PLACEMENTS, repeat=2), ([], ["a"], ["a", "b"])):
        own, other = (
            calculate_quorum([QuorumMember(name="", domain=each, voter=True, healthy=True) for each in placement], lost)
            for placement in both
        )
        state = add_coordinator(own, "store", other)
        assert (state.verdict != Safety.LOST) == all(has_majority(each, lost) for each in both)
        assert (state.verdict == Safety.SAFE) == (own.verdict == other.verdict == Safety.SAFE)
        assert {name: spare >= 0 for name, spare in state.spare_after_next.items()} == {
            name: all(has_majority(each, [*lost, name]) for each in both) for name in {*both[0], *both[1]} - {*lost}
        }
