"""Test how the share of its quota that an etcd uses is derived from its metrics."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.member_status import MemberStatus
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.space import (
    find_space_problems,
    has_room_to_defragment,
    order_for_defragmentation,
    parse_space,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import format_size

METRICS = "etcd_mvcc_db_total_size_in_bytes 24576\r\netcd_server_quota_backend_bytes 2.147483648e+09\r\n"


@pytest.mark.parametrize(
    ("text", "expected"),
    [(METRICS, (24576, 2**31)), ("read yes\n" + METRICS[:42], (24576, 0)), ("", (0, 0))],
)
def test_metrics(text: str, expected: tuple[int, int]) -> None:
    assert parse_space(text) == expected


@pytest.mark.parametrize(
    ("space", "expected"),
    [
        ({"size": 79, "quota": 100}, 0),
        ({"size": 80, "quota": 100}, 1),
        ({"size": 100, "quota": 100}, 1),
        ({"size": 100, "quota": 0}, 0),  # unknown
        ({}, 0),  # the member did not respond
    ],
)
def test_warning(space: dict[str, int], expected: int) -> None:
    sample: Any = {"context": "k8s-1", "pod": "etcd-0", **space}
    assert len(find_space_problems("db/one", [sample])) == expected


def test_message() -> None:
    sample: Any = {"context": "k8s-1", "pod": "etcd-0", "size": 1900 * 2**20, "quota": 2**31}
    assert [each.advice for each in find_space_problems("db/one", [sample])] == [
        "k8s-1 etcd-0: its database uses 92 % of its quota (1.9 GiB of 2.0 GiB). When it is full, etcd refuses writes. "
        "Delete old keys, then run repair -e kubeblocks_database=db/one -e repair_compact=true"
    ]


def test_sizes() -> None:
    assert (format_size(2**31), format_size(2**20 * 3 // 2)) == ("2.0 GiB", "1.5 MiB")


def test_room_for_a_copy() -> None:
    """Check that a defragmentation needs room for a copy of the database and for one more WAL file."""
    assert has_room_to_defragment(164 * 2**20, 100 * 2**20)
    assert not has_room_to_defragment(164 * 2**20 - 1, 100 * 2**20)


def test_leader_is_last() -> None:
    statuses = {name: MemberStatus("1", member_id, "2") for name, member_id in (("a", "1"), ("b", "2"), ("c", "3"))}
    assert order_for_defragmentation(statuses) == ["a", "c", "b"]
