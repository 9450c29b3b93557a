"""Test waiting for a condition: the displayed lines, the pauses, and the result at the timeout."""

from collections.abc import Callable, Sequence

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import wait
from helpers.clock import Clock


class CheckClock(Clock):
    """Simulate time that passes only during sleeps and checks."""

    def make_check(self, *results: Sequence[str], takes: float = 0.0) -> Callable[[], Sequence[str]]:
        """Return a check that takes ``takes`` seconds, gives these results in turn, and repeats the last."""
        remaining = list(results)

        def check() -> Sequence[str]:
            self.now += takes
            return remaining.pop(0) if len(remaining) > 1 else remaining[0]

        return check


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> CheckClock:
    """Give the module ``wait`` a simulated clock, and return that clock."""
    fake = CheckClock()
    monkeypatch.setattr(wait, "time", fake)
    return fake


def test_each_change_is_displayed_once(clock: CheckClock) -> None:
    shown: list[str] = []
    check = clock.make_check(["a", "b"], ["a", "b"], ["b"], [])
    assert wait.wait_until(check, 60, shown.append, subject="here", pause=2) == []
    assert shown == ["here: a; b, 0 s", "here: b, 4 s"]


def test_missing_items_are_returned_at_the_timeout(clock: CheckClock) -> None:
    assert wait.wait_until(clock.make_check(["a"]), 3) == ["a"]
    assert clock.pauses == [1.0, 1.0, 1.0]


def test_timeout_of_zero_means_one_check(clock: CheckClock) -> None:
    assert wait.wait_until(clock.make_check(["a"], []), 0) == ["a"]
    assert clock.pauses == []


@pytest.mark.parametrize(("back_off", "pause"), [(True, 5.0), (False, 2.0)])
def test_back_off_after_slow_checks(clock: CheckClock, back_off: bool, pause: float) -> None:
    wait.wait_until(clock.make_check(["a"], [], takes=5.0), 60, pause=2.0, back_off=back_off)
    assert clock.pauses == [pause]
