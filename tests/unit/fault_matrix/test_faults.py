"""Test the fault matrix without a lab: missing rows, percentiles, descriptions of outcomes, and the tables."""

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from fault_matrix import kinds, rows, table
from fault_matrix.outcome import Outcome, describe_outcome
from helpers.processes import kill_tree
from helpers.waiting import wait_until


def make_row(**changed: Any) -> rows.Row:
    """Return the row of a run without problems, with these changes."""
    return {
        "date": "2026-01-02",
        "commit": "aaaa",
        "versions": {"KubeBlocks": "1.0.2", "etcd": "3.6.5"},
        "machine": "x86_64, 2 cores, 24 GB",
        "load": 1.4,
        "kind": rows.FAULT,
        "fault": "partition",
        "window": kinds.SHORT,
        "verdict": "DEAD",
        "actions": ["marked k8s-3 by helm"],
        "seconds": {"leader": 20.0},
        "observed": 2.0,
        "served": 3.0,
        "write_gap": 1.5,
        "acknowledged": 100,
        "lost": 0,
        "recovery": 60.0,
        "state": "healthy",
        **changed,
    }


def make_verdict_row(fault: str, **verdicts: str) -> rows.Row:
    """Return a row with the verdict on each context during a fault, where ``k8s_3`` stands for ``k8s-3``."""
    by_context = {name.replace("_", "-"): verdict for name, verdict in verdicts.items()}
    return make_row(kind=rows.VERDICT, fault=fault, verdicts=by_context)


# Missing rows


def test_missing_rows_take_turns() -> None:
    required = {("api", 10.0): 2, ("data", 10.0): 1, ("slow", 10.0): 2}
    assert [fault for fault, _ in rows.list_missing([], required)] == ["api", "data", "slow", "api", "slow"]


def test_faults_with_fewest_rows_come_first() -> None:
    """Check that the fault with the fewest rows runs first, and that rows of other windows and kinds do not count."""
    required = {("api", 10.0): 2, ("data", 10.0): 2}
    existing = [make_row(fault="api"), make_row(fault="data", window=60.0), make_verdict_row("data", k8s_3="ALIVE")]
    assert [fault for fault, _ in rows.list_missing(existing, required)] == ["data", "api", "data"]
    assert rows.list_missing([make_row(fault=fault) for fault in ("api", "data") * 3], required) == []


@pytest.mark.parametrize("count", [1, 2, 5, 6])
def test_steps_of_a_fault_share_its_rows(count: int) -> None:
    required = kinds.get_required_rows(kinds.SHORT, count)
    killed = [required[key] for key in required if key[0].startswith("killed")]
    assert len(killed) == len(kinds.STEPS)
    assert sum(killed) >= count
    assert {required[key] for key in required if not key[0].startswith("killed")} == {count}


# Rows


def test_rows_are_appended(tmp_path: Path) -> None:
    path = tmp_path / "rows.jsonl"
    assert rows.read(path) == []
    for row in (make_row(), make_row(commit="bbbb"), make_row(fault="slow ±")):
        rows.append(row, path)
    assert rows.read(path) == [make_row(), make_row(commit="bbbb"), make_row(fault="slow ±")]


@pytest.mark.parametrize(
    ("values", "share", "expected"),
    [
        ([3.0], 0.5, 3.0),
        ([3.0], 0.95, 3.0),
        ([4.0, 1.0, 3.0, 2.0], 0.5, 2.0),
        ([4.0, 1.0, 3.0, 2.0], 0.95, 4.0),
        ([*range(1, 21)], 0.95, 19),
        ([*range(1, 21)], 1, 20),
        ([2.0, 1.0], 0, 1.0),
    ],
)
def test_percentile_is_a_measured_value(values: list[float], share: float, expected: float) -> None:
    assert rows.get_percentile(values, share) == expected


@pytest.mark.parametrize(
    ("outcome", "expected"),
    [
        (
            Outcome(
                2, errors="k8s-3: not marked:\n  k8s-3: no quorum. [failover.quorum_lost]\n  a [failover.multiple]"
            ),
            "refused by failover.multiple, failover.quorum_lost",
        ),
        (
            Outcome(
                2, errors="control: the operator does not work with k8s-3 marked, after 90 s: no leader. Check it."
            ),
            "failed: the operator does not work with the mark",
        ),
        (
            Outcome(
                2, errors="control: cannot get namespaces kube-system: https://192.0.2.1 does not respond: timeout."
            ),
            "failed: control does not respond",
        ),
        (Outcome(2, errors=f"first line\n{'long ' * 50}line\n"), f"failed: {'long ' * 50}line"),
        (Outcome(0, {"changed": False, "marked": []}), "marked nothing"),
        (Outcome(0, {"changed": False, "marked": ["k8s-3"]}), "changed nothing"),
        (
            Outcome(0, {"changed": True, "marked": ["k8s-3"], "method": "patch", "why_not_helm": "helm is missing"}),
            "marked k8s-3 by patch, because helm is missing",
        ),
    ],
    ids=["refused", "operator does not work", "no response", "other error", "no mark", "no change", "marked"],
)
def test_outcome_is_described_by_finding_ids(outcome: Outcome, expected: str) -> None:
    assert describe_outcome(outcome) == expected


