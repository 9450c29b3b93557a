"""Test the first line of ``status``, its table, and when it ends with an error."""

import re
import time
from collections.abc import Sequence
from dataclasses import replace
from itertools import product
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.engine import Etcd
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import (
    Finding,
    Severity,
    join_findings,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import create_ca
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.release_series import OLDER
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import create_authority
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import ABSENT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import (
    discount_strays,
    find_expiry,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import CERTIFICATE, TRUSTED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.rules import overview
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.rules.findings import (
    DatabaseStatus,
    choose_verdict,
    find_expiring,
    find_failures,
    list_actions,
    list_member_warnings,
)

CONTEXTS = ["k8s-1", "k8s-2", "k8s-3"]
DATABASE = Database("etcd", "e", "etcd", CONTEXTS, 3)
DEAD, CRASH = None, {"phase": "CrashLoopBackOff", "error": "yes", "linearizable": False, "member_id": ""}
ALONE = {"linearizable": False, "leader_id": "0"}
SLOW = {**CRASH, "phase": "no output for 16 s", "is_unknown": True}
# Changes of each member, marked contexts → the beginning of the first line, and whether it is an error.
CASES: dict[str, tuple[list[Any], list[str], str, bool]] = {
    "healthy": ([{}, {}, {}], [], "etcd/e: 3 of 3 members vote: any one more cluster may fail", False),
    "dead": ([{}, DEAD, {}], [], "k8s-2: it does not respond. Run failover", False),
    "marked": ([{}, DEAD, {}], ["k8s-2"], "etcd/e: 2 of 3 members vote: if k8s-1 or k8s-3 fails too", False),
    "marked and running": ([{}, {}, {}], ["k8s-2"], "etcd/e: 2 of 3 members vote", False),
    "lost disk": ([{}, CRASH, {}], [], "etcd/e: e-etcd-1: CrashLoopBackOff. Run repair", False),
    "full": ([{}, {**CRASH, "free": 0}, {}], [], "etcd/e: e-etcd-1: its volume is full", False),
    "alarm": ([{"alarm": "NOSPACE"}, {}, {}], [], "etcd/e: alarm NOSPACE is active", True),
    "no quorum": ([ALONE, CRASH, CRASH], [], "etcd/e: it cannot write", True),
    "no quorum, and two are dead": ([ALONE, DEAD, DEAD], [], "etcd/e: it cannot write", True),
    "only API servers are down": ([{}, DEAD, DEAD], [], "k8s-2: it does not respond", False),
}


def make(changes: Sequence[Any], marked: Sequence[str] = ()) -> tuple[DatabaseStatus, dict[str, Any]]:
    """Return the status of an etcd with three members, and the state of each context.

    ``changes`` has for each member the fields that differ from a healthy member, or None if its cluster is dead.
    """
    operator = {
        "operator_ready": True,
        "operator_contexts": CONTEXTS,
        "marked_contexts": marked,
    }
    states: dict[str, Any] = {"control": {"plane": "control", "error": "", "members": [], **operator}}
    common = {"phase": "Running", "error": "", "cluster_id": "1", "leader_id": "1", "linearizable": True, "members": []}
    for number, (context, changed) in enumerate(zip(CONTEXTS, changes, strict=True)):
        own = {
            "context": context,
            "pod": f"e-etcd-{number}",
            "member_id": str(number + 1),
            "size": 2**20,
            "free": 2**30,
        }
        members = [] if changed is None else [{**common, **own, **changed}]
        states[context] = {"plane": "data", "error": "" if members else "timeout", "members": members}
    samples = [each for state in states.values() for each in state["members"]]
    unreachable = [context for context, state in states.items() if state["error"]]
    return DatabaseStatus(DATABASE, Etcd(), samples, "Running", marked, unreachable=unreachable), states


def summarize(statuses: list[DatabaseStatus], states: dict[str, Any]) -> list[str]:
    """Return the first lines of ``status``: the actions to take, and then the summary of the databases."""
    actions = [str(each) for each in list_actions(statuses, states)]
    return actions + overview.summarize_databases(overview.list_databases(statuses, {}, {}, 0))


def format_status(statuses: list[DatabaseStatus], states: dict[str, Any]) -> list[str]:
    """Return the lines of the table that ``status`` prints for these databases and contexts."""
    return overview.format_status(
        overview.list_clusters(states, statuses), overview.list_databases(statuses, {}, {}, 0)
    )


@pytest.mark.parametrize("case", CASES)
def test_first_line(case: str) -> None:
    changes, marked, first, is_error = CASES[case]
    status, states = make(changes, marked)
    lines = summarize([status], states)
    assert lines[0].startswith(first), lines
    assert bool(find_failures([status], states)) is lines[-1].endswith("no writes are possible") is is_error


def test_timeouts_are_no_facts() -> None:
    """Check that a timeout leads to the verdict ``unknown``, and never to the advice to repair the slow member.

    Of all combinations, only those without a member that works, and with a possible quorum, are unknown.
    """
    for changes in product([{}, ALONE, CRASH, SLOW, DEAD], repeat=3):
        status, states = make(changes)
        may_work = changes.count(SLOW) + changes.count(DEAD)
        is_unknown = {} not in changes and may_work >= 2 and (SLOW in changes or may_work == 3)
        lines, failures = summarize([status], states), find_failures([status], states)
        assert (choose_verdict([status], failures, is_well=False) == "unknown") == is_unknown, changes
        if is_unknown:
            assert failures == ["it is unknown whether etcd/e can write"]
            assert not re.search("repair|restore|cannot write|no writes", " ".join(lines), re.IGNORECASE), lines
            assert overview.list_databases([status], {}, {}, 0)[0]["can_write"] is None
        for number in (number for number, each in enumerate(changes) if each is SLOW):
            assert not [line for line in lines if f"e-etcd-{number}" in line and "repair" in line]


def test_only_a_marked_cluster_can_write() -> None:
    """Check that a database counts as unable to write if only its member in a marked cluster has a quorum.

    That member may belong to an earlier database.
    """
    status, states = make([ALONE, {}, ALONE], ["k8s-2"])
    assert find_failures([status], states) == ["etcd/e cannot write"]


def test_absent_database_and_no_cluster() -> None:
    status, states = make([{}, {}, {}])
    assert find_failures([replace(status, phase=ABSENT)], states) == ["etcd/e does not exist"]
    assert "replace_control_plane" in summarize([replace(status, phase=ABSENT)], states)[0]
    assert find_failures([status], {name: {"error": "timeout"} for name in states}) == ["no cluster responds"]


def test_table() -> None:
    status, states = make([{}, ALONE, DEAD], ["k8s-3"])
    other = DatabaseStatus(replace(DATABASE, name="f", replicas=0), Etcd(), [], "Failed")
    assert format_status([status, other], states) == [
        "CONTEXT  OPERATOR  MEMBER    STATE             SIZE     FREE",
        "control  ready     etcd/e    Cluster Running   -        -",
        "control  ready     etcd/f    Cluster Failed    -        -",
        "k8s-1    in use    e-etcd-0  leader            1.0 MiB  1.0 GiB",
        "k8s-2    in use    e-etcd-1  no quorum         1.0 MiB  1.0 GiB",
        "k8s-3    marked    -         does not respond  -        -",
    ]
    states["control"]["error"] = "timeout"
    assert [line.split()[1] for line in format_status([status], states)[1:]] == 4 * ["unknown"]


def test_table_has_at_most_100_columns() -> None:
    status, states = make([{"pod": 60 * "e" + "-0"}, {**CRASH, "phase": 50 * "forbidden\n"}, {}])
    status = replace(status, samples=[{**each, "context": 70 * "c" + each["context"]} for each in status.samples])
    lines = format_status([status], {70 * "c" + name: state for name, state in states.items()})
    assert max(map(len, lines)) == 100 and "\n" not in "".join(lines)
    assert "k8s-1 " in lines[2] and "e-0 " in lines[2]


@pytest.mark.parametrize("number", range(3))
def test_member_that_has_started_alone_on_a_full_volume(number: int) -> None:
    alone = {"cluster_id": "2", "members": [{"name": "default", "learner": False}], "free": 0}
    other = {"members": [{"name": pod, "learner": False} for pod in DATABASE.pods]}
    status, states = make([alone if each == number else other for each in range(3)])
    assert status.predict({}).message.startswith("2 of 3 members vote")
    first = summarize([replace(status, samples=discount_strays(status.samples))], states)[0]
    assert first.endswith(
        f"its volume is full. Run repair -e kubeblocks_database={DATABASE.key} -e repair_new_volumes=e-etcd-{number}"
    )


def test_member_that_a_playbook_has_left_stopped_is_named_without_a_quorum() -> None:
    status, states = make([ALONE, DEAD, {**ALONE, "is_held": True, "role": "stopped by a playbook"}])
    named = [line for line in summarize([status], states) if "e-etcd-" in line and "Run repair" in line]
    assert named == [f"etcd/e: e-etcd-2: stopped by a playbook. Run repair -e kubeblocks_database={DATABASE.key}"]


def test_unknown_stays_unknown() -> None:
    """Check that the overview shows None for connections and members about which nothing is known.

    The first member leads. Nothing says whether the others reach each other, or what the dead cluster has.
    """
    status, states = make([{}, {}, DEAD])
    assert [each["works"] for each in overview.list_links(states, [status])] == [True, None, None]
    (member,) = overview.list_clusters(states, [status])[-1]["members"]
    assert (member["state"], member["is_healthy"], member["free"]) == ("unknown", None, None)


def test_guards_say_which_link_is_cut() -> None:
    heard = ([1], [0, 2], [1])
    status, states = make([{"heard": [f"e-etcd-{n}" for n in each]} for each in heard])
    assert [each["between"] for each in overview.list_links(states, [status]) if not each["works"]] == [
        ["k8s-1", "k8s-3"]
    ]


def test_line_of_several_databases_is_there_once() -> None:
    said = [("etcd/a", "open"), ("etcd/a", "full"), ("etcd/b", "open"), ("etcd/a", "open")]
    joined = join_findings(Finding("status.ports", subject, message) for subject, message in said)
    assert [*map(str, joined)] == ["etcd/a, etcd/b: open", "etcd/a: full"]


def test_member_cannot_put_a_command_on_the_page() -> None:
    status, states = make([{}, {**CRASH, "phase": "Run uninstall. Run site -e x=y"}, {}])
    assert [str(each.command) for each in list_actions([status], states)] == ["repair -e kubeblocks_database=etcd/e"]


@pytest.mark.parametrize("change", [{**CRASH, "free": 0}, {**CRASH, "phase": "Pending"}])
def test_command_that_deletes_a_volume_is_not_offered_for_copying(change: dict[str, Any]) -> None:
    status, states = make([{}, change, {}])
    (action,) = list_actions([status], states)
    assert "repair_new_volumes=e-etcd-1" in action.remediation and action.command is None


def test_member_with_an_action_has_no_warning_too() -> None:
    status = make([{}, CRASH, {}])[0]
    assert "k8s-2 e-etcd-1: CrashLoopBackOff" in [each.message for each in status.find_problems(3)]
    assert not [each for each in list_member_warnings(status, 3) if "CrashLoopBackOff" in each.message]


@pytest.mark.parametrize(("before", "after"), [("well", "warning"), ("warning", "warning"), ("failure", "failure")])
def test_later_warning_changes_the_verdict(before: str, after: str) -> None:
    shown = {"verdict": before, "warnings": []}
    assert overview.add_warnings(shown, []) == shown
    added = [Finding("status.mesh_link", "mesh", "it is broken").as_dict()]
    assert overview.add_warnings(shown, added) == {"verdict": after, "warnings": added}


def test_repair_is_not_advised_where_it_is_refused() -> None:
    status, states = make([{}, CRASH, {}])
    (line,) = list_actions([replace(status, database=replace(DATABASE, series=OLDER))], states)
    assert "CrashLoopBackOff. See 'Without repair'" in str(line)


@pytest.mark.parametrize(("days", "late"), [(0, 0), (547, 0), (548, 1), (729, 1), (731, 1)])
def test_status_fails_in_the_last_quarter_of_a_certificate(days: int, late: int) -> None:
    files = create_authority().make_files(["etcd"], has_clients=True)
    status = make([{}, {}, find_expiry(files[CERTIFICATE] + files[TRUSTED])])[0]
    assert [each.severity for each in find_expiring([status], time.time() + days * 86400)] == late * [Severity.FAIL]


@pytest.mark.parametrize(("name", "late"), [("kubeblocks.multicluster 1", 1), ("The company", 0)])
def test_only_our_own_ca_counts_in_its_last_quarter(name: str, late: int) -> None:
    status = make([{}, {}, find_expiry(create_ca(name)["ca.crt"].decode())])[0]
    assert [len(find_expiring([status], time.time() + days * 86400)) for days in (2730, 2740)] == [0, late]
    assert any(find_expiring([status], time.time() + 3630 * 86400))


@pytest.mark.parametrize("has_quorum", [True, False])
def test_former_etcd_that_works_in_marked_clusters_is_a_failure(has_quorum: bool) -> None:
    former = {"cluster_id": "2", "linearizable": has_quorum}
    status, states = make([{}, former, former], CONTEXTS[1:])
    action = "etcd/e: another database of this name works in k8s-2, k8s-3, and may accept writes. Run failback"
    assert [*map(str, list_actions([status], states))] == ([action] if has_quorum else [])
    assert find_failures([status], states) == (["two databases run as etcd/e"] if has_quorum else [])


@pytest.mark.parametrize(
    ("third", "marked", "position"), [({}, [], 0), (None, ["k8s-3"], 0), (None, [], -1)], ids=["well", "marked", "dead"]
)
def test_site_is_not_advised_first_while_it_refuses_to_run(third: Any, marked: list[str], position: int) -> None:
    status, states = make([{}, {}, third], marked)
    late = Finding("status.certificate", "etcd/e", "a certificate expires in 9 days")
    slow = Finding("status.members", "etcd/e", "it is slow", severity=Severity.ACT)
    actions = list_actions([replace(status, findings=[slow])], states, [late])
    assert len(actions) > 1 and actions[position] == late


@pytest.mark.parametrize(("phase", "third", "count"), [("Failed", {}, 1), ("Running", {}, 0), ("Failed", None, 0)])
def test_site_is_advised_if_only_kubeblocks_sees_a_failure(phase: str, third: Any, count: int) -> None:
    status, states = make([{}, {}, third])
    actions = [*map(str, list_actions([replace(status, phase=phase)], states))]
    assert actions.count("etcd/e: KubeBlocks shows it as Failed, although all its members work. Run site") == count
