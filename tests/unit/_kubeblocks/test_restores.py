"""Test which entries in the record of restores still belong to a database."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.restores import (
    Restore,
    select_present,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database

RESTORE = Restore(uid="first", by="", since="", source="", revision=1, token="", finished=True)


@pytest.mark.parametrize("component", ["etcd", "named-by-somebody-else"])
def test_restore_counts_as_long_as_its_cluster_exists(component: str) -> None:
    restores = {Database("team", "keys", component).key: RESTORE}
    assert select_present(restores, {"team/keys": {"metadata": {"uid": "first"}}}) == restores
    assert select_present(restores, {"team/keys": {"metadata": {"uid": "second"}}}) == {}
    assert select_present(restores, {"team/keys": None}) == {}
