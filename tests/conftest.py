"""Provide the fixture that starts labs, and save the logs of failed tests."""

import os
import re
import shutil
import sys
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent
sys.path.insert(0, str(ROOT / ".cache" / "tree"))
sys.path.insert(0, str(Path(__file__).parent))
os.environ.setdefault("ANSIBLE_CONFIG", str(ROOT / "ansible.cfg"))

from helpers.labs import StartLab, copy_logs, running, save_logs  # noqa: E402 - needs the paths above
from lab.settings import cache_root  # noqa: E402

pytest_plugins = ["helpers.api_fixtures", "helpers.postgresql_fixtures", "helpers.tokens"]
# Seconds. On a slow machine, the installation takes up to 10 minutes, and the longest test 25.
_TIMEOUT_WITH_LAB = 3000


def _log(text: str) -> None:
    sys.stderr.write(f"{text}\n")


@pytest.fixture(scope="session")
def start_lab() -> Iterator[StartLab]:
    """Provide a function that starts a new lab, which runs until pytest ends.

    If the environment variable ``KUBEBLOCKS_LAB_KEEP`` is set, an existing lab is used, and the lab is not deleted at
    the end.
    """
    keep = bool(os.environ.get("KUBEBLOCKS_LAB_KEEP"))
    with ExitStack() as stack:
        yield lambda lab: stack.enter_context(running(lab, _log, keep=keep))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Give the tests with a lab more time, because the fixtures of any of them may have to install everything."""
    for item in items:
        if "start_lab" in getattr(item, "fixturenames", ()):
            item.add_marker(pytest.mark.timeout(_TIMEOUT_WITH_LAB))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Save the logs of a failed test: the logs of its lab, and those of the processes in its temporary folder.

    The logs and the text of the failure go to a folder below ``reports/logs`` in the lab's cache. The report names that
    folder.
    """
    report = yield
    if report.failed:
        folder = cache_root() / "reports" / "logs" / re.sub(r"[^\w.]+", "-", item.nodeid)[:200]
        if report.when != "teardown":  # the lab may be gone by then, and the test may have failed too
            shutil.rmtree(folder, ignore_errors=True)
        save_logs(folder)
        fixtures = getattr(item, "funcargs", {})
        for temporary in filter(None, [fixtures.get("tmp_path"), getattr(fixtures.get("database"), "folder", None)]):
            copy_logs(temporary, folder)
        folder.mkdir(parents=True, exist_ok=True)
        # pytest only prints failures when all tests have ended, which can be an hour later.
        (folder / f"failure-in-{report.when}.txt").write_text(report.longreprtext)
        report.sections.append(("Logs of Pods and processes", str(folder)))
    return report
