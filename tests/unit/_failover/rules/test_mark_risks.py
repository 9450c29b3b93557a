"""Test that risks are only accepted by their ids, and never all at once."""

import itertools

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import (
    NOT_DEAD,
    RISKS,
    WEAK_EVIDENCE,
    find_unknown_risks,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, select_blocking


def make_refusal(risk: str) -> Finding:
    """Return a refusal with this id, which can be accepted only if the id is a risk."""
    return Finding(risk, "k8s-1", "", "", "")


def test_all_sets_of_accepted_risks() -> None:
    """Check that a risk blocks unless its id is accepted, and that any other refusal always blocks."""
    refusals = [make_refusal(risk) for risk in (NOT_DEAD, *RISKS)]
    subsets = [subset for size in range(len(RISKS) + 1) for subset in itertools.combinations(RISKS, size)]
    for accepted in [*subsets, ("",), ("force", "all", "*", "failover"), (NOT_DEAD, *RISKS)]:
        blocking = select_blocking(refusals, accepted)
        expected = [refusal for refusal in refusals if refusal.id == NOT_DEAD or accepted.count(refusal.id) == 0]
        assert blocking == expected, accepted
        for refusal in refusals:
            assert select_blocking([refusal], accepted) == [refusal] * blocking.count(refusal), accepted


def test_text_instead_of_a_list() -> None:
    refusals = [make_refusal(WEAK_EVIDENCE)]
    assert select_blocking(refusals, f"failover.no_spare,{WEAK_EVIDENCE}") == refusals


def test_unknown_risks() -> None:
    assert find_unknown_risks(RISKS) == []
    accepted = ["failover.force", "failover.multiple", "clock.skew", "failback.orphans", NOT_DEAD]
    assert find_unknown_risks(accepted) == ["failover.force", "failback.orphans", NOT_DEAD]
    assert len(RISKS) == len(set(RISKS)) == 8
