"""Test ``site.yml`` when it is killed again and again, and ``uninstall`` while the control plane is dead."""

import pytest

from helpers.etcd_repairs import run, succeed
from helpers.killed_runs import KILL_POINTS, check_recovery, kill_run
from helpers.labs import inject_faults
from helpers.uninstall import UNINSTALL, await_same_objects, list_before_site
from lab import faults
from lab.settings import Lab


@pytest.fixture(scope="module", autouse=True)
def before(empty_lab: Lab) -> set[str]:
    """Provide all objects of the lab before ``site`` has run, each as ``CONTEXT KIND NAMESPACE/NAME``."""
    return list_before_site(empty_lab)


def test_site_after_repeated_kills(empty_lab: Lab) -> None:
    """Check that ``site`` completes after it was killed after each task that writes, and in each wait of Helm.

    Each run finds the state that the killed run has left. ``make soak`` uses a new lab for each kill, which takes much
    longer.
    """
    for task, seconds in KILL_POINTS:
        kill_run(empty_lab, task, seconds)
    check_recovery(empty_lab)


def test_control_plane_is_cleaned_when_it_returns(empty_lab: Lab, before: set[str]) -> None:
    """Check that ``uninstall`` cleans the data planes at once, and the control plane when that returns.

    The control plane has the records that say which objects belong to it.
    """
    succeed(empty_lab, "site")
    with inject_faults(empty_lab, faults.Fault("control", "partition")):
        refused = run(empty_lab, UNINSTALL)
        assert refused.code != 0 and "-e uninstall_databases=etcd/etcd" in refused.output, refused.output
        removed = run(empty_lab, UNINSTALL, uninstall_databases="etcd/etcd")
        assert removed.code != 0 and "not finished: control could not be cleaned" in removed.joined_output, (
            removed.output
        )
        await_same_objects(empty_lab, before, ["k8s-1", "k8s-2", "k8s-3"])
    finished = run(empty_lab, UNINSTALL, uninstall_databases="etcd/etcd")
    assert finished.code == 0, finished.output
    await_same_objects(empty_lab, before)
