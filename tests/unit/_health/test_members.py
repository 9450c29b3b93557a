"""Test how the wait for the members of a database ends if they work, but KubeBlocks does not say ``Running``."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import get_engine
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health import members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import MembersSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.specs import to_spec

PARAMS = {"namespace": "etcd", "name": "etcd", "component": "etcd"}
WAIT = {"wait": True, "wait_phase": True, "wait_timeout": 0, "wait_sleep": 0}


@pytest.mark.parametrize(
    ("phase", "unavailable", "is_healthy"),
    [("Running", [], True), ("Failed", [], True), ("Updating", ["etcd-etcd-2"], True), ("Updating", [], False)],
)
def test_change_that_the_operator_has_not_finished_is_a_problem(
    monkeypatch: pytest.MonkeyPatch, phase: str, unavailable: list[str], is_healthy: bool
) -> None:
    """Check that a database that stays ``Updating`` is not healthy, unless one of its members is unavailable.

    When the operator stops in the middle of a change, a keeper gives the member its old Pod back.
    """
    state = members.MembersState([], [], phase, unavailable, [], get_engine("etcd-3"))
    monkeypatch.setattr(members, "read_members_state", lambda _params: state)
    assert members.check_members(Module(SharedSpec()), to_spec(MembersSpec, PARAMS | WAIT))["healthy"] is is_healthy
