"""Run stages side by side, show how far they are, and sum up their results."""

import fcntl
import itertools
import math
import os
import re
import signal
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

from helpers.playbooks import ROOT
from lab.settings import RANGE_VARIABLE

# The address ranges for the labs of stages. The others are those of the demo, of molecule, and of the API servers.
RANGES = (1, 2, 4, 6)
_PROGRESS_SECONDS = 30
# The longest reason of a failure in the summary, which may be all that is left of a run on another machine.
_REASON_CHARACTERS = 1000
# pytest prints a percentage after each test, and the lab begins each message with its seconds.
_PROGRESS = re.compile(r"\[ *(\d+%)\]|^\[ *[\d.]+ s\] (.*)", re.MULTILINE)


@dataclass(frozen=True)
class Command:
    """Describe one command of a stage, with the folder in which it runs."""

    words: Sequence[str]
    folder: Path = ROOT


@dataclass(frozen=True)
class Stage:
    """Describe a stage: commands that run one after the other, also after one of them has failed."""

    name: str
    commands: Sequence[Command]
    nice: int = 0  # the nice value of all processes of the stage together
    in_background: bool = False  # such a stage has no lab, and starts without waiting for other stages
    # The stage is left out if fewer minutes than these are left when it is due. With 0, it always runs.
    minutes_needed: float = 0


@dataclass
class Result:
    """Hold the duration, the numbers of tests and the failures of one stage."""

    name: str
    seconds: float = 0.0
    tests: Counter[str] = field(default_factory=Counter)  # pytest's tests by their outcome: passed, failed or skipped
    failures: list[str] = field(default_factory=list)


