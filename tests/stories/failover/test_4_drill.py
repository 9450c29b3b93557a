"""Test the playbook ``drill``: on paper, with a real fault, and when it is killed."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

from helpers.dead_cluster import (
    DEAD,
    is_status_correct,
    kill_when_marked,
    list_stand_ins,
)
from helpers.failover import (
    SHORT_WINDOW,
    get_marks,
    have_marks,
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.load_balancers import (
    LOAD_BALANCER_VARIABLES,
)
from helpers.playbooks import (
    BIN,
    AuditLog,
)
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab


def test_paper_drill_writes_nothing(lab: Lab) -> None:
    audit = AuditLog(lab)
    without_pods: dict[str, Any] = {"preflight_in_cluster": "never", "failover_in_cluster": "members"}
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "drill", failover_names=[DEAD], **without_pods))
    assert result.code == 0 and result.changed["control"] == 0, result.output
    assert "it is assumed to be dead" in result.output
    assert "if k8s-1 or k8s-3 fails too, writes stop" in result.output
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def make_real_drill(lab: Lab, **variables: Any) -> dict[str, Any]:
    """Return the variables of a real drill, with commands that disconnect and reconnect k8s-2.

    ``variables`` overrides them.
    """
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
    """Return the temporary directories on this machine that hold the status files of running drills."""
    return set(Path(tempfile.gettempdir()).glob("ansible.*.drill"))


def test_real_drill_needs_consent_and_loses_no_write(lab: Lab, tmp_path: Path) -> None:
    """Check that a real drill needs consent, loses no write, and leaves nothing behind.

    The drill must also work if HOME is not the home directory of the account, as with sudo or in a container.
    """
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
