"""Test how the reports of a PostgreSQL's members are parsed, and which findings and offers follow from them."""

import json
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.health import MAX_LAG
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.report import MemberReport
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import publish_sample
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.alone import (
    find_lone_member,
    list_offers,
    list_unaware,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import (
    GuardReport,
    Report,
    find_member_problems,
    make_state,
    parse_report,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import (
    find_alarms,
    find_dangers,
    find_foreign_slots,
    find_member_warnings,
)

COMMON = Report("", "db-1", "7", timeline=2, leader="db-0", guard=GuardReport("standby", 2), unsafe=[])
PRIMARY = replace(COMMON, pod="db-0", is_primary=True, confirming=["db-1"])
REPLICA = replace(COMMON, pod="db-1", is_streaming=True)
CHANGES: dict[str, dict[str, Any]] = {
    "2 primaries: c db-0, c db-1": {"is_primary": True, "is_streaming": False},
    "c db-1: does not stream": {"is_streaming": False},
    "c db-2: it does not confirm commits yet": {"pod": "db-2"},
    "c db-1: lags by 16.0 MiB": {"lag": MAX_LAG + 1},
    "c db-1: its guard does not respond": {"guard": None},
    "c db-1: has data, but no vote of its own": {"is_streaming": False, "guard": GuardReport("standby", None)},
    "different scopes: db-1, db-2": {"scope": "db-2"},
    "different system identifiers: 7, 8": {"system_id": "8"},
    "different timelines: 1, 2": {"timeline": 1},
}


def make_samples(*reports: Report) -> Any:
    """Return a sample for each report, as if its member had answered without an error in the context ``c``."""
    return [{**make_state(each), "context": "c", "pod": each.pod, "error": ""} for each in reports]


def find(*reports: Report) -> list[str]:
    """Return the problems that these reports show in a database of three members, of which one is unavailable."""
    return find_member_problems(make_samples(*reports), 3, 1)


@pytest.mark.parametrize("problem", CHANGES)
def test_problems(problem: str) -> None:
    assert find(PRIMARY, REPLICA) == []
    assert find(PRIMARY, replace(REPLICA, **CHANGES[problem]))[:1] == [problem]


def test_primary_that_another_member_has_replaced() -> None:
    assert find(replace(PRIMARY, leader="db-2", timeline=1), REPLICA) == ["c db-0: a primary without the leader key"]


def test_primary_without_a_guard() -> None:
    assert find(replace(PRIMARY, guard=None), REPLICA) == ["c db-0: its guard does not respond"]


def test_unsafe_parameters_of_the_running_server() -> None:
    safe = {"fsync": "on", "full_page_writes": "on", "wal_log_hints": "on", "synchronous_commit": "remote_apply"}
    safe["synchronous_standby_names"] = 'ANY 1 ("db-0", "db-1", "db-2")'
    for changed in ({}, *({name: "off"} for name in safe)):
        answers = {"server": json.dumps({"settings": safe | changed, "errors": None})}
        report = parse_report("db-0", replace(make_answer(LEADER), answers=answers))
        assert (
            report and report.unsafe == [*changed] and len(find_dangers("db/one", make_samples(report))) == len(changed)
        )


def test_who_may_go_on_alone() -> None:
    def offer(*reports: Report, used: int = 0, given_up: tuple[str, ...] = ()) -> list[str]:
        return [each.id for each in list_offers({each.pod: each for each in reports}, "db-1", used, given_up).values()]

    def make_other(guard: GuardReport | None) -> Report:
        return replace(REPLICA, pod="db-2", guard=guard)

    (first,) = offer(REPLICA)
    assert first.startswith("postgresql.alone=db-1.") and offer(replace(REPLICA, guard=GuardReport("standby", 3))) != [
        first
    ]
    for lost in (GuardReport("empty", 2), GuardReport("standby", None)):
        assert offer(REPLICA, make_other(lost)) == [first]
    for remaining in (GuardReport("stopped", 2), None):
        assert offer(REPLICA, make_other(remaining)) == []
    assert offer(replace(REPLICA, guard=GuardReport("standby", 2, heard={"db-0": True}))) == []
    broken = make_other(GuardReport("stopped", 2, heard={"db-1": True}))
    assert offer(REPLICA, make_other(GuardReport("stopped", 2)), given_up=("db-2",)) == []
    assert offer(REPLICA, broken, given_up=("db-2",)) == [first] and not offer(REPLICA, broken, given_up=("db-0",))
    for able in (replace(broken, is_held=True), make_other(GuardReport("standby", 2)), make_other(None)):
        assert offer(REPLICA, able, given_up=("db-2",)) == []
    assert offer(replace(REPLICA, scope="db-2")) == []
    copy = replace(REPLICA, guard=GuardReport("standby", None))
    assert offer(copy) != offer(copy, used=101) and offer(REPLICA, used=101) == [first]


@pytest.mark.parametrize(("vote", "unaware"), [(2, ["db-2"]), (102, []), (None, [])])
def test_who_has_not_heard_of_the_last_member(vote: int | None, unaware: list[str]) -> None:
    guards = {"db-1": GuardReport("primary", 102), "db-2": GuardReport("stopped", vote)}
    assert list_unaware({pod: Report(pod, guard=each) for pod, each in guards.items()}, ["db-0", "db-2"]) == unaware


@pytest.mark.parametrize(
    ("last", "vote", "is_found"),
    [
        (GuardReport("standby", 102, is_alone=True), 2, True),
        (GuardReport("primary", 102), 102, True),
        (GuardReport("primary", 102), 2, False),
        (GuardReport("standby", 2), 2, False),
        (GuardReport("primary", None), None, False),
    ],
)
def test_who_goes_on_alone_already(last: GuardReport, vote: int | None, is_found: bool) -> None:
    reports = {"db-1": Report("db-1", guard=last), "db-2": Report("db-2", guard=GuardReport("stopped", vote))}
    assert find_lone_member(reports, ["db-0", "db-2"]) == (reports["db-1"] if is_found else None)


def test_primary_with_bad_pages_is_named_if_a_replica_needs_it() -> None:
    primary = replace(PRIMARY, has_bad_pages=True)
    assert find_member_problems(make_samples(primary, REPLICA), 2, 0) == []
    assert (
        "Move the primary"
        in find_member_problems(make_samples(primary, replace(REPLICA, is_streaming=False)), 2, 0)[-1]
    )


WARNINGS: dict[str, dict[str, Any]] = {
    "db-1 needs a restart for port": {"pending": ["port"]},
    "Patroni is paused, so nobody replaces a lost primary": {"settings": {"pause": True}},
    "db-1 cannot read its configuration (datestyle), so it may ignore changes and not start again": {
        "errors": ["datestyle"]
    },
    "db-1 did not say in time with which parameters it runs, so they were not checked": {"unsafe": None},
    "db-1 has found pages with a wrong checksum": {"has_bad_pages": True},
}


@pytest.mark.parametrize("warning", WARNINGS)
def test_warnings(warning: str) -> None:
    lines = find_member_warnings("db/one", make_samples(PRIMARY, replace(REPLICA, **WARNINGS[warning])))
    assert [finding.message for finding in lines] == [warning]


def make_answer(*members: dict[str, Any], **changed: Any) -> MemberReport:
    """Return the report of a member, which by default says that the member is a running primary.

    ``members`` are the entries of Patroni's list of members, which comes from the coordinator. The keywords replace or
    add fields of what the member's Patroni says about itself.
    """
    own = {"state": "running", "role": "primary", "patroni": {"scope": "db-1"}, **changed}
    return MemberReport(patroni=json.dumps(own), cluster=json.dumps({"members": members}))


LEADER = {"name": "db-0", "role": "leader"}
STREAM = {"application_name": "db-1", "state": "streaming", "sync_state": "quorum"}
# Each case has the answer of db-0, whether db-0 is then healthy, and whether a replica confirms its commits.
ANSWERS = {
    "leader": (make_answer(LEADER, replication=[STREAM]), True, True),
    "another reader of the WAL": (make_answer(LEADER, replication=[STREAM | {"application_name": "x"}]), True, False),
    "asynchronous replica": (make_answer(LEADER, replication=[STREAM | {"sync_state": "async"}]), True, False),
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
    assert report and [report.is_healthy, bool(report.confirming)] == expected


def test_writes_wait_for_a_replica() -> None:
    (alarm,) = find_alarms("db/one", make_samples(replace(PRIMARY, confirming=[])))
    assert alarm.message.startswith("writes wait for a replica")
    assert find_alarms("db/one", make_samples(PRIMARY, REPLICA)) == []
    assert find(REPLICA) == ["1 of 2 Pods exist", "no primary"]


def test_replica_streams_from_a_leader_that_is_stopping() -> None:
    stopping = replace(COMMON, pod="db-0", state="stopping", guard=GuardReport("stopped", 2))
    (alarm,) = find_alarms("db/one", make_samples(stopping, REPLICA))
    assert alarm.message == "db-0 has the leader key, but its server does not run as the primary"


@pytest.mark.parametrize(
    "others",
    [
        [],
        [replace(COMMON, pod="db-0", guard=None)],
        [replace(COMMON, pod="db-0", guard=GuardReport("primary", 2))],
        [replace(COMMON, pod="db-2", guard=GuardReport("stopped", 2))],
        [replace(COMMON, pod="db-0", guard=GuardReport("stopped", 2)), replace(PRIMARY, pod="db-2", leader="db-2")],
    ],
    ids=["leader not asked", "no answer of its guard", "its guard sees a primary", "a replica stops", "a new primary"],
)
def test_leader_is_not_known_to_have_stopped(others: list[Report]) -> None:
    assert find_alarms("db/one", make_samples(REPLICA, *others)) == []


@pytest.mark.parametrize(
    "more",
    [
        {"cluster": "[]"},
        {"cluster": '{"members": [1]}'},
        {"config": "[]"},
        {"patroni": "{"},
        {"patroni": "null"},
        {"guard": '{"vote": 1}'},
        {"answers": {"server": '{"settings": 1}'}},
    ],
)
def test_answers_of_a_hostile_member(more: dict[str, Any]) -> None:
    own = MemberReport(patroni=json.dumps({"state": "a\n$(b)", "role": "replica", "patroni": {"scope": "db-1"}}))
    assert parse_report("db-0", own) == Report("db-0", "db-1", state="a???b?", pending=[], confirming=[])
    assert parse_report("db-0", replace(own, **more)) is None


def test_results_of_modules_have_no_secret_of_a_report() -> None:
    report = replace(PRIMARY, settings={"primary_conninfo": "s3cret"}, verifiers={"postgres": "s3cret"})
    (sample,) = make_samples(report)
    assert "s3cret" not in json.dumps(publish_sample(sample)) + repr(sample)


@pytest.mark.parametrize("is_read_only", [False, True])
def test_read_only_replica_is_named_unless_the_primary_is_too(is_read_only: bool) -> None:
    samples = make_samples(replace(PRIMARY, is_read_only=is_read_only), replace(REPLICA, is_read_only=True))
    assert (
        any("db-1 would be a read-only primary" in each.message for each in find_member_warnings("db/one", samples))
        != is_read_only
    )


def test_slots_of_others_are_named() -> None:
    assert find_foreign_slots("db/one", make_samples(PRIMARY, REPLICA)) == []
    (line,) = find_foreign_slots("db/one", make_samples(replace(PRIMARY, settings={"slots": {"cdc": {}}}), REPLICA))
    assert "hold back WAL: cdc." in str(line)
