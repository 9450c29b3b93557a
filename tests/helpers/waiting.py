"""The one way in which tests wait."""

from __future__ import annotations

import itertools
import random
import time
import warnings
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")
TIMEOUT = 240.0  # seconds; enough for a busy machine, and less than the time limit of a test
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.02, 1.0
_RETRY_TIMEOUT, _RETRY_PAUSE = 600.0, 15.0  # seconds
_SHOWN_CHARACTERS = 1000


def poll(
    read: Callable[[], T], condition: Callable[[T], object] = bool, *, timeout: float = TIMEOUT, pause: float = 0
) -> T:
    """The first value that meets the condition, or the last one after ``timeout`` seconds.

    ``pause``: seconds between two reads, to catch a short moment. By default it grows with the time that has passed and
    that a read takes, so that waiting leaves the processors to the programs that are awaited.
    """
    began = time.monotonic()
    while True:
        asked = time.monotonic()
        value = read()
        now = time.monotonic()
        if condition(value) or now - began >= timeout:
            return value
        time.sleep(pause or min(_LONGEST_PAUSE, max(_SHORTEST_PAUSE, (now - began) / 10, 2 * (now - asked))))


def wait_for(
    read: Callable[[], T], condition: Callable[[T], object] = bool, *, timeout: float = TIMEOUT, pause: float = 0
) -> T:
    """Like ``poll``, but fails with the last value if it does not meet the condition."""

    def read_and_check() -> tuple[T, object]:
        value = read()
        return value, condition(value)

    value, is_met = poll(read_and_check, lambda pair: pair[1], timeout=timeout, pause=pause)
    assert is_met, f"after {timeout:g} s it is still {value}"
    return value


def wait_until(condition: Callable[[], object], what: str = "", *, timeout: float = TIMEOUT, pause: float = 0) -> float:
    """Fails unless the condition is met in time. Returns the seconds that it took."""
    began = time.monotonic()
    assert poll(condition, timeout=timeout, pause=pause), f"not within {timeout:g} s: {what or 'the condition'}"
    return time.monotonic() - began


def retry(run: Callable[[], T], is_final: Callable[[T], object]) -> T:
    """Repeat a run that a busy machine can spoil. Return the first final result, or the last one after ten minutes.

    The pauses have a random length, which grows, so that two labs that both retry leave each other processor time.
    Each repetition is a warning in the summary of pytest, because a user would have had to repeat that run too.
    """
    deadline, attempts = time.monotonic() + _RETRY_TIMEOUT, itertools.count()
    while not is_final(result := run()) and time.monotonic() < deadline:
        warnings.warn(f"A run is repeated. It has ended with: {str(result)[-_SHOWN_CHARACTERS:]}", stacklevel=2)
        time.sleep(random.uniform(0, _RETRY_PAUSE * next(attempts)))  # noqa: S311 - not for cryptography
    return result
