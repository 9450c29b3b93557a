"""Patroni as the collection starts it. One member is enough for that."""

from __future__ import annotations

import json

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import send
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import API_PORT
from helpers.local_faults import frozen
from helpers.local_postgresql import LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import NAMESPACE


def test_adjustments_are_loaded(unstarted: LocalPostgreSQL) -> None:
    """Without them, it waits for the first etcd member. If they raise an error, Python only prints that."""
    first = unstarted.clusters[0]
    with frozen(first.etcd, "etcd"):
        wait_until(lambda: unstarted.etcd.can_read(unstarted.clusters[1].etcd), "the other etcd members work")
        unstarted.start_first_member()
    assert "sitecustomize" not in first.read_log()


def test_api_needs_a_password(unstarted: LocalPostgreSQL) -> None:
    unstarted.start_first_member()
    first = unstarted.clusters[0]
    url = f"http://{first.member.name}:{API_PORT}/config"
    patch = ("curl", "-so/dev/null", "-w%{http_code}", "-XPATCH", "-d", '{"intruder": 1}', url)
    assert [first.run(*patch), first.run(*patch, "--user", "patroni:wrong")] == ["401", "401"]
    wait_until(lambda: "the leader with the lock" in first.read_log(), "it has read its settings from etcd")
    send(unstarted.clients[first.context], NAMESPACE, first.member.name, "PATCH config", {"owner": 1})
    stored = json.loads(first.etcd.etcdctl("get", f"{unstarted.setup.prefix}config", "--print-value-only"))
    assert stored.keys() & {"intruder", "owner"} == {"owner"}
