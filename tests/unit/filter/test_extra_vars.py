"""Test the variables with which a drill is undone if its run dies.

The test runs ansible-playbook.
"""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

ROLES = Path(__file__).parents[3] / "roles"
PYTHON = {"ansible_python_interpreter": sys.executable}
FIRST = {
    "hosts": "all",
    "connection": "local",
    "gather_facts": False,
    "vars_files": [
        str(ROLES / role / part / "main.yml") for role in ("common", "failover") for part in ("defaults", "vars")
    ],
    "vars": PYTHON,
    "tasks": [
        {
            "ansible.builtin.copy": {
                "content": "{{ __failover_undo | kubeblocks.multicluster.extra_vars }}",
                "dest": "{{ playbook_dir }}/variables.json",
                "mode": "0600",
            },
            "vars": {"failover_method": "patch", "kubeblocks_namespace": "operator"},
        }
    ],
}
SECOND = {
    **FIRST,
    "tasks": [{"ansible.builtin.debug": {"msg": "{{ failover_names | first }} in {{ mine }}"}}],
}


def run(folder: Path, play: dict[str, Any], *words: str) -> str:
    """Run one play for the host ``east`` with these arguments, assert that it succeeds, and return its output."""
    playbook = folder / "playbook.json"
    playbook.write_text(json.dumps([play]))
    program = str(Path(sys.executable).parent / "ansible-playbook")
    command = [program, "-i", "east,", str(playbook), *words]
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=folder)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_undo_gets_all_variables(tmp_path: Path) -> None:
    """Check that the variables of the command line and of the role are saved for undoing a drill.

    That includes the variables from a file that is gone by then.
    """
    given = tmp_path / "given.yml"
    given.write_text("{kubeblocks_kubeconfig: /kubeconfig, cluster_mesh_version: 1.18.0}")
    words = ["-e", f"@{given}", "-e", '{"failover_names": ["k8s-2"]}', "-e", "mine='{{ inventory_hostname }}'"]
    run(tmp_path, FIRST, *words)
    given.unlink()
    file = tmp_path / "variables.json"
    variables = json.loads(file.read_text())
    expected = {"cluster_mesh_version": "1.18.0", "kubeblocks_kubeconfig": "/kubeconfig", "failover_method": "patch"}
    expected["kubeblocks_namespace"] = "operator"
    assert "kubeblocks_context" not in variables, "all hosts would get that of the control plane"
    assert expected.items() <= variables.items()
    assert variables["mine"] == "{{ inventory_hostname }}" and variables["failover_members_timeout"] == 300
    assert "k8s-2 in east" in run(tmp_path, SECOND, "-e", f"@{file}")
