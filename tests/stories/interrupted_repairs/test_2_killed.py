"""Kill the playbooks that repair an etcd after each kind of change, or run two at once, while a client writes."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fault_matrix import testbed
from fault_matrix.kinds import INTACT
from helpers.etcd_repairs import lose_disk, run_in_member
from helpers.faults_in_repairs import BROKEN, LAB, LOST, POD, SITE, check_killed_runs, run
from helpers.interrupted_runs import REPAIR_CHANGES

pytestmark = pytest.mark.usefixtures("matrix_writer")


def test_killed_switchover(matrix_inventory: Path) -> None:
    run(matrix_inventory, "switchover", switchover_member="etcd-etcd-1")
    check_killed_runs(matrix_inventory, "switchover", ["move-leader"], switchover_member=POD)


def test_killed_repair(matrix_inventory: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    check_killed_runs(matrix_inventory, "repair", REPAIR_CHANGES[:3])


def test_killed_change_of_settings(matrix_inventory: Path) -> None:
    size = 1024 + int(time.time()) % 1000  # MiB; on a lab that was kept, an earlier run has set another one
    check_killed_runs(matrix_inventory, "site", ["kill 1;"], **SITE, etcd_quota=f"{size}Mi")
    for pod, context in {"etcd-etcd-0": INTACT, "etcd-etcd-4": INTACT, **{v: k for k, v in LOST.items()}}.items():
        configuration = run_in_member(LAB, context, pod, "cat", "/var/run/etcd/etcd.conf")
        assert f"quota-backend-bytes: {size * 2**20}" in configuration


def test_two_repairs_at_once(matrix_inventory: Path) -> None:
    lose_disk(LAB, BROKEN, POD)
    with ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda _: testbed.run_playbook("repair", matrix_inventory), range(2)))
    assert 0 in [result.code for result in results], results
    assert all(result.code == 0 or "lease.held=" in result.errors for result in results), results
