"""Test in which cluster an update of Cilium begins, for all states of three clusters."""

import itertools

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.helm_values import (
    choose_first_update,
)

NAMES = ("control", "k8s-1", "k8s-2")


def test_all_states() -> None:
    """Check that a version of Cilium that does not work reaches no second cluster, however often the playbook runs."""
    planned = dict.fromkeys(NAMES, "new")
    for versions in itertools.product(("", "old", "new"), repeat=3):
        installed = dict(zip(NAMES, versions, strict=True))
        updated = [name for name in NAMES if installed[name] == "new"]
        first = choose_first_update(planned, installed, "control")
        if "" in versions or len(updated) == 3:
            assert first == "", installed
        elif updated:
            assert first in updated, installed
        else:
            assert first == "k8s-1", installed


def test_single_cluster() -> None:
    assert choose_first_update({"k8s-1": "new"}, {"k8s-1": "old"}, "control") == ""
