"""Run the unit tests and the sanity tests again with the newest supported Ansible."""

import os
import subprocess

import pytest
from versions.pythons import create_environment

from helpers.playbooks import ROOT, TREE

PYTHON = "3.13"  # the oldest Python that supports the newest Ansible
# These tests are left out: they only check our own rules, which Ansible cannot affect, and take most of the time.
OWN_RULES = ["tests/unit/test_mutations.py", "tests/unit/_failover/rules/test_mark_model.py"]
COMMANDS = {
    "unit": ["pytest", "-q", "tests/unit", *(f"--ignore={path}" for path in OWN_RULES)],
    "sanity": ["bash", "tests/sanity.sh"],
}


@pytest.mark.timeout(3000)
@pytest.mark.parametrize("name", COMMANDS)
def test_with_the_newest_ansible(name: str) -> None:
    environment = create_environment(PYTHON, print)
    variables = {
        **os.environ,
        "PATH": f"{environment.folder / 'bin'}:{os.environ['PATH']}",
        "PYTHONPATH": f"{TREE}:{ROOT}",
        "ANSIBLE_COLLECTIONS_PATH": f"{TREE}:{environment.library}",
    }
    assert subprocess.run(COMMANDS[name], cwd=ROOT, env=variables, check=False).returncode == 0
