"""Give each test of a story a lab that works, so that one failure hides no other.

This module has hooks of pytest. After a test that has passed, the lab is healed. After a test that has failed, nobody
knows the state of the lab. Then all fixtures end, and the next test gets a new lab with everything that its fixtures
install.
"""

from collections.abc import Generator
from functools import partial
from typing import Any

import pytest

from helpers.failover import get_marks, get_object
from helpers.labs import list_databases, list_running_labs
from helpers.mesh import await_healthy_mesh
from helpers.playbooks import call_module, make_contexts
from helpers.waiting import wait_for
from lab import faults
from lab.settings import CILIUM, Lab

_HAS_FAILED = pytest.StashKey[bool]()
# Whether any test has got past its fixtures on this lab. If none has, a new lab would only fail in the same way.
_IS_USED = pytest.StashKey[bool]()


def heal(lab: Lab) -> None:
    """End all faults of a lab, and wait until the mesh and all databases work.

    A cluster that was replaced stays the new one. Fails if a cluster is still marked.
    """
    faults.forget_replaced_clusters(lab)
    faults.heal(lab, None, print)
    if lab.network == CILIUM:
        await_healthy_mesh(lab)
    assert get_marks(lab) == {}, "the test has left a cluster marked"
    for key in list_databases(lab):
        wait_for(partial(_read_members, lab, key), lambda result: result.get("healthy"))


def _read_members(lab: Lab, key: str) -> dict[str, Any]:
    namespace, name = key.split("/")
    (component,) = get_object(lab, "apps.kubeblocks.io/v1/clusters", name, namespace)["spec"]["componentSpecs"]
    database = {"namespace": namespace, "name": name, "replicas": component["replicas"]}
    return call_module("database_members_info", {"contexts": make_contexts(lab), **database})


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Note whether a test has got past its fixtures, and whether it has failed."""
    report = yield
    if report.when == "call":
        item.session.stash[_IS_USED] = True
    if report.failed:
        item.session.stash[_HAS_FAILED] = True
    return report


@pytest.hookimpl(trylast=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> None:
    """Heal the running labs with Pods before the next test, unless this test has failed.

    A test with the marker ``unhealed`` leaves the lab as it is for the next test in the same file. If healing fails,
    the error belongs to the test that has just used the lab.
    """
    if not nextitem or item.session.stash.get(_HAS_FAILED, False):
        return
    if item.get_closest_marker("unhealed") and nextitem.path == item.path:
        return
    for lab in list_running_labs():
        if lab.profile == "pods":
            heal(lab)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """End all fixtures after a failure, as pytest does after its last test."""
    stash = item.session.stash
    has_failed, stash[_HAS_FAILED] = stash.get(_HAS_FAILED, False), False
    if not has_failed or not stash.get(_IS_USED, False):
        return
    stash[_IS_USED] = False
    runner: Any = item.config.pluginmanager.get_plugin("runner")
    try:
        runner.pytest_runtest_teardown(item, None)
    except (Exception, BaseExceptionGroup, pytest.fail.Exception) as error:
        print(f"The fixtures of the test that has failed did not end well: {error!r}")
