"""Check how a PostgreSQL recovers from the loss of two of its three clusters, or of their volumes."""

import re
from functools import partial

from helpers.etcd_repairs import MESH, RISKS, run, succeed
from helpers.failover import retry_until_output, retry_until_unmarked, run_with_short_window
from helpers.labs import inject_faults
from helpers.postgresql import (
    MEMBERS,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    delete_volume,
    query,
    signal_member,
    start_writers,
    stop_writers,
)
from helpers.waiting import wait_for
from lab import faults
from lab.settings import Lab


def test_two_clusters_are_lost_and_return(lab: Lab) -> None:
    lost = ["k8s-2", "k8s-3"]
    with inject_faults(lab, *(faults.Fault(context, "partition") for context in lost)):
        marked = run_with_short_window(lab, "failover", failover_names=lost, kubeblocks_accept_once=RISKS, **MESH)
        assert marked.code == 0, marked.output
        succeed(lab, "restore", kubeblocks_database="etcd", restore_give_up=["etcd-etcd-1", "etcd-etcd-2"])
        asked = wait_for(lambda: call_for(lab, "database_restore"), lambda result: "[postgresql.alone=" in str(result))
        assert asked["failed"] and "nothing was changed" in asked["msg"]
    failback = partial(run_with_short_window, lab, "failback", **MESH)
    retry_until_output(failback, "repair_marked")
    succeed(lab, "repair", kubeblocks_database="etcd", repair_marked=lost)
    retry_until_unmarked(failback)
    await_writes(lab, MEMBERS)
    check_rows(lab)


def test_two_volumes_are_lost_with_the_primary(lab: Lab) -> None:
    """Check that the last member goes on alone with its data after the steps in docs/how-to/recover.md."""
    last = min(MEMBERS.keys() - {await_leader(lab)})
    stop_writers(lab)
    query(lab, await_leader(lab), "CREATE TABLE kept ()")
    wait_for(lambda: query(lab, last, "SELECT to_regclass('kept')"))
    for context in MEMBERS.keys() - {last}:
        signal_member(lab, context, "STOP")
    for context in MEMBERS.keys() - {last}:
        delete_volume(lab, context, "--grace-period=1")
    restore = partial(run, lab, "playbooks/restore.yml", kubeblocks_database="postgresql/db")
    refused = retry_until_output(restore, "[postgresql.alone=")
    accepted = restore(kubeblocks_accept_once=re.findall(r"postgresql\.alone=[\w.-]+", refused.output)[0])
    assert refused.code != 0 and accepted.code == 0, accepted.output
    succeed(lab, "site", "--tags", "postgresql")
    assert await_leader(lab) == last and query(lab, last, "SELECT count(*) FROM kept") == "0"
    start_writers(lab)
