"""Test how the answers of etcdctl about one member are parsed, in the forms of etcd 3.5 and 3.6."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.member_status import (
    MemberStatus,
    parse_alarms,
    parse_members,
    parse_status,
)

HEADER = {"cluster_id": 17237436991929493444, "member_id": 9372538179322589801, "revision": 7, "raft_term": 2}
STATUS = {
    "header": HEADER,
    "version": "3.6.5",
    "dbSize": 24576,
    "leader": 9372538179322589801,
    "raftIndex": 21,
    "raftTerm": 2,
    "raftAppliedIndex": 20,
    "dbSizeInUse": 16384,
}
MEMBER = {"ID": 9372538179322589801, "name": "etcd-0", "peerURLs": ["http://a:2380"], "clientURLs": ["http://a:2379"]}


def test_status() -> None:
    status = parse_status([{"Endpoint": "127.0.0.1:2379", "Status": STATUS}])
    expected = MemberStatus(
        cluster_id="17237436991929493444",
        member_id="9372538179322589801",
        leader_id="9372538179322589801",
        index=21,
        applied=20,
        revision=7,
        size=24576,
        used=16384,
        version="3.6.5",
    )
    assert status == expected
    assert expected.is_leader and not expected.has_caught_up


def test_status_without_a_leader() -> None:
    """Check that a status without the field ``leader`` means that there is none, because etcdctl omits zeros."""
    status = parse_status([{"Status": {key: value for key, value in STATUS.items() if key != "leader"}}])
    assert status is not None
    assert (status.leader_id, status.is_leader) == ("0", False)


@pytest.mark.parametrize("answer", [None, [], {}, [{"Status": None}], [{"Status": {"header": {}}}]])
def test_invalid_status(answer: Any) -> None:
    assert parse_status(answer) is None


def test_members() -> None:
    learner = {"ID": 5, "peerURLs": ["http://b:2380"], "isLearner": True}
    cluster_id, members = parse_members({"header": HEADER, "members": [MEMBER, learner]})
    assert cluster_id == "17237436991929493444"
    assert [(member["id"], member["name"], member["learner"]) for member in members] == [
        ("9372538179322589801", "etcd-0", False),
        ("5", "", True),
    ]


@pytest.mark.parametrize("answer", [None, [], {"members": []}, {"header": HEADER, "members": [{"name": "x"}]}])
def test_invalid_members(answer: Any) -> None:
    assert parse_members(answer).members == ()


def test_alarms() -> None:
    """Check that alarms are parsed as the numbers with which etcdctl names their types.

    Without alarms, the list is missing from the output.
    """
    assert parse_alarms({"header": HEADER, "alarms": [{"memberID": 5, "alarm": 1}, {"memberID": 6, "alarm": 1}]}) == {1}
    assert parse_alarms({"header": HEADER}) == parse_alarms(None) == set()
