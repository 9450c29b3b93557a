"""Test the playbooks while an attacker controls one data plane.

The playbooks must still work, and nothing from that data plane may reach the other clusters.
"""

import json
from pathlib import Path

from helpers.hostile import (
    COMMAND,
    IMPOSTOR,
    attack,
    check_playbooks,
)
from lab.settings import Lab


def test_playbooks_beside_a_hostile_data_plane(lab: Lab, tmp_path: Path) -> None:
    """Check that the playbooks that pass on a password, data or objects do not trust a hostile data plane.

    The story ``site`` tests the other playbooks.
    """
    attack(lab)
    check_playbooks(lab, ("endpoints", "backup", "repair", "switchover", "restore", "site"), tmp_path)
    rendered = "".join(path.read_text() for path in (tmp_path / "endpoints").iterdir())
    assert "etcd-etcd-1" in rendered and COMMAND not in rendered
    (manifest,) = (json.loads(path.read_text()) for path in (tmp_path / "backups").glob("*.json"))
    assert manifest["member"] != IMPOSTOR
