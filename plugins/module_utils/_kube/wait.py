# Private to this collection.
"""Poll until nothing is missing any more, and report the progress."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from .reading import end_reading


def wait_until(
    find_missing: Callable[[], Sequence[str]],
    timeout: float,
    display: Callable[[str], None] = lambda _text: None,
    *,
    subject: str = "",
    pause: float = 1.0,
    back_off: bool = False,
) -> list[str]:
    """Call ``find_missing`` until it returns an empty list, or until ``timeout`` seconds have passed.

    ``find_missing`` returns texts that say what is still missing. The result is its last list, so an empty result means
    success, and a timeout raises nothing. With a ``timeout`` of 0 there is one check.

    Whenever the texts change, ``display`` gets a line that begins with ``subject``. Between two checks there are
    ``pause`` seconds. With ``back_off``, the pause is at least as long as the last check took. In a reading, the first
    pause raises ReadingEndedError instead.
    """
    began = time.monotonic()
    shown = list[str]()
    while True:
        check_began = time.monotonic()
        missing = list(find_missing())
        took = time.monotonic() - check_began
        seconds = time.monotonic() - began
        if not missing or seconds >= timeout:
            return missing
        end_reading()
        if missing != shown:
            display(f"{subject}{': ' if subject else ''}{'; '.join(missing)}, {seconds:.0f} s")
            shown = missing
        time.sleep(max(pause, took) if back_off else pause)
