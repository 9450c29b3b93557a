# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Wrap the four programs of PostgreSQL that Patroni runs, so that Patroni cannot break the election's rules.

Patroni finds the wrappers by its setting ``bin_name``. A position is only worth a vote if the data is whole, and if its
WAL was written by the winner of that timeline. Data that is being copied or rewound has no symbolic link, so nobody
starts it. To delete data, Patroni only removes the symbolic link.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from ..files import delete_data, delete_tablespace, link_data, lock_starts, unlink_data
from ..places import COPY_ERROR, COPY_PASSWORD, DATA, FILES, SERVICE, STOP, USED_RESERVE

# These end a copy or a rewind whose source is lost. They are longer than Patroni's, because neither can be resumed.
_TIMEOUTS = " connect_timeout=10 keepalives_idle=10 keepalives_interval=5 keepalives_count=4 tcp_user_timeout=30000"
_USED_FOLDER = re.compile(r'^pg_basebackup: error: directory "(.+)" exists but is not empty$', re.MULTILINE)
_READ_ONLY = ["--default_transaction_read_only=on", "--autovacuum=off"]  # autovacuum's WAL would use up the reserve


def _become(program: str, arguments: Sequence[str]) -> NoReturn:
    """Replace this process by the program, which keeps the process ID that Patroni knows."""
    os.execvp(program, [program, *arguments])  # noqa: S606 - Patroni must get its process


def _run(command: Sequence[str]) -> subprocess.CompletedProcess[str]:
    """Run a program and return its result with its error output, which also goes to the log of the container."""
    done = subprocess.run(command, stderr=subprocess.PIPE, text=True, errors="replace", check=False)
    sys.stderr.write(done.stderr)
    return done


def run_postgres(arguments: Sequence[str]) -> int:
    """Replace this process by ``postgres``, or return 1 if that must not run.

    Single-user mode is refused, and so is the start of a server while a playbook holds the member stopped. Before a
    standby starts, its WAL is repaired. While the reserve of the volume is in use, the server starts read-only.
    """
    if "--single" in arguments:
        # On newly copied data, it would add WAL to the primary's timeline, and that would look like the latest commits.
        sys.stderr.write("not run: PostgreSQL recovers as a standby instead, which writes no WAL\n")
        return 1
    is_server = arguments[:1] == ["-D"] and "-C" not in arguments
    if is_server and STOP.exists():
        sys.stderr.write("not run: a playbook has stopped this member\n")
        return 1
    with suppress(OSError):
        FILES.chmod(0o700)  # Kubernetes may have opened it to the group of the volume
    if is_server:
        _prepare_start()
    read_only = _READ_ONLY if is_server and USED_RESERVE.exists() else []
    for name in SERVICE:  # the subscriptions and foreign servers of users must not inherit it
        os.environ.pop(name, None)
    _become("postgres", [*arguments, *read_only])


def _prepare_start() -> None:
    """Repair ``pg_wal`` before a standby starts, and do nothing if the data is not that of a standby.

    The repair fills holes at the start of a timeline, and deletes the files of timelines that the standby has not
    reached. A failure is only logged, because PostgreSQL says best what is wrong with its files.
    """
    from .. import wal_files

    with lock_starts():
        try:
            if (FILES / "standby.signal").exists():
                wal_files.prepare_start()
        except (OSError, wal_files.WalError) as problem:
            sys.stderr.write(f"cannot check the WAL before the start: {problem}\n")


def run_control(arguments: Sequence[str]) -> int:
    """Replace this process by pg_ctl, or return 1 if the arguments ask for a promotion.

    Only the guard promotes, so no mistake of Patroni can make a primary.
    """
    if "promote" in arguments:
        sys.stderr.write("not run: only the guard promotes PostgreSQL\n")
        return 1
    _become("pg_ctl", arguments)


def run_rewind(arguments: Sequence[str]) -> int:
    """Run pg_rewind while the data has no symbolic link, and return its exit code.

    Returns 1 at once if there is no whole data, or if the guard allows no rewind. The symbolic link is only created
    again if pg_rewind has succeeded, or has failed before it changed a file. Otherwise the member counts as empty.
    Without ``-D`` in the arguments, Patroni only asks whether the program exists, and pg_rewind replaces this process.
    """
    if "-D" not in arguments:  # Patroni only asks whether it exists
        _become("pg_rewind", arguments)
    with lock_starts():  # so that the guard either sees this rewind, or has prevented it
        if not (DATA.exists() and COPY_PASSWORD.exists()):
            return 1
        unlink_data()
    *options, source = (str(FILES) if each == str(DATA) else each for each in arguments)
    done = _run(["pg_rewind", "--progress", *options, source + _TIMEOUTS])
    # It says this before it changes the first file. After that, the data has pages of two timelines.
    if done.returncode == 0 or (done.returncode > 0 and "need to copy" not in done.stderr):
        link_data()
    return done.returncode


def run_copy(arguments: Sequence[str]) -> int:
    """Replace this member's data by a copy of the primary with pg_basebackup, and return the exit code.

    Returns 1 and deletes nothing unless the guard allows copying. The data only gets its symbolic link when it is
    complete, because Patroni would wait for a person if it found half of the data. After a failure, the reason is noted
    for ``status``.
    """
    if not COPY_PASSWORD.exists():
        sys.stderr.write("not run: the guard knows no elected primary\n")
        return 1
    delete_data()
    others = [each for each in arguments if not each.startswith("--pgdata=")]
    others = [each + _TIMEOUTS if each.startswith("--dbname=") else each for each in others]
    done = _run(["pg_basebackup", f"--pgdata={FILES}", "--no-password", *others])
    if done.returncode == 0:
        link_data()
        COPY_ERROR.unlink(missing_ok=True)
    else:
        COPY_ERROR.write_text(done.stderr.rpartition("error: ")[2].partition("\n")[0])
    # An interrupted copy fills the folders of tablespaces before it has the symbolic links to them.
    for folder in _USED_FOLDER.findall(done.stderr):
        delete_tablespace(Path(folder))
    return done.returncode


WRAPPERS: dict[str, Callable[[Sequence[str]], int]] = {
    "postgres": run_postgres,
    "pg_ctl": run_control,
    "pg_rewind": run_rewind,
    "pg_basebackup": run_copy,
}

if __name__ == "__main__":
    raise SystemExit(WRAPPERS[sys.argv[1]](sys.argv[2:]))
