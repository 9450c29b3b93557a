"""Replace the module ``time``, so that a busy machine does not change the result of a test."""

import time


class Clock:
    """Imitate the module ``time`` with a monotonic clock that only advances in ``sleep``.

    The function ``time`` still returns the real time.
    """

    time = staticmethod(time.time)

    def __init__(self) -> None:
        self.now = 0.0
        self.pauses: list[float] = []  # the seconds of each call of sleep

    def monotonic(self) -> float:
        """Return the sum of the seconds that have been slept."""
        return self.now

    def sleep(self, seconds: float) -> None:
        """Advance the clock by so many seconds without waiting, and note the pause in ``pauses``."""
        self.pauses.append(seconds)
        self.now += seconds
