"""etcd has lost the keys that say who leads, or has old ones."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import etcdctl
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore import view
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.database import RestoredDatabase
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.from_backup import restore_backup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.resume import hold_if_unknown, resume
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import RESTORED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.resume import make_hold
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import ETCD_PORT, PORT
from ansible_collections.kubeblocks.multicluster.plugins.modules import database_backup
from helpers.local_control_plane import CLUSTER_UID, NAMESPACE
from helpers.local_faults import cut, dropped, frozen, replace_etcd
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, wait_for, wait_until
from helpers.written_rows import LIST_KEYS, find_missing_rows


def await_hold(database: LocalPostgreSQL, cluster: LocalCluster) -> None:
    """Until this member has read the hold in etcd."""
    wait_for(lambda: database.read_report(cluster), lambda report: report and RESTORED in report.settings, pause=1)


def await_choice(database: LocalPostgreSQL) -> str:
    """What resume says. It does nothing while fewer than two members respond."""
    return wait_for(lambda: database.call(resume), lambda result: result[0])[1]


def test_etcd_is_deleted_and_created_again(database: LocalPostgreSQL) -> None:
    """The primary is lost meanwhile, and the member that reaches the empty etcd first lacks commits."""
    old, behind, latest = database.await_healthy()
    etcd = database.etcd.pods
    assert not database.call(hold_if_unknown)[0]
    with ExitStack() as lost:
        lost.enter_context(dropped([behind.member], [old.member], PORT))
        wait_until(lambda: behind.member.name not in old.query("SELECT application_name FROM pg_stat_replication"))
        database.await_writes(latest)
        with dropped([old.member, latest.member], etcd, ETCD_PORT):
            # The Services of a new etcd have no port for clients until the hold is written.
            with dropped([behind.member], etcd, ETCD_PORT):
                lost.enter_context(cut([old.member], [*etcd, behind.member, latest.member]))
                assert find_missing_rows(database.read_rows(), behind.query(LIST_KEYS))
                replace_etcd(database.etcd)
                assert database.call(hold_if_unknown)[0]
            await_hold(database, behind)
            assert behind.query("SELECT pg_is_in_recovery()") == "t"
        assert f"{latest.member.name} has the latest commits, and becomes the primary" in await_choice(database)
        database.await_writes(behind, latest)
    assert database.await_healthy()[0] is latest
    database.check_rows(latest)


@pytest.fixture
def options(database: LocalPostgreSQL, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Of a backup of its etcd, and of the restore."""
    clients, etcd = {**database.etcd.clients, "control": database.control}, database.etcd.database
    monkeypatch.setattr(Contexts, "client", lambda _contexts, key, _timeout=None: clients[key])
    # For a busy machine.
    monkeypatch.setattr(etcdctl, "_MARGIN", 120.0)
    monkeypatch.setattr(view, "_DEADLINE", TIMEOUT)
    return {
        **{"namespace": etcd.namespace, "name": etcd.name, "component": "etcd", "operator_namespace": NAMESPACE},
        **{"folder": str(tmp_path / "backups"), "s3": None, "keep": 1, "keep_days": 0.0, "restore_test": False},
        **{"credentials_secret": None, "run_id": "a run", "request_timeout": 60.0, "timeout": 300, "wait_timeout": 0},
        "contexts": [{"context": key, "plane": "control" if key == "control" else "data"} for key in clients],
        "backup": "latest",
        "accept": [],
    }


def restore_etcd(database: LocalPostgreSQL, options: dict[str, Any]) -> None:
    control: Any = database.control
    etcd, holds = database.etcd, [make_hold(database.setup)]
    restore_backup(
        RestoredDatabase(Module(options), control, etcd.clients, etcd.database, NAMESPACE, CLUSTER_UID, holds)
    )


def test_old_primary_returns_first_to_a_restored_etcd(database: LocalPostgreSQL, options: dict[str, Any]) -> None:
    """It was frozen, so it still runs as a primary, and the backup says that it leads."""
    old, second, third = database.await_healthy()
    database_backup.run(Module(options))
    with ExitStack() as old_is_away, ExitStack() as second_is_away, ExitStack() as third_is_away:
        old_is_away.enter_context(frozen(old.member, "patroni", "postgres"))
        database.await_writes(second, third)
        second_is_away.enter_context(frozen(second.member, "patroni", "postgres"))
        third_is_away.enter_context(frozen(third.member, "patroni", "postgres"))
        restore_etcd(database, options)

        old_is_away.close()
        await_hold(database, old)
        is_changed, said = wait_for(lambda: database.call(resume), lambda result: "0 of 3" not in result[1])
        assert not is_changed and "1 of 3 members respond" in said

        second_is_away.close()
        assert f"{second.member.name} has the latest commits" in await_choice(database)
        database.await_writes(old, second)
    assert database.await_healthy()[0] is second
    database.check_rows(second)
