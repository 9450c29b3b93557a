# Private to this collection.
"""Queries many contexts at once. A slow or dead context delays the others only until the deadline."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable
from typing import TypeVar

from .errors import ApiError, ModuleError

Key = TypeVar("Key")
Answer = TypeVar("Answer")


def query_all(
    keys: Iterable[Key], query: Callable[[Key], Answer], deadline: float
) -> tuple[dict[Key, Answer], dict[Key, Exception]]:
    """Run the query for every key, each in its own thread. Returns results and errors by key; a timeout is an error
    too.

    Threads that take too long are abandoned. They are daemons, and each of their requests has its own timeout.
    """
    pending = list(keys)
    answers: dict[Key, Answer] = {}
    problems: dict[Key, Exception] = {}

    def work(key: Key) -> None:
        try:
            answers[key] = query(key)
        except (ApiError, ModuleError) as problem:
            problems[key] = problem
        except Exception as problem:  # a cluster can return anything, and must not end the run for the others
            problems[key] = ModuleError(f"its answer is invalid ({type(problem).__name__}: {problem})")

    threads = [threading.Thread(target=work, args=(key,), daemon=True) for key in pending]
    for thread in threads:
        thread.start()
    end = time.monotonic() + deadline
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    completed, failed = dict(answers), dict(problems)
    late = TimeoutError(f"timeout after {deadline:g} s")
    return (
        {key: completed[key] for key in pending if key in completed},
        {key: failed.get(key, late) for key in pending if key not in completed},
    )


def run_limited(call: Callable[[], Answer], seconds: float) -> Answer:
    """The result of a call that may never return. Raises its error, or TimeoutError."""
    answers, problems = list[Answer](), list[Exception]()

    def work() -> None:
        try:
            answers.append(call())
        except Exception as problem:
            problems.append(problem)

    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    thread.join(seconds)
    if problems:
        raise problems[0]
    if not answers:
        raise TimeoutError(f"timeout after {seconds:g} s")
    return answers[0]


def query_with_retry(keys: Iterable[Key], query: Callable[[Key], Answer], deadline: float) -> dict[Key, Answer]:
    """The results alone. Keys without a result are retried once, so that a slow response does not look like a dead
    context."""
    answers, unanswered = query_all(keys, query, deadline)
    retried, _failed = query_all(unanswered, query, deadline)
    return answers | retried
