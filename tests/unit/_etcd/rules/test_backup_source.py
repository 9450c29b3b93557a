"""Test which member of an etcd saves a snapshot, and whether it has room for that."""

from collections.abc import Sequence

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.backup_source import (
    choose_source,
    find_source_problem,
    find_space_problem,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.member_status import MemberStatus
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import ListedMember

MIB = 1 << 20


def make_status(
    number: int, cluster_id: str = "9", refusal: str = "", listed: Sequence[int] = (1, 2, 3)
) -> MemberStatus:
    """Return the status of the member with the ID ``number``, in an etcd whose member 1 leads.

    ``refusal`` says why the member has no quorum. Without a refusal, its member list has the IDs in ``listed``.
    """
    members: list[ListedMember] = [
        {"id": str(each), "name": "", "learner": False, "peer_urls": [], "client_urls": []} for each in listed
    ]
    return MemberStatus(cluster_id, str(number), "1", listed=[] if refusal else members, refusal=refusal)


LOST = "context deadline exceeded"
# Name → status of each member, problems of others, the chosen member or part of the reason why there is none.
CASES: dict[str, tuple[dict[str, MemberStatus], dict[str, str], str]] = {
    "a follower": ({"a": make_status(1), "c": make_status(3), "b": make_status(2)}, {}, "b"),
    "only the leader": ({"a": make_status(1)}, {"b": "its Pod is not running"}, "a"),
    "a follower without a quorum": ({"a": make_status(1), "b": make_status(2, refusal=LOST)}, {}, "a"),
    "no quorum": ({"a": make_status(1, refusal=LOST)}, {"k8s-2": "timeout"}, f"(a: {LOST}; k8s-2: timeout)"),
    "one that only it lists": (
        {"a": make_status(7, listed=(1, 2, 7)), "b": make_status(1), "c": make_status(2)},
        {},
        "c",
    ),
    "no Pods": ({}, {}, "there are no Pods"),
    "two etcds": ({"a": make_status(1), "b": make_status(2, "8")}, {}, "2 different etcds respond (cluster IDs 8, 9)"),
    "a former member without a quorum": ({"a": make_status(1), "b": make_status(2, "8", LOST)}, {}, "a"),
}


@pytest.mark.parametrize("name", CASES)
def test_source(name: str) -> None:
    statuses, problems, expected = CASES[name]
    problem = find_source_problem(statuses, problems)
    assert (expected in problem) if problem else (choose_source(statuses) == expected)


# Name → free and database size in MiB, number of copies of the database, whether there is room.
SPACE = {
    "enough": (260, 100, 1, True),
    "one MiB too little": (259, 100, 1, False),
    "enough for one copy but not for two": (300, 100, 2, False),
    "enough for two": (360, 100, 2, True),
}


@pytest.mark.parametrize("name", SPACE)
def test_space(name: str) -> None:
    free, database, copies, has_room = SPACE[name]
    problem = find_space_problem({"free": free * MIB, "database": database * MIB}, copies)
    assert problem == ("" if has_room else f"its volume has {free} MiB free, and {copies * 100 + 160} MiB are needed")
