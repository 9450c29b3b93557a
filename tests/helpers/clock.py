"""A stand-in for the module time, so that a busy machine does not change the result of a test."""

from __future__ import annotations

import time


class Clock:
    """Monotonic time passes only in ``sleep``. ``pauses``: seconds of each call."""

    time = staticmethod(time.time)

    def __init__(self) -> None:
        self.now = 0.0
        self.pauses: list[float] = []

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.pauses.append(seconds)
        self.now += seconds
