"""Test the playbook ``drill``, which only shows what a failover would do."""

from typing import Any

from helpers.dead_cluster import (
    DEAD,
)
from helpers.failover import (
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.playbooks import (
    AuditLog,
)
from lab.settings import Lab


def test_drill_writes_nothing(lab: Lab) -> None:
    audit = AuditLog(lab)
    without_pods: dict[str, Any] = {"preflight_in_cluster": "never", "failover_in_cluster": "members"}
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "drill", failover_names=[DEAD], **without_pods))
    assert result.code == 0 and result.changed["control"] == 0, result.output
    assert "it is assumed to be dead" in result.output
    assert "if k8s-1 or k8s-3 fails too, writes stop" in result.output
    assert audit.writes() == {node.name: [] for node in lab.nodes}
