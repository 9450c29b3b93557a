"""Run the commands of docs/tutorial.md, beginning with ``make demo``, and compare their output with the page."""

import os
import re
import subprocess
from collections.abc import Iterator

import pytest

from helpers.labs import make_lab
from helpers.playbooks import ROOT
from lab import lifecycle
from lab.settings import RANGE_VARIABLE

# Commands, and the lines that the page shows as their output.
STEPS = re.findall(
    r"^```console\n(.*?)^```\n(?:\n```text\n(.*?)^```)?",
    (ROOT / "docs/tutorial.md").read_text(),
    re.MULTILINE | re.DOTALL,
)
END_OF_STEP = "=== end of a step ==="
SECONDS = 3000  # enough for a slow machine


@pytest.fixture
def variables() -> Iterator[dict[str, str]]:
    """Provide the environment variables of a new shell, with a lab of its own for the tutorial.

    That lab is not the lab of somebody's demo. It is deleted before and after the test.
    """
    lab = make_lab()
    lifecycle.down(lab.name, print)
    kept = {
        name: value for name, value in os.environ.items() if not name.startswith(("ANSIBLE_", "MAKE", "PYTHONPATH"))
    }
    yield kept | {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "KUBEBLOCKS_LAB": lab.name, RANGE_VARIABLE: str(lab.range)}
    lifecycle.down(lab.name, print)


def is_shown(line: str, output: str) -> bool:
    """Return whether the output has this line of the page, in which ``…`` stands for any text."""
    return bool(re.search(".*".join(re.escape(part.strip()) for part in line.split("…")), output))


@pytest.mark.timeout(SECONDS + 60)
def test_commands_work_and_show_what_the_page_says(variables: dict[str, str]) -> None:
    script = "".join(f"{commands}echo '{END_OF_STEP}'\n" for commands, _lines in STEPS)
    command = ["timeout", str(SECONDS), "bash", "-e", "-c", f"exec 2>&1\n{script}"]
    result = subprocess.run(
        command, cwd=ROOT, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    print(result.stdout)
    assert result.returncode == 0
    outputs = result.stdout.split(END_OF_STEP)[:-1]
    expected = [
        (line, output) for (_, lines), output in zip(STEPS, outputs, strict=True) for line in lines.splitlines()
    ]
    assert len(expected) > 10
    assert [line for line, output in expected if not is_shown(line, output)] == []
