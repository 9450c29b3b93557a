"""Provide the labs of the stories.

Each folder here is one story, and most stories use one of these labs.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from fault_matrix import testbed
from helpers.etcd_clients import Writer
from helpers.healing import pytest_runtest_makereport, pytest_runtest_setup, pytest_runtest_teardown
from helpers.labs import StartLab, make_lab, shorten_restart_pauses
from helpers.load_balancers import inventory_with_pools, run_site
from helpers.mesh import get_node_readiness
from helpers.playbooks import SITE, PlaybookResult, run_playbook
from lab.settings import CILIUM, OLDEST_KUBERNETES, Lab

__all__ = ["pytest_runtest_makereport", "pytest_runtest_setup", "pytest_runtest_teardown"]


@pytest.fixture(scope="session")
def empty_lab(start_lab: StartLab) -> Lab:
    """Provide a lab of four empty clusters with a network between all Pods."""
    return start_lab(make_lab())


@pytest.fixture(scope="session")
def lab(empty_lab: Lab) -> Lab:
    """Provide the lab of four clusters after ``site`` has created an etcd over the three data planes."""
    site = run_playbook(empty_lab, SITE)
    assert site.code == 0, site.output
    return empty_lab


@pytest.fixture(scope="session")
def balanced_lab(start_lab: StartLab) -> Lab:
    """Provide a lab of four empty clusters with the oldest Kubernetes, for an etcd behind load balancers."""
    return start_lab(make_lab(kubernetes=OLDEST_KUBERNETES))


@pytest.fixture(scope="session")
def balanced_inventory(balanced_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Provide the folder of an inventory in which each data plane has addresses for load balancers."""
    return inventory_with_pools(balanced_lab, tmp_path_factory.mktemp("balanced"))


@pytest.fixture(scope="session")
def balanced_site(balanced_lab: Lab, balanced_inventory: Path) -> PlaybookResult:
    """Run ``site`` with load balancers on ``balanced_lab``, and provide the result of this successful run."""
    return run_site(balanced_lab, balanced_inventory)


@pytest.fixture(scope="session")
def mesh_lab(start_lab: StartLab) -> Lab:
    """Provide a lab of four clusters without a network plugin, in which Cilium can be installed."""
    return start_lab(make_lab(network=CILIUM))


@pytest.fixture(scope="session")
def mesh_site(mesh_lab: Lab) -> PlaybookResult:
    """Run ``site`` for the first time on ``mesh_lab``, with ``-vvv`` and ``--diff``, and provide the result.

    The run must succeed. Without a network, no node may be Ready before the run, except on a lab that was kept.
    """
    ready = {node.name: get_node_readiness(mesh_lab, node.name) for node in mesh_lab.nodes}
    assert ready == dict.fromkeys(ready, "False") or os.environ.get("KUBEBLOCKS_LAB_KEEP")
    result = run_playbook(mesh_lab, SITE, "-vvv", "--diff")
    assert result.code == 0, result.output
    return result


@pytest.fixture(scope="session")
def matrix_inventory(start_lab: StartLab) -> Path:
    """Start the lab of the fault matrix with a healthy etcd, and provide the folder of its inventory.

    The etcd has five members in four clusters, two of them in k8s-1. The tests restart members so often that they would
    mostly wait for Kubernetes, so the pauses before restarts are shortened. The story ``etcd_repairs`` has the usual
    pauses.
    """
    start_lab(testbed.LAB)
    inventory = testbed.prepare_lab()
    shorten_restart_pauses(testbed.LAB)
    assert testbed.wait_until_healthy() == []
    return inventory


@pytest.fixture
def matrix_writer(matrix_inventory: Path) -> Iterator[Writer]:
    """Provide a client that writes during the test through an etcd member that is never lost.

    After the test, all faults are healed. The etcd must then become healthy, and have all acknowledged writes.
    """
    address = testbed.get_intact_address()
    with Writer(address, "interrupted/", pause=0.25, lab=testbed.LAB) as writing:
        yield writing
    testbed.heal()
    assert testbed.wait_until_healthy() == []
    assert writing.acknowledged
    assert writing.find_lost(address) == []
