"""Test for all combinations of facts when a member that was given up may start with its old data."""

import itertools

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.given_up import (
    EMPTY,
    OLD,
    REPAIRED,
    UNCLEAR,
    WITHOUT_POD,
    Traces,
    find_state,
)

DATA = {"unknown": None, "none": "", "new": "new", "old": "old", "older": "older"}


@pytest.mark.parametrize("name", DATA)
def test_all_combinations(name: str) -> None:
    data = DATA[name]
    for has_pod, has_volume, is_marked, goes_on in itertools.product((True, False), repeat=4):
        traces = Traces(has_pod, has_volume, data)
        state = find_state(traces, "new", is_marked=is_marked, goes_on=goes_on)
        # The old data is set aside only if it is there, and another member has the new data.
        assert (state == OLD) is (has_pod and data in ("old", "older") and goes_on)
        assert (state == REPAIRED) is (has_pod and data == "new")
        # Empty members may be connected to clients.
        assert (state == EMPTY) is ((has_pod and data == "") or not (has_pod or has_volume))
        # The operator creates no Pods in marked clusters.
        assert (state == WITHOUT_POD) is (not has_pod and has_volume and is_marked)
        assert state in (OLD, REPAIRED, EMPTY, WITHOUT_POD, UNCLEAR)
