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
    """Run the block as a reading, in which the first write or wait raises ReadingEndedError instead of happening.

    Yields a new Reading, whose ``has_ended`` says afterwards whether that was the case. Within the block, clients send
    each read only once and remember its response.
    """
    reading = Reading()
    token = _CURRENT.set(reading)
    try:
        yield reading
    finally:
        _CURRENT.reset(token)


def get_reading() -> Reading | None:
    """Return the Reading of the block ``start_reading`` in which this thread runs, or None outside of such a block.

    A reading is a run that ends before its first write or wait. Raises ReadingEndedError if it has already ended.
    """
    reading = _CURRENT.get()
    if reading and reading.has_ended:
        raise ReadingEndedError
    return reading


def end_reading() -> None:
    """Set ``has_ended`` and raise ReadingEndedError if this thread runs in a reading, and otherwise do nothing.

    This is called before a write or a wait, which a reading may not do.
    """
    if reading := _CURRENT.get():
        reading.has_ended = True
        raise ReadingEndedError
