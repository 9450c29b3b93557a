"""Provide the one way in which tests wait."""

import itertools
import random
import time
import warnings
from collections.abc import Callable

TIMEOUT = 240.0  # seconds; enough for a busy machine, and less than the time limit of a test
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.02, 1.0
_RETRY_TIMEOUT, _RETRY_PAUSE = 600.0, 15.0  # seconds
_SHOWN_CHARACTERS = 1000


def poll[T](
    read: Callable[[], T], condition: Callable[[T], object] = bool, *, timeout: float = TIMEOUT, pause: float = 0
) -> T:
    """Call ``read`` until its value meets the condition or ``timeout`` seconds are over, and return that value.

    A timeout is no error: the last value is returned. ``pause`` is the seconds between two reads, and can be set to
    catch a short moment. By default, the pause grows with the time that has passed and with the time that a read takes,
    so that waiting leaves the processors to the programs that are awaited.
    """
    began = time.monotonic()
    while True:
        asked = time.monotonic()
        value = read()
        now = time.monotonic()
        if condition(value) or now - began >= timeout:
            return value
        time.sleep(pause or min(_LONGEST_PAUSE, max(_SHORTEST_PAUSE, (now - began) / 10, 2 * (now - asked))))


def wait_for[T](
    read: Callable[[], T], condition: Callable[[T], object] = bool, *, timeout: float = TIMEOUT, pause: float = 0
) -> T:
    """Call ``read`` until its value meets the condition, and return that value.

    Raises AssertionError with the last value after ``timeout`` seconds. ``pause`` is as for ``poll``.
    """

    def read_and_check() -> tuple[T, object]:
        value = read()
        return value, condition(value)

    value, is_met = poll(read_and_check, lambda pair: pair[1], timeout=timeout, pause=pause)
    assert is_met, f"after {timeout:g} s it is still {value}"
    return value


def wait_until(condition: Callable[[], object], what: str = "", *, timeout: float = TIMEOUT, pause: float = 0) -> float:
    """Wait until the condition is true, and return the seconds that this took.

    Raises AssertionError after ``timeout`` seconds, with ``what`` as the description of the condition. ``pause`` is as
    for ``poll``.
    """
    began = time.monotonic()
    assert poll(condition, timeout=timeout, pause=pause), f"not within {timeout:g} s: {what or 'the condition'}"
    return time.monotonic() - began


def retry[T](run: Callable[[], T], is_final: Callable[[T], object]) -> T:
    """Repeat a run that a busy machine can spoil, until ``is_final`` accepts its result.

    Returns the first final result, or the last result after ten minutes. The pauses have a random length, which grows,
    so that two labs that both retry leave each other processor time. Each repetition is a warning in the summary of
    pytest, because a user would have had to repeat that run too.
    """
    deadline, attempts = time.monotonic() + _RETRY_TIMEOUT, itertools.count()
    while not is_final(result := run()) and time.monotonic() < deadline:
        warnings.warn(f"A run is repeated. It has ended with: {str(result)[-_SHOWN_CHARACTERS:]}", stacklevel=2)
        time.sleep(random.uniform(0, _RETRY_PAUSE * next(attempts)))  # noqa: S311 - not for cryptography
    return result
