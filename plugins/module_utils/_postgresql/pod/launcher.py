# Private to this collection.
"""The first process in the container of a member. It keeps the guard running, and ends when Patroni does."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Mapping

from .places import COPY_PASSWORD, GUARDED

_PAUSE = 0.5  # seconds until the guard is started again


def _start(module: str, variables: Mapping[str, str]) -> int:
    return os.posix_spawn(sys.executable, [sys.executable, "-m", f"{__package__}.{module}"], variables)


def main() -> int:
    # Patroni has no password for any member. It finds those that the guard allows in a file.
    variables = {name: value for name, value in os.environ.items() if name not in GUARDED.values()}
    patroni = _start("start_patroni", {**variables, "PGPASSFILE": str(COPY_PASSWORD)})
    guard = _start("guard", os.environ)
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda received, _frame: os.kill(patroni, received))
    while True:
        pid, status = os.wait()  # also for the orphans of the container, such as PostgreSQL
        if pid == patroni:
            return abs(os.waitstatus_to_exitcode(status))
        if pid == guard:
            sys.stderr.write(f"the guard has ended with {os.waitstatus_to_exitcode(status)}, and is started again\n")
            time.sleep(_PAUSE)
            guard = _start("guard", os.environ)


if __name__ == "__main__":
    raise SystemExit(main())
