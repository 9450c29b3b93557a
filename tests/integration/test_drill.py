"""Test that a real drill needs the names of its contexts twice, because it breaks clusters on purpose."""

from __future__ import annotations

import json
from pathlib import Path

from helpers.playbooks import AuditLog, run_playbook
from lab.settings import Lab


def test_real_drill_needs_consent(stocked_lab: Lab, tmp_path: Path, small_crds: str) -> None:
    """Check that a real drill of two contexts is refused, and changes nothing, with consent for only one."""
    variables = {
        "kubeblocks_crds": small_crds,
        "etcd_storage_class": "standard",
        "failover_names": ["k8s-2", "k8s-3"],
        "drill_mode": "real",
        "drill_consent": "k8s-2",
        "failover_drill_break_command": f"touch {tmp_path / 'broken'}",
        "failover_drill_repair_command": f"touch {tmp_path / 'repaired'}",
    }
    audit = AuditLog(stocked_lab)
    refused = run_playbook(stocked_lab, "playbooks/drill.yml", "-e", json.dumps(variables))
    assert refused.code != 0
    assert "To confirm it, set failover_drill_consent to the same names" in refused.joined_output, refused.output
    assert "Find addresses that remain reachable" not in refused.output, "this refusal ends the run, and no later error"
    assert list(tmp_path.iterdir()) == []
    assert audit.writes() == {node.name: [] for node in stocked_lab.nodes}