@contextmanager
def holding_range(folder: Path) -> Iterator[int]:
    """Wait for a free address range, and yield its number, which stays reserved until the block ends.

    The reservation is a lock on a file in ``folder``. So it also holds against a run in another checkout, whose lab
    would otherwise replace the one that has this range.
    """
    for number in itertools.cycle(RANGES):
        with (folder / f"range-{number}.lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                time.sleep(0.1)
                continue
            yield number
            return


class Run:
    """Run stages, and collect their ``results`` and the names of the stages that were ``left_out``.

    ``reports`` is the folder for the output of the stages. ``minutes`` is the time limit of the whole run, which leaves
    stages out but stops none. ``on_result`` gets the result of each stage as soon as that stage has ended.
    """

    def __init__(
        self, reports: Path, minutes: float = math.inf, on_result: Callable[[Result], object] = lambda _result: None
    ) -> None:
        self.results: list[Result] = []
        self.left_out: list[str] = []
        self._reports, self._limit, self._on_result = reports, minutes, on_result
        self._began = time.monotonic()
        self._logs: dict[str, Path] = {}  # the log of each stage that is running
        self._sessions = set[int]()
        self._is_interrupted = False
        reports.mkdir(parents=True, exist_ok=True)

    @property
    def minutes(self) -> float:
        """Return the minutes that have passed since this run began."""
        return (time.monotonic() - self._began) / 60

    def run_stages(self, stages: Sequence[Stage], at_once: int) -> None:
        """Run the stages in their order, ``at_once`` of them at a time, and wait until all have ended.

        Each stage gets an address range of its own for its lab. The background stages need none, and all begin at once
        beside the others.
        """

        def run_with_range(stage: Stage) -> None:
            with holding_range(self._reports.parent) as number:
                self._run_stage(stage, number)

        with self._showing_progress(), ThreadPoolExecutor(at_once) as pool, ThreadPoolExecutor() as background:
            futures = [
                background.submit(self._run_stage, stage, 0)
                if stage.in_background
                else pool.submit(run_with_range, stage)
                for stage in stages
            ]
        for future in futures:
            future.result()

    def interrupt(self, _signal: int, _frame: object) -> None:
        """Handle a signal by sending SIGINT to the running stages, so that they delete their labs.

        Later commands do not start, and count as failures.
        """
        self._is_interrupted = True
        for session in [*self._sessions]:
            with suppress(ProcessLookupError):
                os.killpg(session, signal.SIGINT)

    def _run_stage(self, stage: Stage, address_range: int) -> None:
        if stage.minutes_needed and self.minutes + stage.minutes_needed > self._limit:
            self.left_out.append(stage.name)
            return
        result, began, log = Result(stage.name), time.monotonic(), self._reports / f"{stage.name}.log"
        log.write_text("")
        self._logs[stage.name] = log
        for command in stage.commands:
            self._check(command, stage, address_range, result)
        del self._logs[stage.name]
        result.seconds = time.monotonic() - began
        if result.failures:  # show the output in one piece, although other stages are running
            lines = log.read_text(errors="replace").splitlines()
            self._show("\n".join([f"{stage.name} has failed:", *(each for each in lines if " PASSED " not in each)]))
        else:
            self._show(f"{stage.name} has passed")
        self.results.append(result)
        self._on_result(result)

    def _check(self, command: Command, stage: Stage, address_range: int, result: Result) -> None:
        """Run one command, and add its tests and its failures to the result."""
        if self._is_interrupted:
            result.failures.append(f"interrupted before {' '.join(command.words)}")
            return
        report = self._reports / f"{stage.name}.xml"
        report.unlink(missing_ok=True)
        options = ["--verbose", f"--junitxml={report}"] if command.words[0] == "pytest" else []
        code = self._execute([*command.words, *options], command.folder, stage, address_range)
        tests, failures = read_report(report) if report.exists() else (Counter[str](), [])
        result.tests += tests
        if code:
            result.failures += failures or [" ".join(command.words)]

    def _execute(self, words: Sequence[str], folder: Path, stage: Stage, address_range: int) -> int:
        environment = {**os.environ, RANGE_VARIABLE: str(address_range), "PWD": str(folder)}
        with self._logs[stage.name].open("a") as output:
            process = subprocess.Popen(
                words, cwd=folder, env=environment, stdout=output, stderr=output, start_new_session=True
            )
        self._sessions.add(process.pid)
        with suppress(OSError):  # not every kernel schedules the processes of a session as a group
            Path(f"/proc/{process.pid}/autogroup").write_text(str(stage.nice))
        code = process.wait()
        self._sessions.remove(process.pid)
        return code

    @contextmanager
    def _showing_progress(self) -> Iterator[None]:
        has_ended = threading.Event()

        def show_regularly() -> None:
            while not has_ended.wait(_PROGRESS_SECONDS):
                outputs = {name: log.read_text(errors="replace") for name, log in [*self._logs.items()]}
                self._show("running: " + ", ".join(describe_progress(*each) for each in outputs.items()))

        threading.Thread(target=show_regularly, daemon=True).start()
        try:
            yield
        finally:
            has_ended.set()

    def _show(self, text: str) -> None:
        minutes, seconds = divmod(round(60 * self.minutes), 60)
        print(f"{minutes:3}:{seconds:02}  {text}\n", end="", flush=True)


def describe_progress(name: str, output: str) -> str:
    """Return the name of a stage with what its output says last about its progress, such as ``unit (64%)``."""
    found = _PROGRESS.findall(output)
    return f"{name} ({''.join(found[-1])})" if found else name


def read_report(path: Path) -> tuple[Counter[str], list[str]]:
    """Return the number of tests with each outcome in a JUnit report of pytest, and each failure with its reason."""
    outcomes, failures = dict[str, str](), list[str]()
    for case in ElementTree.parse(path).iter("testcase"):  # noqa: S314 - our own pytest has written it
        name = f"{case.get('classname')}::{case.get('name')}"
        problems = [each for each in case if each.tag in ("failure", "error")]
        failures += [f"{name} - {each.get('message', '')[:_REASON_CHARACTERS]}" for each in problems]
        if case.get("name"):  # pytest adds a case without a name when it is interrupted
            outcomes[name] = "failed" if problems else "passed" if case.find("skipped") is None else "skipped"
    return Counter(outcomes.values()), failures


def summarize(results: Sequence[Result], left_out: Sequence[str], minutes: float) -> str:
    """Return the summary of a run: a table of the stages, all failures, and the totals as the last line."""
    lines = ["", f"{'STAGE':28}{'TESTS':>6}{'MINUTES':>9}"]
    for result in results:
        verdict = "FAILED" if result.failures else "passed"
        lines.append(f"{result.name:28}{result.tests.total() or '':6}{result.seconds / 60:9.1f}  {verdict}")
    lines += [f"{result.name}: {failure}" for result in results for failure in result.failures]
    if left_out:
        lines.append(f"Left out, because the time was too short: {', '.join(left_out)}")
    tests = sum((result.tests for result in results), Counter[str]())
    counts = f"{tests['passed']:,} tests passed, {tests['failed']} failed and {tests['skipped']} were skipped"
    failed = [result.name for result in results if result.failures]
    verdict = f"FAILED ({', '.join(failed)})" if failed else "Passed"
    return "\n".join([*lines, f"{verdict}: {counts}, in {minutes:.1f} minutes."])
