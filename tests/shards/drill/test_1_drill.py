"""Drills, and clusters that are marked by hand or are only partly dead."""

from __future__ import annotations

import tempfile
import time
from pathlib import Path
from typing import Any

import pytest

from helpers.dead_cluster import (
    DEAD,
    PARTITION,
    fail_back,
    is_status_correct,
    kill_when_marked,
    list_stand_ins,
)
from helpers.failover import (
    PLAIN,
    SHORT_WINDOW,
    count_ready_members,
    get_marks,
    get_phase,
    have_marks,
    is_healthy,
    retry_while_uncertain,
    run_with_short_window,
    upgrade_manually,
)
from helpers.labs import inject_faults
from helpers.load_balancers import (
    ETCD,
    LOAD_BALANCER_VARIABLES,
)
from helpers.playbooks import (
    BIN,
    AuditLog,
)
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(failover_lab: Lab) -> Lab:
    return failover_lab


def test_manual_mark_without_stand_ins(lab: Lab) -> None:
    """Without a stand-in, KubeBlocks keeps reporting Running for the database with load balancers."""
    with inject_faults(lab, PARTITION):
        upgrade_manually(lab, DEAD)
        wait_until(lambda: (get_phase(lab, PLAIN), count_ready_members(lab, PLAIN)) == ("Updating", 2))
        time.sleep(15)  # the status of the other database changed within seconds
        assert get_phase(lab, ETCD) == "Running"
        assert "mark.unrecorded" in run_with_short_window(lab, "status").output
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_names=[DEAD]))
        assert marked.code == 0, marked.output
        wait_until(lambda: is_status_correct(lab, 1))
        assert "mark.unrecorded" not in run_with_short_window(lab, "status").output
    fail_back(lab)


# Fault → what failover prints if the context is named.
NOT_DEAD = {
    "api": "its API server does not respond, but other members reach its members, which still vote",
    "data": "[failover.not_dead]",
}


@pytest.mark.parametrize("how", NOT_DEAD)
def test_partly_available_context_is_not_marked_automatically(lab: Lab, how: str) -> None:
    """It can be marked by name if only its API server does not respond."""
    with inject_faults(lab, faults.Fault(DEAD, how)):
        automatic = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert automatic.code == 0 and automatic.changed == {"control": 0}, automatic.output
        assert have_marks(lab)
        named = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", "--check", failover_names=[DEAD]))
        assert NOT_DEAD[how] in named.output, named.output
        assert (named.code == 0) is (how == "api")
    wait_until(lambda: is_healthy(lab, ETCD) and is_healthy(lab, PLAIN))


def test_paper_drill_writes_nothing(lab: Lab) -> None:
    audit = AuditLog(lab)
    without_pods: dict[str, Any] = {"preflight_in_cluster": "never", "failover_in_cluster": "members"}
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "drill", failover_names=[DEAD], **without_pods))
    assert result.code == 0 and result.changed["control"] == 0, result.output
    assert "it is assumed to be dead" in result.output
    assert "if k8s-1 or k8s-3 fails too, writes stop" in result.output
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def make_real_drill(lab: Lab, **variables: Any) -> dict[str, Any]:
    """The variables of a real drill, with commands that disconnect and reconnect the cluster."""
    lab_command = f"{BIN / 'lab'} --name {lab.name}"
    return {
        "failover_names": [DEAD],
        "drill_mode": "real",
        "drill_consent": DEAD,
        "failover_drill_break_command": f"{lab_command} fail {DEAD} --how partition",
        "failover_drill_repair_command": f"{lab_command} heal {DEAD}",
        "failover_drill_seconds": 900,  # for a machine that runs several labs at once
        **variables,
    }


def list_drill_directories() -> set[Path]:
    """The directories with status files of running drills."""
    return set(Path(tempfile.gettempdir()).glob("ansible.*.drill"))


def test_real_drill_needs_consent_and_loses_no_write(lab: Lab, tmp_path: Path) -> None:
    """Also if HOME is not the home directory of the account, as with sudo or in a container."""
    before = list_drill_directories()
    refused = run_with_short_window(lab, "drill", **make_real_drill(lab, drill_consent="yes"))
    assert refused.code != 0 and "set failover_drill_consent to the same names" in refused.output and have_marks(lab)
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "drill", home=tmp_path, **make_real_drill(lab)))
    assert result.code == 0, result.output
    assert "none lost" in result.output
    assert have_marks(lab) and get_marks(lab) == {} and list_stand_ins(lab) == "" and list_drill_directories() == before
    wait_until(lambda: is_status_correct(lab, 0))


def test_killed_real_drill_is_undone(lab: Lab) -> None:
    before = list_drill_directories()
    drill = make_real_drill(lab, failover_drill_seconds=75)
    kill_when_marked(lab, "drill", LOAD_BALANCER_VARIABLES | SHORT_WINDOW | drill)
    wait_until(lambda: have_marks(lab) and get_marks(lab) == {})
    assert faults.active_faults(lab) == []
    wait_until(lambda: list_drill_directories() == before)
    wait_until(lambda: is_status_correct(lab, 0))
