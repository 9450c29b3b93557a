"""Test the steps of a restore of etcd, also after an interruption at any of them."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.rules.progress import (
    CLEAN,
    FINISHED,
    NONE,
    OUTDATED,
    PREPARE,
    PREPARED,
    REPLACE,
    REPLACED,
    choose_step,
)

# What each step leaves in the volume. When etcd uses the replaced data, it writes, and the member has a quorum.
EFFECTS = {PREPARE: PREPARED, REPLACE: OUTDATED, CLEAN: NONE}


@pytest.mark.parametrize("start", [NONE, OUTDATED, PREPARED, REPLACED])
def test_every_start_leads_to_the_end(start: str) -> None:
    progress, has_quorum, steps = start, False, list[str]()
    while (step := choose_step(progress, has_quorum=has_quorum)) != FINISHED:
        assert len(steps) < 9
        steps.append(step)
        progress, has_quorum = EFFECTS[step], has_quorum or step == REPLACE
    expected = [PREPARE, REPLACE, CLEAN]
    assert steps == (expected if start in (NONE, OUTDATED) else expected[1:])


@pytest.mark.parametrize("progress", [NONE, OUTDATED, PREPARED, REPLACED])
def test_data_is_never_replaced_with_a_quorum(progress: str) -> None:
    assert choose_step(progress, has_quorum=True) in (FINISHED, CLEAN)
