"""Runs stages of the tests side by side, each to its end, and lists all failures last.

Without arguments, these are the stages of make test. See CONTRIBUTING.md.
"""

from __future__ import annotations

import argparse
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from queue import Queue

from helpers.playbooks import ROOT, TREE
from lab.settings import RANGE_VARIABLE, cache_root

COLLECTION = TREE / "ansible_collections" / "kubeblocks" / "multicluster"
REPORTS = cache_root() / "reports"  # outlives this checkout
SHARDS = sorted({path.parent.name for path in ROOT.glob("tests/shards/*/test_*.py")})
_OF_PROCESSES = (
    *("archive", "backups", "calm", "elections", "faults", "mistakes", "model", "parameters", "progress", "random"),
    *("repair", "steps"),
)
INDEPENDENT_SHARDS = ("api", "etcd", "newest", *(f"postgresql_{name}" for name in _OF_PROCESSES))  # others are stories
# The first checks that a lab leaves nothing on the whole machine. The sixty Pods of the second take both processors.
SOLITARY_SHARDS = ("lab", "many_databases")
# Of the labs of stories. The others are those of the demo, of molecule, and of the tests with API servers.
RANGES = (1, 2, 4, 6)
# With more on 2 cores, API servers miss their deadlines, and the whole is not faster.
AT_ONCE = 2
# Linux shares the processors between sessions, and each worker of Ansible has its own. Dozens of members in one session
# need a larger part for their heartbeats. Linters have no deadlines, and take what the others leave.
MEMBERS_NICE, TESTS_NICE, BACKGROUND_NICE = -7, -2, 10
_FAILURE_CHARACTERS = 1000  # in the summary, which may be all that is left of a run on another machine
_SESSIONS = set[int]()
_INTERRUPTED = threading.Event()


@dataclass(frozen=True)
class Command:
    words: Sequence[str]
    folder: Path = ROOT


@dataclass(frozen=True)
class Stage:
    """Commands that run one after the other, also after one has failed. ``nice``: of all its processes together.
    A stage ``in_background`` has no lab, and does not wait for its turn."""

    name: str
    commands: Sequence[Command]
    nice: int = 0
    in_background: bool = False


@dataclass
class Result:
    """``processor_seconds``: without those of labs, whose processes are not children of the tests."""

    name: str
    seconds: float = 0.0
    processor_seconds: float = 0.0
    failures: list[str] = field(default_factory=list)


def make_tests(name: str, folder: str, *options: str, nice: int = TESTS_NICE) -> Stage:
    """The report says how long each test took."""
    words = ["pytest", "-q", f"--junitxml={REPORTS / name}.xml", f"tests/{folder}", *options]
    return Stage(name, [Command(words)], nice)


def make_story(name: str, folder: str) -> Stage:
    """Each test needs what the ones before have left, so a story ends at its first failure."""
    return make_tests(name, folder, "--exitfirst")


def make_shard(name: str) -> Stage:
    stage, folder = f"shard-{name}", f"shards/{name}"
    return make_tests(stage, folder, "--random-order") if name in INDEPENDENT_SHARDS else make_story(stage, folder)


def locate_pass_mark(stage: Stage) -> Path:
    """A file whose time says when the stage last passed."""
    return REPORTS / f"{stage.name}.passed"


def make_lint() -> Stage:
    plugins = "ansible_collections.kubeblocks.multicluster.plugins"
    scripts = [path for folder in ("bench", "demo", "lab", "tests") for path in ROOT.glob(f"{folder}/**/*.sh")]
    commands = [
        Command(["ruff", "check", "."]),
        Command(["ruff", "format", "--check", "."]),
        Command(["mypy", "lab", "bench", "demo", "publish", "tests"]),
        Command(["mypy", "--config-file", str(ROOT / "pyproject.toml"), "-p", plugins], TREE),
        Command(["yamllint", "--strict", "."]),
        *(Command(["bash", "-n", str(script)]) for script in [*scripts, ROOT / ".ci" / "run"]),
        Command(["ansible-lint", "--offline", "--profile", "production"], COLLECTION),
        Command(["reuse", "lint", "--lines"]),
        Command(["antsibull-changelog", "lint"]),
        Command(["antsibull-docs", "lint-collection-docs", "--plugin-docs", "--skip-rstcheck", str(COLLECTION)]),
    ]
    return Stage("lint", commands, BACKGROUND_NICE, in_background=True)


# The stages with MEMBERS_NICE come after the stories. Beside one of them on a slow machine, the Pods of a lab answer so
# late that failback refuses again and again.
STAGES = {
    stage.name: stage
    for stage in (
        make_story("life", "e2e/life"),
        make_story("faults", "e2e/faults"),
        make_tests("api", "integration", "--random-order"),
        make_tests("etcd", "etcd", "--random-order", "--numprocesses=4", nice=MEMBERS_NICE),
        make_tests("postgresql", "postgresql", "--random-order", "--numprocesses=2", nice=MEMBERS_NICE),
        make_tests("unit", "unit", "--random-order", "--numprocesses=2"),
        make_lint(),
        Stage("sanity", [Command(["bash", "tests/sanity.sh"])], BACKGROUND_NICE, in_background=True),
    )
}
OF_MAKE_TEST = [name for name in STAGES if name != "sanity"]  # CI runs that afterwards


