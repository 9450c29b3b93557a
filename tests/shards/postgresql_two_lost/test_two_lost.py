"""A PostgreSQL loses two of its three clusters, while clients in each cluster write."""

from __future__ import annotations

import pytest

from helpers.etcd_repairs import MESH, RISKS, succeed
from helpers.failover import retry_until_unmarked, run_with_short_window
from helpers.labs import inject_faults
from helpers.postgresql import (
    MEMBERS,
    await_writes,
    check_rows,
)
from helpers.waiting import wait_for
from lab import faults
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(postgresql_lab: Lab) -> Lab:
    return postgresql_lab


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
