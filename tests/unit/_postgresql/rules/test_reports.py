"""What the members of a PostgreSQL say, and what is wrong with them."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import (
    RESTORED,
    Report,
    find_member_problems,
    find_member_warnings,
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


def make_samples(*reports: Report) -> Any:
    return [{**make_state(each), "context": "c", "pod": each.pod, "error": ""} for each in reports]


def find(*reports: Report) -> list[str]:
    return find_member_problems(make_samples(*reports), 3, 1)


@pytest.mark.parametrize("problem", CHANGES)
def test_problems(problem: str) -> None:
    assert find(PRIMARY, REPLICA) == []
    assert find(PRIMARY, replace(REPLICA, **CHANGES[problem]))[:1] == [problem]


def test_primary_that_another_member_has_replaced() -> None:
    assert find(replace(PRIMARY, leader="db-2", timeline=1), REPLICA) == ["c db-0: a primary without the leader key"]


def test_restored_etcd() -> None:
    """Its pause must not be ended by hand."""
    paused = replace(REPLICA, settings={**SAFETY, "pause": True, RESTORED: "1"})
    assert [line.partition(".")[0] for line in find(PRIMARY, paused)] == [
        "it has no primary since its etcd was restored"
    ]
    assert find_member_warnings(make_samples(paused)) == []


WARNINGS: dict[str, dict[str, Any]] = {
    "db-1 needs a restart for port": {"pending": ["port"]},
    "commits can be lost, because somebody has changed check_timeline": {
        "settings": {**SAFETY, "check_timeline": False}
    },
    "Patroni is paused, so nobody replaces a lost primary": {"settings": {**SAFETY, "pause": True}},
}


@pytest.mark.parametrize("warning", WARNINGS)
def test_warnings(warning: str) -> None:
    lines = find_member_warnings(make_samples(PRIMARY, replace(REPLICA, **WARNINGS[warning])))
    assert [line.partition(".")[0] for line in lines] == [warning]


def make_answer(*members: dict[str, Any], **changed: Any) -> str:
    """Of a primary. ``members``: as etcd lists them."""
    own = {"state": "running", "role": "primary", "patroni": {"scope": "db-1"}, **changed}
    return f"patroni {json.dumps(own)}\ncluster {json.dumps({'members': members})}"


LEADER = {"name": "db-0", "role": "leader"}
# The answer of db-0 → whether it is healthy, and whether its commits are confirmed.
ANSWERS = {
    "leader": (make_answer(LEADER, replication=[{"sync_state": "quorum"}]), True, True),
    "asynchronous replica": (make_answer(LEADER, replication=[{"sync_state": "async"}]), True, False),
    "starts": (make_answer(LEADER, state="starting"), False, False),
    "not promoted yet": (make_answer(LEADER, role="replica"), False, False),
    "without etcd": (make_answer(), False, False),
    "without etcd, but with all replicas": (make_answer(failsafe_mode_is_active=True), True, False),
    "another leader": (make_answer({**LEADER, "name": "db-1"}, {**LEADER, "role": "replica"}), False, False),
    "stranger": (make_answer({**LEADER, "name": "other-0"}, LEADER), True, False),
}


@pytest.mark.parametrize("case", ANSWERS)
def test_answers_of_a_primary(case: str) -> None:
    answer, *expected = ANSWERS[case]
    report = parse_report("db-0", answer)
    assert report and [report.is_healthy, report.is_confirmed] == expected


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
