# Private to this collection.
"""Query many contexts at once, so that a slow or dead context delays the others only until a deadline."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context

from .errors import ApiError, ModuleError

_AT_ONCE = 6  # so many databases are read side by side


def query_all[Key, Answer](
    keys: Iterable[Key], query: Callable[[Key], Answer], deadline: float
) -> tuple[dict[Key, Answer], dict[Key, Exception]]:
    """Call ``query`` for every key, each in its own thread, and return the results and the errors by key.

    Each key is in exactly one of the two dictionaries. A query that has not ended after ``deadline`` seconds gets a
    TimeoutError. Any exception other than ApiError and ModuleError becomes a ModuleError.

    Threads that take too long are abandoned, and not stopped. They are daemons, and each of their requests has its own
    timeout.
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

    threads = [threading.Thread(target=copy_context().run, args=(work, key), daemon=True) for key in pending]
    for thread in threads:
        thread.start()
    end = time.monotonic() + deadline
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    completed = dict(answers)
    failed = dict(problems)
    late = TimeoutError(f"timeout after {deadline:g} s")
    return (
        {key: completed[key] for key in pending if key in completed},
        {key: failed.get(key, late) for key in pending if key not in completed},
    )


def map_parallel[Key, Answer](function: Callable[[Key], Answer], items: Sequence[Key]) -> list[Answer]:
    """Call a function for each item, in at most six threads, and return the results in the order of the items.

    There is no deadline, and an exception of the function is raised here. The threads do not belong to the caller's
    reading.
    """
    if len(items) == 1:
        return [function(items[0])]
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        return list(pool.map(function, items))


def run_limited[Answer](call: Callable[[], Answer], seconds: float) -> Answer:
    """Call a function that may never return in a thread, and wait at most ``seconds`` for its result.

    Raises the exception of the function, or TimeoutError. After a timeout, the thread goes on as a daemon.
    """
    answers = list[Answer]()
    problems = list[Exception]()

    def work() -> None:
        try:
            answers.append(call())
        except Exception as problem:
            problems.append(problem)

    thread = threading.Thread(target=copy_context().run, args=(work,), daemon=True)
    thread.start()
    thread.join(seconds)
    if problems:
        raise problems[0]
    if not answers:
        raise TimeoutError(f"timeout after {seconds:g} s")
    return answers[0]


def query_with_retry[Key, Answer](
    keys: Iterable[Key], query: Callable[[Key], Answer], deadline: float
) -> dict[Key, Answer]:
    """Call ``query`` for every key in parallel, repeat the failed calls once, and return the results by key.

    A key that fails twice is left out. Each of the two rounds may take ``deadline`` seconds. The second round keeps a
    slow response from looking like a dead context.
    """
    answers, unanswered = query_all(keys, query, deadline)
    retried, _failed = query_all(unanswered, query, deadline)
    return answers | retried
