# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Run Patroni, the guard and the schedule of backups, as the first process in the container of a member.

The launcher starts the guard and the schedule again if they end, and itself ends when Patroni does.

SIGUSR1 stops Patroni and PostgreSQL. The container then stays while the file ``STOP`` exists. If they do not stop in
time, the container ends, and they with it: PostgreSQL can hang in a shutdown that follows a crash. Before that, Patroni
gets SIGQUIT, on which it logs where each of its threads waits.

SIGUSR2 kills Patroni and the tools that it runs, and starts Patroni again. That also works while Patroni waits for the
answer to a query, when it handles no signal.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from contextlib import suppress

from .places import COPY_PASSWORD, LEAVING, MEMBER_VARIABLE, STOP_SECONDS, VERIFIED
from .volume import make_reserve

_PATRONI = "patroni.start_patroni"
_GUARD = "daemon"
_SCHEDULE = "backup.schedule"
_PAUSE = 0.5  # seconds until an ended program is started again, and for Patroni to log its threads
_RESTARTS = {signal.SIGUSR1, signal.SIGUSR2}


def _start(module: str) -> int:
    """Start a module of this package as a program in its own process group, and return its process ID.

    ``module`` is a dotted name within the package, such as ``backup.schedule``. All programs but the guard get
    ``PGPASSFILE``, the file in which Patroni finds the passwords that the guard allows. They do not get libpq's
    variables for TLS: Patroni has its own settings for TLS, and the subscriptions of users must not inherit ours.
    """
    unverified = {name: value for name, value in os.environ.items() if name not in VERIFIED}
    variables = dict(os.environ) if module == _GUARD else {**unverified, "PGPASSFILE": str(COPY_PASSWORD)}
    return os.posix_spawn(sys.executable, [sys.executable, "-m", f"{__package__}.{module}"], variables, setpgroup=0)


def main() -> int:
    """Start and supervise the programs of a member, and return Patroni's exit code when it ends for good.

    A guard or a schedule that ends is started again. Patroni is only started again after SIGUSR1 or SIGUSR2. If a
    signal has killed Patroni, the result is the number of that signal. Raises SystemExit if Patroni has not ended
    ``STOP_SECONDS`` after it was asked to stop.
    """
    LEAVING.unlink(missing_ok=True)  # it is still there if a failed probe has restarted this container
    make_reserve()
    patroni = _start(_PATRONI)
    received = set[int]()
    others = {_start(_GUARD): _GUARD}
    if MEMBER_VARIABLE in os.environ:
        others[_start(_SCHEDULE)] = _SCHEDULE

    def pass_on(number: int, _frame: object) -> None:
        if number != signal.SIGHUP:
            received.add(number)
            if not signal.getitimer(signal.ITIMER_REAL)[0]:
                signal.alarm(STOP_SECONDS)
        with suppress(ProcessLookupError):
            if number == signal.SIGUSR2:
                os.killpg(patroni, signal.SIGKILL)  # PostgreSQL has a group of its own
            else:
                os.kill(patroni, signal.SIGTERM if number == signal.SIGUSR1 else number)

    def give_up(_number: int, _frame: object) -> None:
        with suppress(ProcessLookupError):
            os.kill(patroni, signal.SIGQUIT)
        time.sleep(_PAUSE)
        raise SystemExit(f"Patroni and PostgreSQL have not stopped within {STOP_SECONDS} s, and are killed")

    signal.signal(signal.SIGALRM, give_up)
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, *_RESTARTS):
        signal.signal(number, pass_on)
    while True:
        pid, status = os.wait()  # also for the orphans of the container, such as PostgreSQL
        if pid == patroni:
            if not received or not received.issubset(_RESTARTS):
                return abs(os.waitstatus_to_exitcode(status))
            received.difference_update(_RESTARTS)
            patroni = _start(_PATRONI)
            signal.alarm(0)
        elif name := others.pop(pid, ""):
            sys.stderr.write(f"{name} has ended with {os.waitstatus_to_exitcode(status)}, and is started again\n")
            time.sleep(_PAUSE)
            others[_start(name)] = name


if __name__ == "__main__":
    raise SystemExit(main())
