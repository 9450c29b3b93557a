"""Test faults of a PostgreSQL in a real mesh, and then remove everything, including Cilium.

This file comes last, because the lab has no network afterwards.
"""

import pytest

from helpers.etcd_repairs import run
from helpers.labs import inject_faults
from helpers.nights import evict_primary_while_a_replica_is_away
from helpers.playbooks import kubectl
from helpers.postgresql import MEMBERS, await_leader, await_writes, check_rows, start_writers, stop_writers
from lab import faults
from lab.settings import Lab

pytestmark = pytest.mark.usefixtures("more_databases")


def test_postgresql_in_a_real_mesh(lab: Lab) -> None:
    start_writers(lab)
    lost = await_leader(lab)
    with inject_faults(lab, faults.Fault(lost, "partition")):
        await_writes(lab, MEMBERS.keys() - {lost})
    check_rows(lab)
    stop_writers(lab)


def test_evicted_primary_is_reached_through_the_mesh(lab: Lab) -> None:
    start_writers(lab)
    evict_primary_while_a_replica_is_away(lab)
    stop_writers(lab)


def test_cilium_is_removed(lab: Lab) -> None:
    variables = {"uninstall_level": "cilium", "kubeblocks_accept_once": "uninstall.no_network"}
    removed = run(
        lab, "playbooks/uninstall.yml", uninstall_databases="etcd/etcd,other/other,postgresql/db", **variables
    )
    assert removed.code == 0, removed.output
    assert removed.output.index("no Pod of these clusters has a network") < removed.output.index(": delete ")
    for node in lab.nodes:
        assert kubectl(lab, node.name, "get", "deployments,daemonsets,secrets,pvc", "-A", "-o", "name") == ""
        assert "kb-system" not in kubectl(lab, node.name, "get", "namespaces")
