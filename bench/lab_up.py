"""Measure how long a new lab needs until its four clusters are ready, in the profiles ``api`` and ``pods``.

Ready means that the API servers respond and the nodes are Ready. Missing images are imported into the nodes after that,
so the time until the end of ``lab up`` is printed too.

Run: make bench NAME=lab_up
"""

import re
import sys
import time

from figures import RUNS, format_median, machine, warn_if_busy
from lab import lifecycle
from lab.settings import Lab


def measure_lab(lab: Lab) -> tuple[float, float]:
    """Start and delete a lab, and return the seconds until its clusters were ready and until ``lab up`` ended."""
    messages: list[tuple[float, str]] = []
    started = time.monotonic()
    lifecycle.up(lab, lambda text: messages.append((time.monotonic() - started, text)))
    total = time.monotonic() - started
    lifecycle.down(lab.name, lambda _text: None)
    ready = [seconds for seconds, text in messages if re.search(r"\d+ clusters ready", text)]
    if not ready:
        sys.exit("bench: lab up did not report that its clusters are ready")
    return ready[0], total


def main() -> None:
    """Start several new labs in the profiles ``api`` and ``pods``, and print the median times of their starts."""
    warn_if_busy()
    print(machine())
    for profile in ("api", "pods"):
        runs = [measure_lab(Lab("tbench", range=5, profile=profile)) for _ in range(RUNS)]
        print(format_median(f"lab up, four {profile} clusters, until ready", [ready for ready, _ in runs]))
        print(format_median(f"lab up, four {profile} clusters, total", [total for _, total in runs]), flush=True)


if __name__ == "__main__":
    main()