# Killing


def test_processes_in_other_groups_are_killed(tmp_path: Path) -> None:
    pid_file = tmp_path / "pid"
    script = f"setsid sh -c 'echo $$ > {pid_file}.part; mv {pid_file}.part {pid_file}; sleep 60; true' & sleep 60; true"
    with subprocess.Popen(["sh", "-c", script], start_new_session=True) as process:
        wait_until(pid_file.exists, "the start of the other group")
        kill_tree(process.pid)
        assert process.wait(10) != 0
    wait_until(lambda: not _is_running(int(pid_file.read_text())), "the end of the other group", timeout=10)


def _is_running(pid: int) -> bool:
    """Return whether a process exists and is not a zombie."""
    try:
        os.kill(pid, 0)
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except ProcessLookupError, FileNotFoundError:
        return False


# The tables


def get_cells(text: str, fault: str) -> list[str]:
    """Return the cells in the line of a fault in a Markdown table, without the first cell, which names the fault."""
    (line,) = [line for line in text.splitlines() if line.startswith(f"| **{fault}**:")]
    return [cell.strip() for cell in line.strip("|").split("|")][1:]


def test_fault_without_rows() -> None:
    cells = get_cells(table.format_tables([make_row()]), "frozen")
    assert cells[0] == "0" and set(cells[1:]) == {"-"}


def test_line_counts_values_and_sums_writes() -> None:
    other = make_row(
        window=60.0,
        verdict="UNKNOWN",
        seconds={},
        observed=None,
        served=None,
        write_gap=None,
        lost=1,
        acknowledged=7,
        recovery=80.0,
    )
    cells = get_cells(table.format_tables([make_row(), make_row(write_gap=3.0), other]), "partition")
    assert cells == [
        "2 + 1",
        "DEAD (2) / UNKNOWN (1)",
        "marked k8s-3 by helm",
        "20 s",
        "2 s, 3 s",
        "1.5 / 3.0 / 3.0 s",
        "207, 1",
        "60 s",
        "healthy",
    ]


def test_false_verdicts_are_counted() -> None:
    api = [
        make_verdict_row("api", k8s_1="ALIVE", k8s_3="API_DOWN"),
        make_verdict_row("api", k8s_1="DEAD", k8s_3="UNKNOWN"),
    ]
    text = table.format_tables([*api, make_verdict_row("observer", k8s_1="DATA_DOWN", k8s_3="DEAD")])
    assert "| api | DEAD | 2 | ALIVE 1, API_DOWN 1, DEAD 1, UNKNOWN 1 | 1 |" in text
    assert "| observer | DEAD or DATA_DOWN | 1 | DATA_DOWN 1, DEAD 1 | 2 |" in text


def test_table_names_its_origin() -> None:
    text = table.format_tables([make_row(commit="bbbb"), make_row(date="2026-01-01", commit="cccc", load=8.6)])
    assert "2 rows. 2026-01-01 to 2026-01-02, commits bbbb to cccc." in text
    assert "x86_64, 2 cores, 24 GB, load 1 to 9 at the end of a row." in text
    assert "KubeBlocks 1.0.2, etcd 3.6.5" in text


def test_line_of_postgresql_has_each_run() -> None:
    runs = [
        make_row(kind=rows.POSTGRESQL, primaries=2),
        make_row(kind=rows.POSTGRESQL, primaries=1, write_gap=4, lost=1),
    ]
    cells = get_cells(table.format_postgresql(runs), "partition")
    assert cells == ["DEAD", "marked k8s-3 by helm", "1, 0", "1.5 s, 4.0 s", "200, 1", "60 s", "healthy"]


def test_table_without_rows() -> None:
    assert table.format_tables([]) == "Nothing was measured yet."


def test_page_has_the_current_rows() -> None:
    page = table.PAGE.read_text()
    assert page == table.replace_tables(page, rows.read())


def test_lost_writes_and_a_broken_lab_end_the_run() -> None:
    assert rows.find_failure(make_row()) == rows.find_failure({"kind": rows.VERDICT}) == ""
    assert rows.find_failure(make_row(lost=2)) == "2 acknowledged writes were lost after partition"
    assert rows.find_failure(make_row(state="canary Failed")).endswith("after partition: canary Failed")
