# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Keep a reserve of space on a member's volume, and run the commands of ``repair`` for that volume."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress

from . import wal_files
from .election.election import Position
from .files import delete_data
from .places import FILES, RESERVE, RESERVE_BYTES, STOP, USED_RESERVE, VOLUME


def make_reserve() -> None:
    """Allocate the reserve, a file whose space ``repair`` frees when the volumes of all members are full.

    The file is only made while more than twice its size is free, and not while the last reserve is in use. Errors are
    ignored.
    """
    with suppress(OSError, ValueError):
        size = int(RESERVE_BYTES.read_text())
        if not USED_RESERVE.exists() and shutil.disk_usage(VOLUME).free > 2 * size:
            with RESERVE.open("ab") as file:
                os.posix_fallocate(file.fileno(), 0, size)


def use_reserve() -> None:
    """Free the space of the reserve, and make PostgreSQL start read-only until the reserve is renewed.

    A full volume may have no room for another file, so the reserve itself is renamed to the file that notes its use.
    """
    if RESERVE.exists():
        RESERVE.rename(USED_RESERVE)
    USED_RESERVE.write_bytes(b"")


def renew_reserve() -> None:
    """Let PostgreSQL write again from its next start on, and allocate a new reserve if there is room."""
    USED_RESERVE.unlink(missing_ok=True)
    make_reserve()


def say_own_transactions(history: str) -> None:
    """Print the position after which this member has transactions that a primary lacks, or ``none``.

    The position is ``TIMELINE.LSN`` with a hexadecimal LSN, such as ``3.5000060``. ``history`` is the JSON text
    ``[TIMELINE, [[TIMELINE, LSN], ...]]``, with the timeline of that primary, and the positions at which its earlier
    timelines end.
    """
    timeline, forks = json.loads(history)
    position = wal_files.find_own_transactions(timeline, [Position(*each) for each in forks])
    sys.stdout.write(f"{position.timeline}.{position.lsn:X}\n" if position else "none\n")


def _is_stopped() -> bool:
    """Check that a playbook holds this member stopped, and that its PostgreSQL does not run."""
    status = subprocess.run(["pg_ctl", "status", "-D", FILES], capture_output=True, check=False)
    return STOP.exists() and status.returncode != 0


def main(command: str, *arguments: str) -> int:
    """Run one of the commands for the volume, and return the exit code.

    ``command`` is ``delete-data``, ``find-own-transactions``, ``use-reserve`` or ``renew-reserve``. All commands but
    ``renew-reserve`` do nothing and return 1 unless a playbook has stopped the member.
    """
    if command != "renew-reserve" and not _is_stopped():
        sys.stdout.write("this member is not stopped\n")
        return 1
    commands: dict[str, Callable[..., None]] = {
        "delete-data": delete_data,
        "find-own-transactions": say_own_transactions,
        "use-reserve": use_reserve,
        "renew-reserve": renew_reserve,
    }
    commands[command](*arguments)
    return 0


if __name__ == "__main__":
    raise SystemExit(main(*sys.argv[1:]))
