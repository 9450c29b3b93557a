"""Test when a member of a PostgreSQL may lose its data, how it is repaired, and when it needs a restart."""

from dataclasses import replace
from itertools import product
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.report import MemberReport
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.accounts import (
    ROLES,
    list_wrong_roles,
    make_verifier,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.changes import (
    Members,
    ObservedMember,
    choose_earlier_reports,
    find_data_obstacle,
    find_home_obstacle,
    find_reason,
    is_stopped,
    may_have_run,
    must_delay_parameters,
    offer_one_copy,
    parse_settings,
    predict_reason,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import (
    GuardReport,
    Report,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.parameters import (
    Differences,
    Setting,
    compare,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.repair import (
    NEW_COPY,
    NEW_POD,
    NEW_VOLUME,
    choose_cure,
    may_go_on,
    needs_reserve,
    rank_cure,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup

SETUP = Setup("db", "etcd/etcd", [], {}, 18, "", "1Gi", {"limits": {"memory": "8Gi"}}, "", "", [], {}, 3)
PRIMARY = Report(
    "p",
    "scope",
    "1",
    is_primary=True,
    leader="p",
    timeline=5,
    lsn=100,
    confirming=["r"],
    guard=GuardReport("primary", 5),
    unsafe=[],
)
REPLICA = Report("r", "scope", "1", is_streaming=True, timeline=5, lsn=100, guard=GuardReport("standby", 5))
STOPPED = Report("s", guard=GuardReport("stopped", 5))
SAFE = {each.pod: each for each in (PRIMARY, REPLICA, STOPPED)}
# Each entry changes the report of one Pod in SAFE. Each change is enough for the member "s" to keep its data.
DOUBTS: list[tuple[str, dict[str, Any]]] = [
    ("p", {"is_primary": False}),
    ("p", {"leader": "r"}),
    ("p", {"guard": None}),
    ("p", {"guard": GuardReport("primary", 4)}),
    ("p", {"confirming": ["s"]}),
    ("p", {"has_bad_pages": True}),
    ("p", {"unsafe": None}),
    ("r", {"is_streaming": False}),
    ("r", {"guard": None}),
    ("r", {"guard": GuardReport("standby", 4)}),
    ("r", {"guard": GuardReport("standby", 6)}),
    ("r", {"timeline": 4}),
    ("r", {"system_id": "2"}),
    ("r", {"lsn": 99}),
    ("s", {"guard": GuardReport("stopped", 6)}),
]


def test_data_may_go() -> None:
    assert find_data_obstacle("s", SAFE, SAFE) == ""
    assert find_data_obstacle("s", SAFE, {"p": replace(PRIMARY, lsn=200), "r": REPLICA}) == ""
    alone = {"p": replace(PRIMARY, confirming=[], guard=GuardReport("primary", 5, is_alone=True))}
    assert find_data_obstacle("s", alone, alone) == ""


@pytest.mark.parametrize(("pod", "change"), DOUBTS)
def test_data_stays(pod: str, change: dict[str, Any]) -> None:
    assert find_data_obstacle("s", SAFE, SAFE | {pod: replace(SAFE[pod], **change)})


@pytest.mark.parametrize("change", [{"timeline": 4}, {"is_primary": False}, {"lsn": 0}, {"lsn": 101}])
def test_data_stays_without_the_earlier_position_of_this_primary(change: dict[str, Any]) -> None:
    assert find_data_obstacle("s", {"p": replace(PRIMARY, **change)}, SAFE)


@pytest.mark.parametrize("change", [{"timeline": 4}, {"is_primary": False}, {"lsn": 0}])
def test_later_position_replaces_one_that_is_missing(change: dict[str, Any]) -> None:
    assert choose_earlier_reports({"p": replace(PRIMARY, **change)}, SAFE) == SAFE


@pytest.mark.parametrize("now", [{}, {"p": replace(PRIMARY, lsn=0)}, {"p": replace(PRIMARY, lsn=200)}])
def test_first_position_of_the_primary_is_kept(now: dict[str, Report]) -> None:
    assert choose_earlier_reports(SAFE, now) == SAFE


def test_one_copy_can_only_be_accepted_beside_a_broken_member_and_with_a_second_vote() -> None:
    broken, risk = SAFE | {"p": replace(PRIMARY, confirming=[])}, "postgresql.one_copy=s.5"
    assert (offer_one_copy("s", SAFE), offer_one_copy("s", broken)) == ("", risk)
    assert offer_one_copy("s", broken | {"p": replace(broken["p"], unsafe=None)}) == ""
    assert find_data_obstacle("s", broken, broken, [risk]) == ""
    assert find_data_obstacle("s", broken, broken, ["", "postgresql.one_copy=s.4", "postgresql.one_copy=r.5"])
    assert find_data_obstacle("s", broken, {"p": broken["p"]}, ["", risk])
    assert find_data_obstacle("s", broken, broken | {"r": replace(REPLICA, is_held=True)}, ["", risk])
    assert find_data_obstacle("s", broken, broken | {"r": replace(REPLICA, guard=GuardReport("empty", 5))}, ["", risk])
    for votes in product((None, 4, 5, 6), repeat=2):
        pairs = zip("rs", votes, strict=True)
        now = broken | {pod: replace(broken[pod], guard=GuardReport("standby", vote)) for pod, vote in pairs}
        assert (find_data_obstacle("s", broken, now, ["", risk]) == "") == (5 in votes and 6 not in votes)


def test_one_copy_can_only_be_accepted_beside_a_lost_member_if_its_own_vote_is_the_last() -> None:
    left, risk = {"p": replace(PRIMARY, confirming=[]), "s": STOPPED}, "postgresql.one_copy=s.5"
    assert find_data_obstacle("s", left, left) and find_data_obstacle("s", left, left, [risk]) == ""
    for guard in (None, *(GuardReport("stopped", number) for number in (None, 4, 6))):
        assert find_data_obstacle("s", left, left | {"s": replace(STOPPED, guard=guard)}, ["", risk])
    for confirming in ("r", "s"):
        assert offer_one_copy("s", left | {"p": replace(PRIMARY, confirming=[confirming])}) == ""


def test_data_of_the_primary_and_of_its_only_replica_stays() -> None:
    assert all(find_data_obstacle(pod, SAFE, SAFE) for pod in ("p", "r"))
    assert find_data_obstacle("s", {}, SAFE)


def test_member_that_confirms_commits_has_not_stopped_whatever_its_pod_says() -> None:
    members = Members({"p": ObservedMember("p", report=PRIMARY), "r": ObservedMember("r"), "s": ObservedMember("s")})
    assert (is_stopped(members, "r"), is_stopped(members, "s")) == (False, True)


def make_members(*states: tuple[Report, int]) -> Members:
    """Return members with volumes of 1 GiB, from pairs of a member's report and its free space in MiB."""
    samples: list[Any] = [{"free": free * 2**20, "capacity": 2**30} for _report, free in states]
    pairs = zip(states, samples, strict=True)
    return Members(
        {report.pod: ObservedMember(report.pod, sample=sample, report=report) for (report, _free), sample in pairs}
    )


@pytest.mark.parametrize(
    ("replica", "free", "expected"),
    [
        (REPLICA, 900, (False, True)),
        (replace(REPLICA, lag=2**30), 900, (False, True)),
        (replace(REPLICA, is_streaming=False), 900, (True, True)),
        (REPLICA, 1, (True, False)),
    ],
)
def test_reserves_beside_a_full_member(replica: Report, free: int, expected: tuple[bool, bool]) -> None:
    members = make_members((PRIMARY, 900), (replica, free), (STOPPED, 0))
    assert (needs_reserve(members), may_go_on(members)) == expected


@pytest.mark.parametrize(
    ("is_read_only", "of_primary", "is_named", "cure"),
    [(True, 900, True, NEW_VOLUME), (False, 900, True, ""), (True, 60, True, ""), (True, 900, False, "")],
)
def test_new_volume_for_a_member_that_works(is_read_only: bool, of_primary: int, is_named: bool, cure: str) -> None:
    members = make_members((PRIMARY, of_primary), (replace(REPLICA, is_read_only=is_read_only), 60))
    assert choose_cure("r", [members], is_named=is_named)[0] == cure


@pytest.mark.parametrize(
    ("state", "primary", "cure"),
    [
        ("running", PRIMARY, NEW_POD),
        ("running", None, ""),
        ("running", replace(PRIMARY, confirming=["s"]), ""),
        ("running", replace(PRIMARY, guard=GuardReport("primary", 5, heard={"s": True})), ""),
        ("waiting", None, NEW_POD),
    ],
)
def test_member_that_does_not_answer_may_well_run(state: str, primary: Report | None, cure: str) -> None:
    status = {"containerStatuses": [{"name": "postgresql", "state": {state: {"reason": "CrashLoopBackOff"}}}]}
    members = {
        "s": ObservedMember("s", {"metadata": {"uid": "1"}, "status": status}),
        "p": ObservedMember("p", report=primary),
    }
    assert choose_cure("s", [Members(members)], is_named=False)[0] == cure


@pytest.mark.parametrize(("free", "cure"), [([0, 0], NEW_COPY), ([60, 0], ""), ([0, 60], ""), ([60, 60], "")])
def test_member_that_is_always_seen_starting(free: list[int], cure: str) -> None:
    starting = Report("s", guard=GuardReport("starting", 5, heard={"p": True}))
    history = [make_members((PRIMARY, 60), (REPLICA, 60), (starting, each)) for each in free]
    assert choose_cure("s", history, is_named=False)[0] == cure


@pytest.mark.parametrize(
    ("states", "keeps_volume"),
    [
        ([("standby", 1), ("standby", 2)], True),
        ([("empty", 0), ("starting", 0)], True),
        ([("standby", 1), ("standby", 0), ("standby", 1)], False),
        ([("standby", 1), ("stopped", 0), ("standby", 2)], False),
        ([("empty", 0), ("empty", 0)], False),
    ],
)
def test_named_member_that_catches_up(states: list[tuple[str, int]], keeps_volume: bool) -> None:
    reports = [Report("s", lsn=lsn, guard=GuardReport(role, 5)) for role, lsn in states]
    history = [Members({"s": ObservedMember("s", claim={"metadata": {}}, report=each)}) for each in 2 * reports]
    assert choose_cure("s", history, is_named=True)[0] == ("" if keeps_volume else NEW_VOLUME)


@pytest.mark.parametrize(
    ("scopes", "is_refused", "cure"),
    [
        (["", ""], False, ""),
        (["", "scope"], False, ""),
        (["scope", "scope"], False, NEW_COPY),
        (["", ""], True, NEW_COPY),
    ],
)
def test_slow_start_is_not_broken_data(scopes: list[str], is_refused: bool, cure: str) -> None:
    reports = [Report("s", scope, guard=GuardReport("stopped", 5, heard={"p": True})) for scope in scopes]
    primary = ObservedMember("p", report=PRIMARY)
    history = [
        Members({"p": primary, "s": ObservedMember("s", report=each, is_refused=is_refused)}) for each in reports
    ]
    assert choose_cure("s", history, is_named=False)[0] == cure


@pytest.mark.parametrize(
    ("positions", "cure"),
    [([7, 7, 7], NEW_COPY), ([7, 0, 7], NEW_COPY), ([7, 0, 8], ""), ([0, 7, 0], ""), ([7, 0, 0], ""), ([0, 0, 0], "")],
)
def test_standby_that_is_too_busy_to_answer_keeps_its_data(positions: list[int], cure: str) -> None:
    """Check that a standby's data is only copied again if it has repeatedly reported the same WAL position.

    The position is 0 if the standby's server has not answered in time.
    """
    reports = [Report("s", lsn=lsn, guard=GuardReport("standby", 5, heard={"p": True})) for lsn in positions]
    history = [
        Members({"p": ObservedMember("p", report=PRIMARY), "s": ObservedMember("s", report=each)}) for each in reports
    ]
    assert choose_cure("s", history, is_named=False)[0] == cure


def test_member_with_bad_pages_only_loses_its_volume_if_it_is_named() -> None:
    history = [make_members((PRIMARY, 900), (replace(REPLICA, has_bad_pages=True), 900))]
    assert [choose_cure("r", history, is_named=each)[0] for each in (False, True)] == ["", NEW_VOLUME]


def test_reserves_are_used_once() -> None:
    primary, replica = (replace(each, is_read_only=True) for each in (PRIMARY, REPLICA))
    assert not needs_reserve(make_members((primary, 15), (replica, 31)))
    assert needs_reserve(make_members((primary, 15), (REPLICA, 31)))
    # A server that does not answer, and a member that does not answer, are not known to have a reserve left.
    assert not needs_reserve(make_members((primary, 0), (replace(REPLICA, has_used_reserve=True), 0)))
    assert not needs_reserve(Members({**make_members((primary, 0), (replica, 0)).by_pod, "s": ObservedMember("s")}))


def test_new_pods_come_first_and_members_with_a_vote_last() -> None:
    voter, other = (
        ObservedMember("s", report=STOPPED),
        ObservedMember("r", report=Report("r", guard=GuardReport("standby", None))),
    )
    assert rank_cure(voter, NEW_POD) < rank_cure(other, NEW_COPY) < rank_cure(voter, NEW_COPY)


def make_member(report: Report, memory: str, state: str = "running") -> ObservedMember:
    """Return a member with this report, whose container has this memory limit and is in this state.

    ``state`` is a state of a container in Kubernetes, such as ``running`` or ``waiting``.
    """
    spec = {"containers": [{"name": "postgresql", "resources": {"limits": {"memory": memory}}}]}
    status = {"containerStatuses": [{"name": "postgresql", "state": {state: {"reason": "ContainerCreating"}}}]}
    return ObservedMember(report.pod, {"metadata": {"uid": "1"}, "spec": spec, "status": status}, report=report)


@pytest.mark.parametrize(
    ("of_primary", "of_last", "state", "is_delayed"),
    [
        ("2Gi", "2Gi", "running", True),
        ("2Gi", "8Gi", "waiting", True),
        ("2Gi", "8Gi", "running", False),
        ("4Gi", "4Gi", "waiting", False),
    ],
)
def test_large_buffers_wait_for_both_replicas(of_primary: str, of_last: str, state: str, is_delayed: bool) -> None:
    members = [make_member(PRIMARY, of_primary), make_member(REPLICA, "8Gi"), make_member(STOPPED, of_last, state)]
    assert must_delay_parameters(Members({each.pod: each for each in members}), SETUP) == is_delayed


def test_check_mode_knows_that_a_removed_parameter_needs_a_restart() -> None:
    names = {"huge_pages": "postmaster", "work_mem": "user", "wal_level": "postmaster"}
    running = {name: Setting("a", context, "configuration file", "", False) for name, context in names.items()}
    member = ObservedMember(
        "r", report=replace(REPLICA, settings={"postgresql": {"parameters": names}}), settings=running
    )
    assert predict_reason(member, SETUP) == "a restart for huge_pages"


@pytest.mark.parametrize(("own", "of_sidecar"), [("running", "waiting"), ("waiting", "running")])
def test_container_of_a_service_mesh_comes_first(own: str, of_sidecar: str) -> None:
    variables = [{"name": "DEFINITION", "value": "present"}]
    container = {"name": "postgresql", "image": "spilo", "env": variables, "resources": SETUP.resources}
    sidecar = {"name": "linkerd-proxy", "image": "proxy", "resources": {"limits": {"memory": "64Mi"}}}
    states = {"linkerd-proxy": of_sidecar, "postgresql": own}
    statuses = [{"name": name, "state": {state: {"reason": "CrashLoopBackOff"}}} for name, state in states.items()]
    body = {"metadata": {}, "spec": {"containers": [sidecar, container]}, "status": {"containerStatuses": statuses}}
    member = ObservedMember("r", body)
    members = Members({"r": member})
    assert member.image == "spilo" and not member.is_too_small(SETUP)
    assert find_reason(member, members, SETUP, "present") == ""
    assert (member.has_container, is_stopped(members, "r")) == (own == "running", own != "running")


def test_number_of_a_hostile_member() -> None:
    running = {"max_connections": Setting("9" * 5000, "postmaster", "command line", "", False)}
    assert compare({"max_connections": "100"}, running) == Differences(["max_connections"])


def test_differences() -> None:
    running = {
        "same": Setting("1", "postmaster", "configuration file", "", False),
        "max_connections": Setting("2", "postmaster", "command line", "", False),
        "max_wal_senders": Setting("0", "postmaster", "command line", "", False),
        "removed": Setting("2", "postmaster", "default", "", True),
        "of_a_role": Setting("2", "user", "user", "", False),
        "altered": Setting("2", "postmaster", "configuration file", "/data/postgresql.auto.conf", False),
    }
    found = compare(dict.fromkeys([*(name for name in running if name != "removed"), "library.new"], "1"), running)
    restart = ["removed", "max_connections", "max_wal_senders", "library.new"]
    assert replace(found, overridden={}) == Differences(restart, ["max_connections"]) and [*found.overridden] == [
        "altered"
    ]


@pytest.mark.parametrize("text", ["", "null", "[]", '{"a": 1}', '{"a b": [1, 2, 3, 4, 5]}'])
def test_settings_of_a_hostile_member(text: str) -> None:
    assert parse_settings(MemberReport(answers={"settings": text})) == {}


@pytest.mark.parametrize("other", ["", "locked", "md5abc", "SCRAM-SHA-256$0:YQ==$a:b", make_verifier("other", b"salt")])
def test_wrong_password(other: str) -> None:
    verifiers = dict.fromkeys(ROLES, make_verifier("right", b"salt")) | {"postgres": other}
    assert list_wrong_roles(verifiers, dict.fromkeys(ROLES, "right")) == ["postgres"]


def test_obstacles_on_the_way_home() -> None:
    def find(pod: str, *reports: Report, is_cordoned: bool = False, is_moved_away: bool = False) -> str:
        members = Members({each.pod: ObservedMember(each.pod, report=each) for each in reports})
        return find_home_obstacle(members, pod, is_cordoned=is_cordoned, is_moved_away=is_moved_away)

    assert find("r", *SAFE.values()) == ""
    assert "switchover" in find("r", *SAFE.values(), is_moved_away=True)
    assert "cordoned" in find("r", *SAFE.values(), is_cordoned=True)
    assert "marked" in find("r", PRIMARY, STOPPED)
    assert "caught up" in find("s", *SAFE.values())
    assert "no primary" in find("r", REPLICA, STOPPED)
    assert "paused" in find("r", PRIMARY, replace(REPLICA, settings={"pause": True}))


@pytest.mark.parametrize("deletion", [{}, {"deletionTimestamp": "now"}])
@pytest.mark.parametrize(
    ("state", "last_state", "has_exited"),
    [
        ({"running": {}}, {}, False),
        ({"running": {}}, {"terminated": {}}, False),
        ({"terminated": {"reason": "Error"}}, {}, True),
        ({"waiting": {"reason": "CrashLoopBackOff"}}, {"terminated": {}}, True),
        ({"waiting": {"reason": "RunContainerError"}}, {"terminated": {}}, True),
        ({"waiting": {"reason": "ContainerCreating"}}, {}, False),
        ({}, {}, False),
    ],
)
def test_container_that_has_exited(
    state: dict[str, Any], last_state: dict[str, Any], has_exited: bool, deletion: dict[str, str]
) -> None:
    status = {"containerStatuses": [{"name": "postgresql", "state": state, "lastState": last_state}]}
    assert ObservedMember("s", {"metadata": {"uid": "1", **deletion}, "status": status}).has_exited == has_exited
    assert not ObservedMember("s").has_exited


def make_restarting(state: str, restarts: int = 0, uid: str = "1") -> ObservedMember:
    """Return a member whose container is in this state of Kubernetes, and has restarted so many times."""
    last_state: dict[str, Any] = {"terminated": {}} if restarts else {}
    status = {"name": "postgresql", "state": {state: {}}, "lastState": last_state, "restartCount": restarts}
    return ObservedMember("s", {"metadata": {"uid": uid}, "status": {"containerStatuses": [status]}})


KEPT_STOPPED = replace(make_restarting("running"), is_kept_stopped=True)


@pytest.mark.parametrize(
    ("before", "now", "has_run"),
    [
        (KEPT_STOPPED, make_restarting("running", 1), False),
        (KEPT_STOPPED, make_restarting("running", uid="2"), True),
        (KEPT_STOPPED, make_restarting("waiting", uid="2"), False),
        (KEPT_STOPPED, ObservedMember("s"), False),
        (ObservedMember("s"), make_restarting("terminated"), True),
        (make_restarting("waiting"), make_restarting("waiting"), False),
        (make_restarting("waiting"), make_restarting("running"), True),
        (make_restarting("waiting"), make_restarting("terminated"), True),
        (make_restarting("terminated", 1), make_restarting("waiting", 1), False),
        (make_restarting("waiting", 1), make_restarting("waiting", 2), True),
        (make_restarting("waiting", 1), make_restarting("running", 2), True),
    ],
)
def test_member_that_may_have_run_between_two_readings(
    before: ObservedMember, now: ObservedMember, has_run: bool
) -> None:
    assert may_have_run(before, now) == has_run
