"""Test that a role label is only written for a role that lasts, because KubeBlocks would never correct it."""

from unittest.mock import Mock

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import role_labels
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keeper_pod import ROLE_LABEL

OWN, OTHER, NOBODY = "1", "2", "0"


@pytest.mark.parametrize(
    ("label", "leaders", "written"),
    [
        ("follower", [OWN, OWN], ["leader"]),
        ("", [OTHER, OTHER], ["follower"]),
        ("follower", [OWN, OTHER], []),
        ("follower", [OWN, NOBODY], []),
        ("", [OWN, OTHER], []),
    ],
    ids=["outdated", "missing", "leads for a moment", "an election begins", "missing, and the leader changes"],
)
def test_label_after_two_readings(
    monkeypatch: pytest.MonkeyPatch, label: str, leaders: list[str], written: list[str]
) -> None:
    samples = [{"linearizable": True, "member_id": OWN, "leader_id": each, "role_label": label} for each in leaders]
    monkeypatch.setattr(role_labels, "query_member", Mock(side_effect=samples))
    monkeypatch.setattr(role_labels, "require_cluster_uid", Mock())
    monkeypatch.setattr(role_labels, "_SETTLE_SECONDS", 0)
    client = Mock(get=Mock(return_value={"metadata": {"resourceVersion": "7"}}))
    is_changed = role_labels._update_label(Mock(check_mode=False), client, "uid", Mock(namespace="etcd"), "etcd-etcd-0")
    assert [call.args[1]["metadata"]["labels"][ROLE_LABEL] for call in client.patch.call_args_list] == written
    assert is_changed == bool(written)
