"""Test that the Cluster of an etcd carries the user's labels and annotations, beside those of other programs."""

from copy import deepcopy
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.cluster_object import (
    add_pod_settings,
    list_removed_annotations,
)

OF_OTHERS = {"labels": {"theirs": "1"}, "annotations": {"theirs": "2"}, "env": [{"name": "THEIRS", "value": "3"}]}
PLAIN = {"spec": {"componentSpecs": [{"name": "etcd", **OF_OTHERS}]}}
METADATA = {"labels": {"team": "shop"}, "annotations": {"linkerd.io/inject": "enabled"}}


def change(cluster: dict[str, Any], **settings: Any) -> dict[str, Any]:
    """Return a copy of a Cluster to which these Pod settings were applied."""
    changed = deepcopy(cluster)
    add_pod_settings(changed, settings)
    return changed


def get_component(cluster: dict[str, Any]) -> dict[str, Any]:
    """Return the spec of the first component of a Cluster."""
    return dict(cluster["spec"]["componentSpecs"][0])


def test_only_our_entries_are_removed() -> None:
    labelled = change(PLAIN, metadata=METADATA)
    assert get_component(labelled)["labels"] == {"theirs": "1", "team": "shop"}
    assert change(labelled, metadata=METADATA) == labelled
    emptied = change(labelled)
    assert get_component(emptied)["labels"] == OF_OTHERS["labels"]
    assert {*get_component(emptied)["annotations"]} == {"theirs", "kubeblocks.multicluster/pod-settings"}
    assert list_removed_annotations(labelled, emptied) == {"linkerd.io/inject"}


def test_each_change_gives_the_members_new_pods() -> None:
    """Check that each change of labels or annotations also changes the environment variables of the members.

    The operator replaces a Pod whose variables differ.
    """
    labelled = change(PLAIN, metadata=METADATA)
    clusters = [PLAIN, labelled, change(labelled, metadata={"labels": {"team": "bank"}}), change(labelled)]
    variables = [get_component(each)["env"] for each in clusters]
    assert len({str(each) for each in variables}) == len(clusters)
    assert all(each[0]["name"] == "THEIRS" for each in variables)
