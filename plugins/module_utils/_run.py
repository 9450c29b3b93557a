# Private to this collection.
"""Identify a run of a playbook by its process, and name the person who has started it."""

from __future__ import annotations

import datetime
import getpass
import os
import socket
import sys
import uuid
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

_PROGRAMS = ("ansible-playbook", "ansible", "ansible-console")


@dataclass(frozen=True)
class RunId:
    """Identify the process of a run by its host, boot ID, process ID, start time and PID namespace.

    The PID namespace is needed because containers can have the same host name. As text, the ID is
    ``host/boot/pid/start/namespace``.
    """

    host: str
    boot: str
    pid: int
    start: str
    namespace: str = ""

    def __str__(self) -> str:
        return f"{self.host}/{self.boot}/{self.pid}/{self.start}/{self.namespace}"

    @classmethod
    def parse(cls, text: str) -> RunId | None:
        """Return the ID that a text ``host/boot/pid/start/namespace`` stands for, or None if it has another form."""
        parts = text.split("/")
        if len(parts) != 5 or not parts[2].isdigit():
            return None
        return cls(parts[0], parts[1], int(parts[2]), parts[3], parts[4])


def get_run_id() -> RunId:
    """Return the ID of this run, which is that of the ``ansible-playbook`` or ``ansible`` process above this one.

    On a remote host there is no such process, so each call makes a new random ID. Without ``/proc``, the ID is one that
    all forks of a process share. In both cases its process ID is 0.
    """
    if not Path("/proc/self").exists():
        return RunId(socket.gethostname(), _read_boot_id(), 0, _get_memory_mark())
    pid = os.getpid()
    while pid > 0 and not any(Path(word).name in _PROGRAMS for word in read_command_line(pid)[:3]):
        pid = _get_parent_pid(pid)
    # Workers are forks with their parent's command line, so the topmost process is the run.
    while pid > 1 and read_command_line(_get_parent_pid(pid)) == read_command_line(pid):
        pid = _get_parent_pid(pid)
    if pid > 0:
        return RunId(socket.gethostname(), _read_boot_id(), pid, _get_start_time(pid), _read_pid_namespace())
    return RunId(socket.gethostname(), _read_boot_id(), 0, uuid.uuid4().hex[:8], _read_pid_namespace())


def make_risk(run: str) -> str:
    """Return ``lease.held=RUN``, the id of the risk with which a person confirms that the run with this ID has ended.

    Accepting it allows to take the Lease from that run, and from no other.
    """
    return f"lease.held={run}"


def is_run_alive(run: RunId) -> bool | None:
    """Check whether the process of a run still exists, or return None if this process cannot tell.

    Only a run on the same host, since the same boot and in the same PID namespace can be checked. For any other run,
    and for one with the process ID 0, the result is None. A zombie, or a later process with the same ID, gives False.
    """
    own = (socket.gethostname(), _read_boot_id(), _read_pid_namespace())
    if run.pid == 0 or run.namespace == "" or (run.host, run.boot, run.namespace) != own:
        return None
    return bool(run.start) and _get_start_time(run.pid) == run.start


def _get_memory_mark() -> str:
    """Return a text that all forks of a process have in common, to identify a run on systems without ``/proc``.

    It comes from the address of an object that existed before the fork, and the random seed of Python's hashes.
    """
    return f"{hash(str(id(sys.modules))) & 0xFFFFFFFF:08x}"


def read_command_line(pid: int) -> list[str]:
    """Return the words of the command line of a process on this host, or an empty list if it cannot be read."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes().decode(errors="replace").split("\0")
    except OSError:
        return []


def _read_process_stat(pid: int) -> list[str]:
    """Return the fields of ``/proc/PID/stat`` after the process name, or an empty list if the process is gone.

    The name is left out because it may contain spaces.
    """
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return []


def _get_parent_pid(pid: int) -> int:
    """Return the ID of the parent of a process, or 0 if the process is gone."""
    fields = _read_process_stat(pid)
    return int(fields[1]) if fields else 0


def _get_start_time(pid: int) -> str:
    """Return when a process started, in clock ticks since the boot, or "" if it is gone or a zombie."""
    fields = _read_process_stat(pid)
    return fields[19] if fields and fields[0] != "Z" else ""


def _read_boot_id() -> str:
    """Return the first eight characters of the kernel's boot ID, or ``unknown``."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()[:8]
    except OSError:
        return "unknown"


def _read_pid_namespace() -> str:
    """Return the inode number of this process's PID namespace, or "" if it is unknown."""
    try:
        return str(Path("/proc/self/ns/pid").stat().st_ino)
    except OSError:
        return ""


def get_user() -> str:
    """Return the name of the user who runs this process, or a text such as ``user 1000`` if it has none."""
    try:
        return getpass.getuser()
    except OSError, KeyError:
        return f"user {os.getuid()}"


def get_author() -> str:
    """Return who runs this process and where, such as ``ann on laptop`` or ``ann (as root) on laptop``.

    After sudo or su, the person is the one who has logged in.
    """
    user = get_user()
    person = os.environ.get("SUDO_USER")
    with suppress(OSError):
        person = person or os.getlogin()
    return f"{user if person in (None, user) else f'{person} (as {user})'} on {socket.gethostname()}"


def get_timestamp() -> str:
    """Return the present time in UTC, such as ``2026-01-31T12:00:00Z``."""
    return datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