def run_stage(stage: Stage, address_range: int) -> Result:
    """Its output is shown at its end, so that it is in one piece."""
    result, began, log = Result(stage.name), time.monotonic(), REPORTS / f"{stage.name}.log"
    print(f"... {stage.name} begins, and writes to {log}", flush=True)
    log.write_text("")
    for command in stage.commands:
        code, processor_seconds = run_command(command, log, address_range, stage.nice)
        result.processor_seconds += processor_seconds
        if code:
            result.failures += list_failed_tests(log.read_text(errors="replace")) or [" ".join(command.words)]
    result.seconds = time.monotonic() - began
    if not result.failures:
        locate_pass_mark(stage).touch()
    print(f"=== {stage.name} took {result.seconds:.0f} s\n{log.read_text(errors='replace')}", flush=True)
    return result


def run_command(command: Command, log: Path, address_range: int, nice: int) -> tuple[int, float]:
    """Its exit code and processor seconds."""
    if _INTERRUPTED.is_set():
        return 1, 0
    environment = {**os.environ, RANGE_VARIABLE: str(address_range), "PWD": str(command.folder)}
    with log.open("a") as output:
        process = subprocess.Popen(
            command.words, cwd=command.folder, env=environment, stdout=output, stderr=output, start_new_session=True
        )
    _SESSIONS.add(process.pid)
    with suppress(OSError):  # not each kernel groups sessions
        Path(f"/proc/{process.pid}/autogroup").write_text(str(nice))
    _pid, status, usage = os.wait4(process.pid, 0)
    _SESSIONS.remove(process.pid)
    process.returncode = os.waitstatus_to_exitcode(status)
    return process.returncode, usage.ru_utime + usage.ru_stime


def interrupt(_signal: int, _frame: object) -> None:
    """Pass Ctrl-C on to the sessions of the stages, so that they delete their labs."""
    _INTERRUPTED.set()
    for session in [*_SESSIONS]:
        with suppress(ProcessLookupError):
            os.killpg(session, signal.SIGINT)


def list_failed_tests(output: str) -> list[str]:
    """Return each failed test with its reason, which pytest continues on indented lines."""
    failures = re.findall(r"^(?:FAILED|ERROR) tests/.+(?:\n .*)*", output, re.MULTILINE)
    return [failure[:_FAILURE_CHARACTERS] for failure in failures]


def run_stages(stages: Sequence[Stage], at_once: int) -> list[Result]:
    """In their order. Those in the background all begin at once, beside the others."""
    free_ranges = Queue[int]()
    for number in RANGES:
        free_ranges.put(number)

    def run(stage: Stage) -> Result:
        number = free_ranges.get()
        try:
            return run_stage(stage, number)
        finally:
            free_ranges.put(number)

    with ThreadPoolExecutor(at_once) as pool, ThreadPoolExecutor() as background:
        futures = [
            background.submit(run_stage, stage, 0) if stage.in_background else pool.submit(run, stage)
            for stage in stages
        ]
    return [future.result() for future in futures]


def build(*options: str) -> list[Result]:
    """Before the tests, whose time limits leave no room for it."""
    return run_stages([Stage("build", [Command(["lab", "build", *options])])], 1)


def choose_shard(last_passed: Mapping[str, float], commits: int) -> str:
    """The shard that has not passed for the longest time, so one that fails has its turn until it passes.

    ``last_passed``: shard → when it last passed on this machine, or 0. Among those that never did, the number of
    commits decides, so that they also take turns if each run gets a new machine.
    """
    oldest = sorted(name for name, passed in last_passed.items() if passed == min(last_passed.values()))
    return oldest[commits % len(oldest)]


def find_next_shard() -> str:
    marks = {name: locate_pass_mark(make_shard(name)) for name in SHARDS}
    counted = subprocess.run(["git", "rev-list", "--count", "HEAD"], cwd=ROOT, capture_output=True, check=True)
    last_passed = {name: mark.stat().st_mtime if mark.exists() else 0 for name, mark in marks.items()}
    return choose_shard(last_passed, int(counted.stdout))


def run_shards(names: Sequence[str], at_once: int) -> list[Result]:
    needs_cilium = any(name.startswith("mesh") for name in names)
    results = build("--network", "cilium") if needs_cilium else build()
    results += run_stages([make_shard(name) for name in names if name not in SOLITARY_SHARDS], at_once)
    return results + run_stages([make_shard(name) for name in names if name in SOLITARY_SHARDS], 1)


def summarize(results: Sequence[Result], seconds: float) -> str:
    lines = [f"{'STAGE':28}{'SECONDS':>8}{'PROCESSOR':>11}"]
    for result in results:
        verdict = "FAILED" if result.failures else "passed"
        lines.append(f"{result.name:28}{result.seconds:8.0f}{result.processor_seconds:11.0f}  {verdict}")
    lines.append(f"All together took {seconds / 60:.1f} minutes.")
    lines += [f"{result.name}: {failure}" for result in results for failure in result.failures]
    return "\n".join(lines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--stages", nargs="+", choices=[*STAGES], default=OF_MAKE_TEST)
    choice.add_argument("--shards", nargs="+", choices=[*SHARDS, "all", "next"], help="next: the one whose turn it is")
    parser.add_argument("--at-once", type=int, choices=range(1, len(RANGES) + 1), default=AT_ONCE)
    options, began = parser.parse_args(), time.monotonic()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupt)
    REPORTS.mkdir(parents=True, exist_ok=True)
    if options.shards:
        names = [find_next_shard() if name == "next" else name for name in options.shards]
        results = run_shards(SHARDS if "all" in names else names, options.at_once)
    else:
        results = [] if {*options.stages} <= {"unit", "lint", "sanity"} else build()
        results += run_stages([STAGES[name] for name in options.stages], options.at_once)
    print(summarize(results, time.monotonic() - began))
    return int(any(result.failures for result in results))


if __name__ == "__main__":
    sys.exit(main())
