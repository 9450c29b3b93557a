"""A cluster returns with its keepers after the others have gone on without it."""

from __future__ import annotations

import json
import re

from helpers.drains import evict, list_members, read_uid, without_keepers
from helpers.etcd_repairs import MESH, RISKS, refuse, run, run_in_member, succeed
from helpers.failover import OPERATOR_NAMESPACE, get_object, run_with_short_window
from helpers.labs import inject_faults
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    await_leader,
    await_writes,
    check_rows,
    move_leader,
    query,
    start_writers,
    stop_writers,
)
from helpers.waiting import poll, wait_until
from lab import faults
from lab.settings import Lab

RECORD = "kubeblocks-multicluster-contexts"


def test_replaced_cluster_gets_no_password_of_the_old_one(lab: Lab) -> None:
    """The steps of "Replace a cluster" in docs/how-to/recover.md. tests/postgresql/test_fence.py has the old member."""
    replaced = max(MEMBERS.keys() - {await_leader(lab)})
    old = get_object(lab, "secrets", "db-passwords", NAMESPACE, replaced)["data"]
    faults.fail(lab, faults.Fault(replaced, "rebuild"), print)
    record = json.loads(get_object(lab, "configmaps", RECORD, OPERATOR_NAMESPACE)["data"]["contexts"])
    del record[replaced]
    patch = json.dumps({"data": {"contexts": json.dumps(record)}})
    kubectl(lab, "control", "patch", "configmap", "-n", OPERATOR_NAMESPACE, RECORD, "-p", patch)
    assert run(lab, SITE, kubeblocks_wait_timeout=90).code != 0
    succeed(lab, "repair", kubeblocks_database="etcd")
    assert f"lock out the old {MEMBERS[replaced]}" in succeed(lab, "site")
    for context in MEMBERS:
        new = get_object(lab, "secrets", "db-passwords", NAMESPACE, context)["data"]
        changed = {account for account in old if old[account] != new[account]}
        assert changed == {"guard", "replicator", "rewinder", "patroni", "etcd"}
    assert "lock out" not in succeed(lab, "site", "--tags", "postgresql")
    await_writes(lab, MEMBERS.keys() - {replaced})
    assert query(lab, await_leader(lab), "SELECT count(*) FROM pg_stat_replication") == "2"
    start_writers(lab)


def test_members_that_were_given_up_return_without_pods(lab: Lab) -> None:
    """Both databases go on alone. The keepers of the lost clusters only start when a playbook has seen these."""
    lost = ["k8s-2", "k8s-3"]
    move_leader(lab, "k8s-1")
    stop_writers(lab)
    with without_keepers(lab, lost[0], "etcd"), without_keepers(lab, lost[1], "etcd"):
        with inject_faults(lab, *(faults.Fault(context, "partition") for context in lost)):
            marked = run_with_short_window(lab, "failover", failover_names=lost, failover_accept=RISKS, **MESH)
            assert marked.code == 0, marked.output
            succeed(lab, "restore", kubeblocks_database="etcd", restore_give_up=["etcd-etcd-1", "etcd-etcd-2"])
            run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "put", "after", "the restore")
            (risk, *_same) = re.findall(r"postgresql\.alone=[\w.-]+", refuse(lab, "restore", kubeblocks_database="db"))
            succeed(lab, "restore", kubeblocks_database="db", restore_accept=risk)
        given_up = [list_members(context)[0] for context in lost]
        for pod in given_up:
            evict(lab, pod)
        wait_until(lambda: not any(read_uid(lab, pod) for pod in given_up), "the end of the Pods")
        assert "would start with old data at the same time" in refuse(lab, "failback")
    assert not poll(lambda: any(read_uid(lab, pod) for pod in given_up), timeout=45)
    assert "is paused for etcd-etcd-1" in run(lab, "playbooks/status.yml").joined_output
    for context in lost:
        refuse(lab, "failback", failover_names=[context], failover_accept=RISKS, failover_members_timeout=10)
        succeed(lab, "repair", kubeblocks_database="etcd")
    succeed(lab, "site")
    assert "paused" not in succeed(lab, "status")
    assert run_in_member(lab, "k8s-3", "etcd-etcd-2", "etcdctl", "get", "after") == "after\nthe restore\n"
    start_writers(lab)
    check_rows(lab)
