"""Check that the member of a replaced cluster is fenced, although it still runs and reaches the others."""

import json
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._context_names import RECORD_CONFIG_MAP
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.coordinator import EtcdCoordinator
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret, object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import fence as fence_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.fence import fence_replaced_clusters
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import render
from helpers.local_control_plane import NAMESPACE as OPERATOR
from helpers.local_faults import empty_volume, stopped, terminating
from helpers.local_pods import get_uid
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, poll


def fence(database: LocalPostgreSQL, old: LocalCluster, *marked: LocalCluster, timeout: float = TIMEOUT) -> Any:
    """Fence the member in ``old``, as site does when the context of ``old`` leads to a new cluster.

    The clusters in ``marked`` count as marked, and ``timeout`` is the module's ``wait_timeout`` in seconds. Returns the
    identities of the clusters by context, as site would save them in the setup. Raises ModuleError if the member cannot
    be fenced.
    """
    record = database.control.get(f"/api/v1/namespaces/{OPERATOR}/configmaps/{RECORD_CONFIG_MAP}")["data"]
    contexts = json.loads(record["contexts"])
    for context in database.clients:
        contexts[context]["uid"] = "a new cluster" if context == old.context else get_uid(context)
    record["contexts"] = json.dumps(contexts)
    setup = replace(database.setup, cluster_uids={context: get_uid(context) for context in database.clients})
    cluster = render(database.database, setup, "Delete").cluster
    clients = {name: client for name, client in database.clients.items() if client not in marked}
    store = EtcdCoordinator(database.etcd.clients, database.etcd.database, ())
    store.add_user(None, Credentials(setup.scope, database.passwords["etcd"]), setup.prefix)
    return database.call(
        lambda module: fence_replaced_clusters(module, clients, cluster, bool, lambda _key: store),
        wait_timeout=timeout,
        credentials_secret=None,
    )


def test_old_member_confirms_no_commit_and_elects_nobody(unstarted: LocalPostgreSQL) -> None:
    database, path = unstarted, object_path(unstarted.secret)
    database.start()
    primary, other, old = database.await_healthy()
    with pytest.raises(ModuleError, match=f"cannot lock out the old {old.member.name}.*{other.context} is marked"):
        fence(database, old, other)
    with pytest.raises(ModuleError, match="the old member is still the primary"):
        fence(database, primary)
    with terminating(other), pytest.raises(ModuleError, match=f"{other.member.name} is being evicted"):
        fence(database, old)
    assert decode_secret(database.control.get(path)) == database.passwords

    assert fence(database, old)[old.context] == "a new cluster"
    database.await_writes(primary, other)
    with stopped(other.member):
        database.check_no_writes(8)
    database.await_writes(primary, other)
    with stopped(primary.member):
        assert not poll(lambda: other.is_primary() or old.is_primary(), timeout=15)
    database.await_writes(primary, other)

    with stopped(old.member):  # it returns as the member of the new cluster
        empty_volume(old.member)
        old.apply(path, database.control.get(path))
    database.check_rows()


def test_fence_waits_for_a_member_that_is_evicted_after_the_checks(
    unstarted: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    database, path = unstarted, object_path(unstarted.secret)
    database.start()
    primary, evicted, old = database.await_healthy()
    old.member.stop()
    with monkeypatch.context() as patch, terminating(evicted):
        patch.setattr(fence_module, "find_obstacle", lambda *_facts: "")
        with pytest.raises(ModuleError, match=f"{evicted.member.name} waits for its new Pod"):
            fence(database, old, timeout=10)
        database.await_writes(primary, evicted)

    with stopped(evicted.member):  # its next Pod gets the present passwords
        evicted.apply(path, database.control.get(path))
    database.await_writes(primary, evicted)
    assert fence(database, old)[old.context] == "a new cluster"
    database.await_writes(primary, evicted)
    database.check_rows(primary, evicted)
