"""A PostgreSQL loses two clusters, its etcd, and a volume, while clients in each cluster write."""

from __future__ import annotations

import re

import pytest

from helpers.etcd_repairs import MESH, RISKS, run, succeed
from helpers.failover import retry_until_unmarked, run_with_short_window
from helpers.labs import inject_faults
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    add_postgresql,
    await_leader,
    await_writes,
    check_rows,
    move_leader,
    start_writers,
)
from helpers.waiting import wait_for
from lab import faults
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Lab:
    add_postgresql(empty_lab, **MESH)
    succeed(empty_lab, "site")
    start_writers(empty_lab)
    return empty_lab


def test_two_clusters_are_lost_and_return(lab: Lab) -> None:
    lost = ["k8s-2", "k8s-3"]
    with inject_faults(lab, *(faults.Fault(context, "partition") for context in lost)):
        marked = run_with_short_window(lab, "failover", failover_names=lost, failover_accept=RISKS, **MESH)
        assert marked.code == 0, marked.output
        assert "1 of 3 members respond" in succeed(lab, "restore", restore_give_up=["etcd-etcd-1", "etcd-etcd-2"])
    wait_for(lambda: run_with_short_window(lab, "failback", **MESH), lambda result: "repair_marked" in result.output)
    succeed(lab, "repair", repair_marked=lost)
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **MESH))
    await_writes(lab, MEMBERS)
    check_rows(lab)


def test_etcd_is_deleted_and_created_again(lab: Lab) -> None:
    kubectl(lab, "control", "delete", "clusters.apps.kubeblocks.io", "-n", "etcd", "etcd")
    accept = re.findall(r"cluster\.name_taken=\w+", run(lab, SITE, "--tags", "etcd").output)
    assert "has the latest commits, and becomes the primary" in succeed(lab, "site", kubeblocks_accept=accept)
    await_writes(lab, MEMBERS)
    check_rows(lab)


def test_replica_gets_a_new_volume(lab: Lab) -> None:
    """As docs/postgresql.md says. Like a new cluster, its cluster also lacks what the operator creates only once."""
    context = max(MEMBERS.keys() - {await_leader(lab)})
    kubectl(
        lab,
        context,
        "patch",
        "-n",
        NAMESPACE,
        "configmap/db-postgresql-env",
        "-p",
        '{"metadata": {"finalizers": null}}',
    )
    kubectl(
        lab,
        context,
        "delete",
        "-n",
        NAMESPACE,
        "configmap/db-postgresql-env",
        f"pvc/data-{MEMBERS[context]}",
        f"pod/{MEMBERS[context]}",
    )
    succeed(lab, "site", "--tags", "postgresql")
    move_leader(lab, context)
    check_rows(lab)
