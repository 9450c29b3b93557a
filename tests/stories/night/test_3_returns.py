"""Check what happens when a cluster returns with its keepers after the others have gone on without it."""

import json
import re
import signal
from collections.abc import Sequence
from pathlib import Path

from helpers.drains import await_new_pod, cordoned, evict, list_members, read_uid, without_keepers
from helpers.etcd_repairs import MESH, RISKS, refuse, run, run_in_member, succeed
from helpers.failover import OPERATOR_NAMESPACE, get_marks, get_object, run_with_short_window
from helpers.interrupted_runs import RESTORE_CHANGES, run_with_command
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


def take_back_one_by_one(lab: Lab, contexts: Sequence[str]) -> None:
    """Remove the marks of clusters whose members of etcd were given up and have no Pods, and repair these members.

    For each cluster, failback must remove the mark and then fail for the missing member, before repair succeeds. In the
    end, site must succeed, and status must report no paused keeper.
    """
    for context in contexts:
        variables = {"failover_names": [context], "kubeblocks_accept_once": RISKS, "failover_members_timeout": 10}
        output = refuse(lab, "failback", **variables)
        assert context not in get_marks(lab), output
        succeed(lab, "repair", kubeblocks_database="etcd")
    succeed(lab, "site")
    assert "paused" not in succeed(lab, "status")


def test_replaced_cluster_gets_no_password_of_the_old_one(lab: Lab) -> None:
    """Check that the members get new passwords in the steps of "Replace a cluster" in docs/how-to/recover.md.

    tests/postgresql/test_fence.py checks that the old member is locked out.
    """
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
    """Check that the keepers of returning clusters create no Pods for members of etcd that were given up.

    Both databases go on alone. The test only starts the keepers of the lost clusters when a playbook has seen these
    clusters.
    """
    lost = ["k8s-2", "k8s-3"]
    move_leader(lab, "k8s-1")
    stop_writers(lab)
    with without_keepers(lab, lost[0], "etcd"), without_keepers(lab, lost[1], "etcd"):
        with inject_faults(lab, *(faults.Fault(context, "partition") for context in lost)):
            marked = run_with_short_window(lab, "failover", failover_names=lost, kubeblocks_accept_once=RISKS, **MESH)
            assert marked.code == 0, marked.output
            succeed(lab, "restore", kubeblocks_database="etcd", restore_give_up=["etcd-etcd-1", "etcd-etcd-2"])
            run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "put", "after", "the restore")
            (risk, *_same) = re.findall(r"postgresql\.alone=[\w.-]+", refuse(lab, "restore", kubeblocks_database="db"))
            succeed(lab, "restore", kubeblocks_database="db", kubeblocks_accept_once=risk)
        given_up = [list_members(context)[0] for context in lost]
        for pod in given_up:
            evict(lab, pod)
        wait_until(lambda: not any(read_uid(lab, pod) for pod in given_up), "the end of the Pods")
        assert "would start with old data at the same time" in refuse(lab, "failback")
    assert not poll(lambda: any(read_uid(lab, pod) for pod in given_up), timeout=45)
    assert "is paused for etcd-etcd-1" in run(lab, "playbooks/status.yml").joined_output
    take_back_one_by_one(lab, lost)
    assert run_in_member(lab, "k8s-3", "etcd-etcd-2", "etcdctl", "get", "after") == "after\nthe restore\n"
    start_writers(lab)
    check_rows(lab)


def test_pods_that_wait_for_a_node_do_not_start_after_a_restore(lab: Lab, tmp_path: Path) -> None:
    """Check that a restore of etcd removes the pending Pods of the members that it gives up, even if it is killed.

    Two clusters respond but have no node for Pods, so their keepers have created Pods that wait.
    """
    lost = ["k8s-2", "k8s-3"]
    given_up = [list_members(context)[0] for context in lost]
    variables = {"kubeblocks_database": "etcd", "restore_give_up": [pod.name for pod in given_up]}
    marked = run_with_short_window(
        lab, "failover", failover_names=lost, kubeblocks_accept_once=RISKS, failover_purpose="maintenance", **MESH
    )
    assert marked.code == 0, marked.output
    with cordoned(lab, lost[0]), cordoned(lab, lost[1]):
        for pod in given_up:
            uid = read_uid(lab, pod)
            evict(lab, pod)
            await_new_pod(lab, pod, uid)
        record = tmp_path / "changes"
        record.touch()
        while RESTORE_CHANGES[2] not in record.read_text():  # that step puts the new data in place
            killed = run_with_command(lab, lab.inventory, "restore", record=record, **variables)
            assert killed.code == -signal.SIGKILL, killed.output
    assert not poll(lambda: any(read_uid(lab, pod) for pod in given_up), timeout=30)
    assert "its restore from etcd-etcd-0 has not finished" in run(lab, "playbooks/status.yml").joined_output
    succeed(lab, "restore", **variables)
    take_back_one_by_one(lab, lost)
    check_rows(lab)
