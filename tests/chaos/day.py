"""Run one day of random steps while a client writes, and check the lab after each step."""

import subprocess
import time
from collections.abc import Callable

from chaos import postgresql
from chaos.actions import execute
from chaos.plan import State, Step, apply_step, plan_day
from chaos.testbed import (
    Testbed,
    compare_histories,
    compare_marks,
    compare_with_beginning,
    read_first_state,
    wait_until_equal,
)
from fault_matrix.rows import Row
from helpers.etcd_clients import Writer, etcdctl
from helpers.postgresql import start_writers
from lab.settings import LabError

Log = Callable[[str], None]
_PAUSE = 0.2  # seconds between two writes
_ERRORS = (AssertionError, LabError, subprocess.SubprocessError, KeyError, ValueError)
_MAX_LENGTH = 3000  # how many characters are kept at the beginning and at the end of a long problem


def run_day(testbed: Testbed, seed: int, number: int, log: Log) -> Row:
    """Run the day that has this seed and ``number`` random steps, and return its row for the table.

    The row has the ``steps`` with their seconds, the numbers of ``acknowledged``, ``unacknowledged`` and ``lost``
    writes to etcd, the longest ``write_gap`` and the ``duration`` in seconds, and the ``problem``, which is "" if the
    day has passed. With a PostgreSQL, the key ``postgresql`` has the result of ``count_rows``, or is empty after a
    problem. The day stops at the first problem, and leaves the lab as it is then.
    """
    began, beginning = time.monotonic(), read_first_state(testbed)
    addresses, prefix = ",".join(testbed.addresses.values()), f"day/{seed}/"
    steps = plan_day(seed, number, testbed.members)
    log(f"seed {seed}: {', '.join(map(str, steps))}")
    if testbed.has_postgresql:
        start_writers(testbed.lab, _PAUSE)
    with Writer(addresses, prefix, _PAUSE, testbed.lab) as writer:
        done, problem = _run_steps(testbed, steps, writer, log)
        problem = problem or compare_with_beginning(testbed, beginning)
    lost = writer.find_lost(addresses)
    problem = problem or describe_lost(lost)
    if problem:
        log(f"seed {seed}, step {len(done)}: {problem}")
    else:
        etcdctl(addresses, "del", "--prefix", prefix, lab=testbed.lab)
    return {
        "seed": seed,
        "number": number,
        "steps": done,
        "acknowledged": len(writer.acknowledged),
        "unacknowledged": writer.unacknowledged,
        "lost": len(lost),
        "write_gap": round(writer.get_longest_gap(), 2),
        "duration": round(time.monotonic() - began, 1),
        "problem": shorten(problem),
        "cause": "",  # the cause of a problem, which a person adds to the row
        **({"postgresql": {} if problem else postgresql.count_rows(testbed.lab)} if testbed.has_postgresql else {}),
    }


def describe_lost(lost: list[int]) -> str:
    """Return a problem that lists the numbers of these lost writes, or "" if there are none."""
    return f"lost writes: expected none, observed {lost}" if lost else ""


def shorten(problem: str) -> str:
    """Return the text of a problem with its middle cut out if it is long, as the output of a playbook can be."""
    return problem if len(problem) <= 2 * _MAX_LENGTH else f"{problem[:_MAX_LENGTH]} … {problem[-_MAX_LENGTH:]}"


def _run_steps(testbed: Testbed, steps: list[Step], writer: Writer, log: Log) -> tuple[list[Row], str]:
    """Execute and check the steps until one fails, and return them with their seconds, and the problem or ""."""
    state, done = State(testbed.members), list[Row]()
    for step in steps:
        began = time.monotonic()
        try:
            execute(testbed, state, step)
            state = apply_step(state, step)
            problem = check(testbed, state, writer)
        except _ERRORS as error:
            problem = f"{type(error).__name__}: {error}"
        seconds = round(time.monotonic() - began, 1)
        done.append({"step": str(step), "seconds": seconds})
        log(f"{step}: {seconds} s")
        if problem:
            return done, f"{step}: {problem}"
    return done, ""


def check(testbed: Testbed, state: State, writer: Writer) -> str:
    """Check what must be true after every step, and return the first problem, or "" if there is none.

    The marks must be those of ``state``, the responding members of etcd must have the same history, writes must go on,
    and no acknowledged write may be lost. A problem of the PostgreSQL is not returned, but raises AssertionError.
    """
    if problem := compare_marks(testbed, state) or compare_histories(testbed, state):
        return problem
    if testbed.has_postgresql:
        postgresql.check(testbed.lab, state)
    before = len(writer.acknowledged)
    if not wait_until_equal(lambda: len(writer.acknowledged) > before, True):
        return "writes: expected more, observed none"
    addresses = [testbed.addresses[pod] for pod in testbed.list_pods(state.responding)]
    return describe_lost(writer.find_lost(",".join(addresses)))
