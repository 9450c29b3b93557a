"""What the members of a PostgreSQL say, and what is wrong with them."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import (
    Report,
    find_member_problems,
    make_state,
    parse_report,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import SAFETY

COMMON = Report("", "db-1", "7", timeline=2, leader="db-0", settings=SAFETY)
PRIMARY = replace(COMMON, pod="db-0", is_primary=True, is_confirmed=True)
REPLICA = replace(COMMON, pod="db-1", is_streaming=True, is_in_quorum=True)
CHANGES: dict[str, dict[str, Any]] = {
    "2 primaries: c db-0, c db-1": {"is_primary": True, "is_streaming": False},
    "c db-1: does not stream": {"is_streaming": False},
    "c db-1: it does not confirm commits yet": {"is_in_quorum": False},
    "different scopes: db-1, db-2": {"scope": "db-2"},
    "different system identifiers: 7, 8": {"system_id": "8"},
    "different timelines: 1, 2": {"timeline": 1},
}


def find(*reports: Report) -> list[str]:
    samples: Any = [{**make_state(each), "context": "c", "pod": each.pod, "error": ""} for each in reports]
    return find_member_problems(samples, 3, 1)


@pytest.mark.parametrize("problem", CHANGES)
def test_problems(problem: str) -> None:
    assert find(PRIMARY, REPLICA) == []
    assert find(PRIMARY, replace(REPLICA, **CHANGES[problem]))[:1] == [problem]


def test_writes_wait_for_a_replica() -> None:
    assert make_state(replace(PRIMARY, is_confirmed=False))["alarm"].startswith("writes wait for a replica")
    assert make_state(PRIMARY)["alarm"] == make_state(REPLICA)["alarm"] == ""
    assert find(REPLICA) == ["1 of 2 Pods exist", "no primary"]


@pytest.mark.parametrize(
    "more", ["cluster []", 'cluster {"members": [1]}', 'config {"postgresql": 1}', "patroni {", "patroni null"]
)
def test_answers_of_a_hostile_member(more: str) -> None:
    own = "patroni " + json.dumps({"state": "a\n$(b)", "role": "replica", "patroni": {"scope": "db-1"}})
    assert parse_report("db-0", own) == Report("db-0", "db-1", state="a???b?", pending=[])
    assert parse_report("db-0", f"{own}\n{more}") is None
