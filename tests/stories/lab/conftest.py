"""These tests use the lab through its command line."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

RunLab = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture(scope="session")
def run_lab() -> RunLab:
    """Runs ``lab WORDS``. Returns its exit code and output."""

    def run(*words: str, timeout: float = 300) -> subprocess.CompletedProcess[str]:
        command = [str(Path(sys.executable).with_name("lab")), *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=timeout, check=False)

    return run
