"""A wall clock of its own for the PostgreSQL of a member. Only for that, because libfaketime breaks Python's sleep."""

from __future__ import annotations

import shutil
from pathlib import Path

from helpers.containers import Pod
from lab import system


def install_clock(member: Pod) -> None:
    """Give the server a clock that is still right. It is used from the next start on."""
    system.install_packages(system.FALSE_CLOCK)
    programs = member.volumes["programs"]
    shutil.copy(next(Path("/usr/lib").glob("*/faketime/libfaketime.so.1")), programs)
    shutil.copy(Path(__file__).with_name("false_clock.sh"), programs / "postgres")
    (programs / "postgres").chmod(0o755)
    set_clock(member, 0)


def set_clock(member: Pod, offset: int) -> None:
    """Let that clock be so many seconds ahead. The server notices within a second."""
    (member.volumes["programs"] / "offset").write_text(f"{offset:+d}\n")
