# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""The reserve on the volume, and what repair does to the volume of a member."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress

from . import wal_files
from .election import Position
from .files import delete_data
from .places import FILES, RESERVE, RESERVE_BYTES, STOP, USED_RESERVE, VOLUME


def make_reserve() -> None:
    """A file that repair deletes when all volumes are full. It is only made while that leaves enough room."""
    with suppress(OSError, ValueError):
        size = int(RESERVE_BYTES.read_text())
        if not USED_RESERVE.exists() and shutil.disk_usage(VOLUME).free > 2 * size:
            with RESERVE.open("ab") as file:
                os.posix_fallocate(file.fileno(), 0, size)


def use_reserve() -> None:
    """A full volume may have no room for another file, so the reserve itself becomes the mark."""
    if RESERVE.exists():
        RESERVE.rename(USED_RESERVE)
    USED_RESERVE.write_bytes(b"")


def renew_reserve() -> None:
    """The member may write from its next start on."""
    USED_RESERVE.unlink(missing_ok=True)
    make_reserve()


def say_own_transactions(history: str) -> None:
    """Print after which position this member has transactions that a primary lacks, or ``none``.

    ``history``: JSON with the timeline of that primary, and where each earlier one ends.
    """
    timeline, forks = json.loads(history)
    position = wal_files.find_own_transactions(timeline, [Position(*each) for each in forks])
    sys.stdout.write(f"{position.timeline}.{position.lsn:X}\n" if position else "none\n")


def _is_stopped() -> bool:
    status = subprocess.run(["pg_ctl", "status", "-D", FILES], capture_output=True, check=False)
    return STOP.exists() and status.returncode != 0


def main(command: str, *arguments: str) -> int:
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
