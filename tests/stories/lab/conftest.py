"""Provide the command line of the lab to the tests of the story ``lab``."""

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

RunLab = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture(scope="session")
def run_lab() -> RunLab:
    """Provide a function that runs the command ``lab`` with its arguments, and returns the ended process.

    The process has the exit code and the output. A failure of the command is no error.
    """

    def run(*words: str, timeout: float = 300) -> subprocess.CompletedProcess[str]:
        command = [str(Path(sys.executable).with_name("lab")), *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=timeout, check=False)

    return run
