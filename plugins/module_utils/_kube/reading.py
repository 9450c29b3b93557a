# Private to this collection.
"""Let a thread run code that could write, but end it before its first write or wait.

Most runs of ``site`` find nothing to change. So several databases are first run side by side as *readings*. A database
whose reading comes to its end needs nothing else, and the others are then run again, one after the other.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field

from .response import Response


class ReadingEndedError(Exception):
    """Signal that a reading has come to a write or a wait, which it may not do."""


@dataclass
class Reading:
    """Hold the state of one reading, which the threads of ``query_all`` and ``run_limited`` share with their caller."""

    # Code may catch ReadingEndedError and go on, so only this says whether the result of a reading counts.
    has_ended: bool = False
    # The responses by kubeconfig, context, URL and media type. A reading neither writes nor waits, so it needs to read
    # each thing only once.
    responses: dict[tuple[str, str, str, str], Response] = field(default_factory=dict)


_CURRENT: ContextVar[Reading | None] = ContextVar("reading", default=None)


@contextmanager
def start_reading() -> Iterator[Reading]:
    """Make the block a reading, and yield its state."""
    reading = Reading()
    token = _CURRENT.set(reading)
    try:
        yield reading
    finally:
        _CURRENT.reset(token)


def get_reading() -> Reading | None:
    """Return the reading to which this thread belongs, or None. Raises ReadingEndedError if that reading has ended."""
    reading = _CURRENT.get()
    if reading and reading.has_ended:
        raise ReadingEndedError
    return reading


def end_reading() -> None:
    """End the reading to which this thread belongs, and raise ReadingEndedError. Do nothing outside of a reading."""
    if reading := _CURRENT.get():
        reading.has_ended = True
        raise ReadingEndedError
