"""Kill ``site.yml`` once on each of several new labs, and check that the next run completes.

This test is not part of CI. Run it with ``make soak``.
"""

import sys
from concurrent.futures import ThreadPoolExecutor
from queue import Queue

from helpers.killed_runs import KILL_POINTS, check_recovery, kill_run
from helpers.labs import running
from lab.settings import Lab

RANGES = (4, 5, 6)  # address ranges of the labs; three can run at the same time, because they mostly wait


def test_killed_once_on_a_new_lab() -> None:
    free_ranges = Queue[int]()
    for number in RANGES:
        free_ranges.put(number)

    def check(kill_point: tuple[str, str]) -> None:
        number = free_ranges.get()
        try:
            with running(Lab(f"tkill{number}", range=number)) as lab:
                kill_run(lab, *kill_point)
                check_recovery(lab)
        finally:
            free_ranges.put(number)

    with ThreadPoolExecutor(len(RANGES)) as pool:
        for kill_point, _ in zip(KILL_POINTS, pool.map(check, KILL_POINTS), strict=True):
            sys.stderr.write(f"killed at {' '.join(kill_point).strip()!r}: the next run has completed\n")
