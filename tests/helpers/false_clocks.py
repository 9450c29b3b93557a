"""Give the PostgreSQL server of a member a wall clock of its own.

The other programs of the member keep the real clock, because libfaketime breaks Python's ``sleep``.
"""

import shutil
from pathlib import Path

from helpers.containers import Pod
from lab import system


def install_clock(member: Pod) -> None:
    """Give the PostgreSQL server of this member a clock of its own, which still shows the right time.

    The server uses this clock from its next start on.
    """
    system.install_packages(system.FALSE_CLOCK)
    programs = member.volumes["programs"]
    shutil.copy(next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1")), programs)
    shutil.copy(Path(__file__).with_name("false_clock.sh"), programs / "postgres")
    (programs / "postgres").chmod(0o755)
    set_clock(member, 0)


def set_clock(member: Pod, offset: int) -> None:
    """Put the clock of this member's PostgreSQL server ``offset`` seconds ahead of the real time.

    The server notices the change within a second.
    """
    (member.volumes["programs"] / "offset").write_text(f"{offset:+d}\n")
