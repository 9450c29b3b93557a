"""A member only loses its data when both others have all of it."""

from __future__ import annotations

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import volumes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import change_volume
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import MemberRoll
from helpers.local_faults import lagging
from helpers.local_postgresql import LocalPostgreSQL
from helpers.written_rows import NAMESPACE


def test_data_is_kept_while_the_other_replica_lacks_commits(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary, latest, behind = database.await_healthy()

    def delete_data(module: Module) -> None:
        with volumes.without_own_commits(
            MemberRoll(module, database.clients, database.cluster, bool), latest.member.name
        ):
            change_volume(database.clients[latest.context], NAMESPACE, latest.member.name, "delete-data")

    with pytest.raises(ApiError, match="this member is not stopped"):
        change_volume(database.clients[latest.context], NAMESPACE, latest.member.name, "delete-data")
    copies = latest.read_log().count("replica has been created")
    with monkeypatch.context() as patch, lagging(database, primary, behind):
        patch.setattr(volumes, "_CATCH_UP_SECONDS", 3.0)
        with pytest.raises(ModuleError, match="will not delete its data"):
            database.call(delete_data)
    database.await_healthy()
    assert latest.read_log().count("replica has been created") == copies
    database.call(delete_data)
    database.check_rows()
    assert latest.read_log().count("replica has been created") == copies + 1
