"""Test how the update of an etcd describes a member that does not answer."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.update import _ImageRoll

POD = {"metadata": {"uid": "1"}, "spec": {"containers": [{"name": "etcd", "image": "old"}]}}


@pytest.mark.parametrize(
    ("state", "is_down"),
    [({"error": "CrashLoopBackOff"}, True), ({"error": "timeout", "is_unknown": True}, False), ({"error": ""}, False)],
)
def test_member_is_only_down_if_its_container_does_not_run(state: dict[str, Any], is_down: bool) -> None:
    roll = _ImageRoll.__new__(_ImageRoll)
    roll._images = {"etcd": "new"}
    sample: Any = {"member_id": "", "leader_id": "0", "linearizable": False, **state}
    assert roll._describe("etcd-0", POD, sample).is_down is is_down
