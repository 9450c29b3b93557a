"""Format measurements with their date and machine, and warn if the machine is busy."""

import datetime
import os
import platform
import statistics
import sys
from collections.abc import Sequence

from lab.settings import Lab

RUNS = 5
INVENTORY = Lab("lab").inventory  # the inventory of the lab that make demo starts
_MAX_LOAD = 1.0  # per processor, averaged over a minute


def machine() -> str:
    """Return a line with today's date and this machine's architecture, cores and load in the last minute."""
    return f"{datetime.date.today()}  {platform.machine()}, {os.cpu_count()} cores, load {os.getloadavg()[0]:.1f}"


def format_median(name: str, times: Sequence[float], note: str = "", unit: str = "s") -> str:
    """Return a line with the name, number, median, minimum and maximum of measurements, followed by ``note``."""
    median, shortest, longest = statistics.median(times), min(times), max(times)
    return f"{name}, {len(times)} runs: median {median:.1f} {unit} (min {shortest:.1f}, max {longest:.1f}){note}"


def warn_if_busy() -> None:
    """Print a warning if the load is above 1 per processor, because other processes spoil a measurement."""
    if os.getloadavg()[0] > _MAX_LOAD * (os.cpu_count() or 1):
        sys.stderr.write("bench: this machine is busy; run this again when it is idle\n")
