"""Test which databases can write again after a mark, because they only lack Pods."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.missing_pods import (
    Survivors,
    is_restored_by_mark,
)

WORKING = Survivors(3, has_quorum=True, running=2, without_pod=0)
EVICTED = Survivors(3, has_quorum=False, running=1, without_pod=1)
BOTH_EVICTED = Survivors(3, has_quorum=False, running=0, without_pod=2)
WITHOUT_VOLUME = Survivors(3, has_quorum=False, running=1, without_pod=0)
APART = Survivors(3, has_quorum=False, running=2, without_pod=0)  # both run, and do not work together
TOO_FEW = Survivors(5, has_quorum=False, running=1, without_pod=1)
ALL = (WORKING, EVICTED, BOTH_EVICTED, WITHOUT_VOLUME, APART, TOO_FEW)


@pytest.mark.parametrize(
    ("coordinator", "restored"),
    [
        (None, {EVICTED, BOTH_EVICTED}),
        (WORKING, {EVICTED, BOTH_EVICTED}),
        (EVICTED, {WORKING, EVICTED, BOTH_EVICTED, APART}),
        (WITHOUT_VOLUME, set()),
        (APART, set()),
        (TOO_FEW, set()),
    ],
)
def test_mark_only_restores_a_database_that_lacks_pods(coordinator: Survivors | None, restored: set[Survivors]) -> None:
    assert {own for own in ALL if is_restored_by_mark(own, coordinator)} == restored
