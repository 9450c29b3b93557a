"""Test into which databases a backup of etcd may be restored."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.rules.new_database import (
    check_new_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.rules.quorum_loss import (
    MemberCondition,
    Voter,
)
from helpers.findings import NEVER_ACCEPTED

# Name → states of the members, number of keys, whether a run has begun to restore this backup, ids of the findings.
CASES: dict[str, tuple[tuple[str, ...], int, bool, list[str]]] = {
    "new": ((MemberCondition.QUORUM, MemberCondition.QUORUM), 0, False, []),
    "it has keys": ((MemberCondition.QUORUM, MemberCondition.QUORUM), 1, False, ["restore.not_empty"]),
    "a member is missing": ((MemberCondition.QUORUM, MemberCondition.LOST), 0, False, ["restore.member_missing"]),
    "both": ((MemberCondition.QUORUM, MemberCondition.LOST), 1, False, ["restore.member_missing", "restore.not_empty"]),
    "an interrupted run, without a quorum": ((MemberCondition.ALONE, MemberCondition.ALONE), 0, True, []),
    "an interrupted run, with keys": ((MemberCondition.QUORUM, MemberCondition.QUORUM), 9, True, []),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    states, keys, was_begun, expected = CASES[name]
    voters = [Voter(f"etcd-{number}", "k8s", MemberCondition(state)) for number, state in enumerate(states)]
    findings = check_new_database("db/one", voters, keys, was_begun=was_begun)
    assert [finding.id for finding in findings] == expected
    assert {*expected} <= NEVER_ACCEPTED
