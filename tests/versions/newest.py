"""Runs the sanity and unit tests with the newest supported Ansible. Run: make newest"""

from __future__ import annotations

import os
import subprocess
import sys

from helpers.playbooks import ROOT, TREE
from lab.settings import LabError
from versions.pythons import create_environment

# These only compare our own rules, so no version of Ansible can change their results. They take most of the time.
_OWN_RULES = ["tests/unit/test_mutations.py", "tests/unit/_failover/rules/test_mark_model.py"]
_UNIT_TESTS = ["pytest", "-q", "tests/unit", *(f"--ignore={path}" for path in _OWN_RULES)]
PYTHON = "3.13"  # the oldest version with the newest Ansible


def main() -> int:
    try:
        environment = create_environment(PYTHON, print)
    except LabError as error:
        sys.stderr.write(f"newest: {error}\n")
        return 1
    settings = {
        **os.environ,
        "PATH": f"{environment.folder / 'bin'}:{os.environ['PATH']}",
        "PYTHONPATH": f"{TREE}:{ROOT}",
        "ANSIBLE_COLLECTIONS_PATH": f"{TREE}:{environment.library}",
    }
    for command in (_UNIT_TESTS, ["bash", "tests/sanity.sh"]):
        done = subprocess.run(command, cwd=ROOT, env=settings, check=False)
        if done.returncode:
            return done.returncode
    return 0


if __name__ == "__main__":
    sys.exit(main())
