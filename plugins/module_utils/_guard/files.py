# Private to this collection.
"""Manage the files with this member's vote and its passwords for the primary, and its data directory."""

from __future__ import annotations

import fcntl
import json
import os
import resource
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from .election.election import Vote
from .passwords import get_password
from .places import COPY_PASSWORD, DATA, FILES, REWINDER, STREAM_PASSWORD, TEMPORARY, VOTE, get_host, get_name


def write_file(path: Path, text: str) -> None:
    """Replace a file with this text, whole or not at all, also if the power fails. Only its owner may read it."""
    partial = path.with_name(f".{path.name}.partial")
    with open(partial, "w", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    partial.replace(path)
    sync(path.parent)


def sync(path: Path) -> None:
    """Write a file or a folder to its disk."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


@contextmanager
def lock_starts() -> Iterator[None]:
    """Keep a server or a rewind from starting in this block, so that what the caller has seen stays true.

    This first waits, without a time limit, for a file lock that the wrappers of Patroni also take.
    """
    with (TEMPORARY / "start-lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def allow_many_files() -> None:
    """Raise this process's limit of open files to 65,536, or to the hard limit if that is lower.

    A container can begin with 1024, and each connection needs one.
    """
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(most, 2**16), most))


def link_data() -> None:
    """Create the symbolic link through which Patroni finds the data, and so declare that the data is whole.

    Raises FileExistsError if the symbolic link exists already.
    """
    DATA.symlink_to(FILES.name)
    sync(DATA.parent)


def unlink_data() -> None:
    """Remove the symbolic link to the data, so that the member counts as empty, also if the power fails."""
    DATA.parent.mkdir(exist_ok=True)
    DATA.unlink(missing_ok=True)
    sync(DATA.parent)


def delete_tablespace(folder: Path) -> None:
    """Delete PostgreSQL's data in the folder of a tablespace, because pg_basebackup needs that folder empty."""
    for content in folder.glob("PG_[0-9]*_[0-9]*"):
        shutil.rmtree(content)


def delete_data() -> None:
    """Delete the data of this member with its tablespaces, after the symbolic link to it. The vote stays."""
    unlink_data()
    for link in FILES.glob("pg_tblspc/*"):
        delete_tablespace(link)
    if FILES.exists():
        shutil.rmtree(FILES)


def get_owner() -> str:
    """Return ``SCOPE/MEMBER``, which says in the file of a vote whose vote it is.

    A volume that was copied from another member or from another database has another owner.
    """
    return f"{os.environ['PATRONI_SCOPE']}/{get_name()}"


def read_vote() -> Vote | None:
    """Return the vote on this member's volume, or None if it is missing, damaged or that of another owner."""
    try:
        content = json.loads(VOTE.read_text())
        return Vote(**content["vote"]) if content["owner"] == get_owner() else None
    except (FileNotFoundError, ValueError, LookupError, TypeError):
        return None


def write_vote(vote: Vote) -> None:
    """Save this vote on the member's volume, so that it survives a loss of power."""
    write_file(VOTE, json.dumps({"owner": get_owner(), "vote": vote._asdict()}))


def take_passwords() -> None:
    """Delete this member's password files, so that it can no longer stream, copy or rewind from a primary.

    This does not end the connections that exist.
    """
    STREAM_PASSWORD.unlink(missing_ok=True)
    COPY_PASSWORD.unlink(missing_ok=True)


def allow_copies(primary: str) -> None:
    """Write the file of passwords with which pg_basebackup and pg_rewind can connect to this primary.

    If the standby may already stream, its password file for that is updated too, because the replicator may have a new
    password.
    """
    text = _make_line(primary, "replicator") + _make_line(primary, REWINDER)
    if not COPY_PASSWORD.exists() or COPY_PASSWORD.read_text() != text:
        write_file(COPY_PASSWORD, text)
    line = _make_line(primary, "replicator")
    # This writes in place, so that it cannot create the file again when end_stream.py has just deleted it.
    with suppress(FileNotFoundError), STREAM_PASSWORD.open("r+") as file:
        if file.read() != line:
            file.seek(0)
            file.write(line)
            file.truncate()


def allow_streaming(primary: str) -> None:
    """Write the password file with which the WAL receiver can connect to this primary."""
    write_file(STREAM_PASSWORD, _make_line(primary, "replicator"))


def _make_line(primary: str, account: str) -> str:
    """Return the line of a libpq password file that lets this account connect to this primary only.

    The line is ``HOST:*:*:ACCOUNT:PASSWORD`` with a newline. ``primary`` is the name of a member.
    """
    password = get_password(account).replace("\\", "\\\\").replace(":", "\\:")
    return f"{get_host(primary)}:*:*:{account}:{password}\n"
