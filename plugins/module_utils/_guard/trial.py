# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Check an image, and start an empty PostgreSQL in the way in which a member starts.

This program is passed to a Pod as text, so it imports nothing of the collection. It reads one line of JSON with the
fields of ``Request``, and prints one line of JSON: ``lacks``, ``patroni`` (its version), ``errors``, and ``values``,
which are the parameters as pg_settings shows them.
"""

from __future__ import annotations

import importlib.util
import json
import pwd
import re
import secrets
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

_USER_ID = 101
_OLDEST_PGBOUNCER = [1, 21]  # the first that knows prepared statements
_EXTENSIONS = "SELECT name FROM pg_available_extensions"
_VALUES = "SELECT json_object_agg(lower(name), reset_val) FROM pg_settings"
_PROGRAMS = (
    *("postgres", "initdb", "pg_controldata", "pg_waldump", "pg_rewind"),
    *("pg_basebackup", "pg_verifybackup", "pg_amcheck"),
)
_ADDRESS = "127.0.0.1"


class Request(NamedTuple):
    """Describe the settings with which the trial starts PostgreSQL, and what the image must have."""

    programs: str  # the folder with the programs of PostgreSQL
    parameters: Mapping[str, str]  # the parameters that follow from the inventory
    fixed: Mapping[str, str]  # the parameters that all members have, such as those for TLS
    access: Sequence[str]  # the lines of pg_hba.conf
    files: Mapping[str, str]  # path and content of a certificate, its key and its CA, for a Pod that has none
    extensions: Sequence[str]
    locales: Sequence[str]


class StartError(Exception):
    """Signal that the PostgreSQL of the trial has not started. Its log says why."""


def is_old_pgbouncer(version: str) -> bool:
    """Check whether a text such as ``PgBouncer 1.18.0`` names a version before 1.21, the oldest that is usable."""
    return [*map(int, re.findall(r"\d+", version)[:2])] < _OLDEST_PGBOUNCER


def list_lacking(programs: Path) -> list[str]:
    """Return the programs, Python packages and user that a member needs and this image lacks, for a message.

    The list is empty if the image has all. A PgBouncer that is too old is listed too, but only if no program or package
    is missing. ``programs`` is the folder with the programs of PostgreSQL.
    """
    names = ["bash", "curl", "tar", "timeout", "psql", "/usr/sbin/pgbouncer"]
    names += [str(programs / name) for name in _PROGRAMS]
    lacking = [name for name in names if not shutil.which(name)]
    lacking += [name for name in ("psycopg2", "patroni") if not importlib.util.find_spec(name)]
    has_user = ("postgres", _USER_ID) in [(each.pw_name, each.pw_uid) for each in pwd.getpwall()]
    version = _run("/usr/sbin/pgbouncer", "--version").stdout.partition("\n")[0] if not lacking else ""
    if version and is_old_pgbouncer(version):
        lacking.append(f"PgBouncer 1.21 or newer, and has {version}")
    return lacking + ([] if has_user else [f"a user postgres with the ID {_USER_ID}"])


def list_ignored(parameters: Mapping[str, str]) -> list[str]:
    """Return a message for each of these parameters whose value Patroni would ignore.

    Patroni has limits of its own, and takes its default for a value beyond them.
    """
    from patroni.postgresql.config import ConfigHandler

    limits = {name: option[1] for name, option in ConfigHandler.CMDLINE_OPTIONS.items() if name in parameters}
    return [
        f"Patroni does not allow {name} = {parameters[name]}" for name in limits if not limits[name](parameters[name])
    ]


def _run(*command: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run a program with a minimal environment and these variables, and return its exit code and output."""
    variables |= {"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8"}
    return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)


def _quote(value: str) -> str:
    """Put a value in single quotes, with its quotes and backslashes escaped as postgresql.conf needs them."""
    return "'" + re.sub(r"(['\\])", r"\1\1", value) + "'"


def _select_errors(output: str) -> list[str]:
    """Return PostgreSQL's messages in this output, without their times and without those of a normal start.

    If there is no such message, the last three lines are returned. The list is never empty.
    """
    lines = re.findall(r"\b(?:LOG|WARNING|ERROR|FATAL|DETAIL|HINT):  (.*)", output)
    usual = (
        "starting PostgreSQL",
        "listening on",
        "database system",
        "redirecting",
        "Future log",
        "configuration file",
    )
    return (
        [line for line in lines if not line.startswith(usual)] or output.strip().splitlines()[-3:] or ["it has ended"]
    )


def _find_free_port() -> int:
    """Return a TCP port on which nothing listens at the loopback address now."""
    with socket.create_server((_ADDRESS, 0)) as listener:
        return int(listener.getsockname()[1])


class _Server:
    """Run an empty PostgreSQL in a temporary folder. It can run beside the PostgreSQL of a member."""

    def __init__(self, programs: Path, folder: Path) -> None:
        self._programs = programs
        self._folder = folder
        self._data = folder / "data"
        self._port = _find_free_port()
        self._password = secrets.token_hex(16)

    def create(self, access: Sequence[str]) -> list[str]:
        """Run initdb, write the lines ``access`` to pg_hba.conf, and return the errors of initdb, if any."""
        file = self._folder / "password"
        file.write_text(self._password)
        options = ["--no-sync", "--encoding=UTF8", "--locale=C.UTF-8", "--data-checksums", f"--pwfile={file}"]
        created = _run(self._programs / "initdb", *options, self._data)
        if created.returncode:
            return _select_errors(created.stderr)
        (self._data / "pg_hba.conf").write_text("".join(f"{line}\n" for line in access))
        return []

    def configure(self, parameters: Mapping[str, str]) -> None:
        """Append these parameters to postgresql.conf, for the next start of the server."""
        with (self._data / "postgresql.conf").open("a") as file:
            file.writelines(f"{name} = {_quote(value)}\n" for name, value in parameters.items())

    @contextmanager
    def running(self) -> Iterator[None]:
        """Start the server, wait until it accepts connections, and stop it in immediate mode after the block.

        Raises StartError if the server does not start.
        """
        control = [str(self._programs / "pg_ctl"), f"--pgdata={self._data}"]
        log = self._folder / "log"
        options = f"-c listen_addresses={_ADDRESS} -c port={self._port} -c unix_socket_directories={self._folder}"
        log.write_text("")
        try:
            if _run(*control, "start", f"--log={log}", "-o", options).returncode:
                raise StartError
            yield
        finally:
            _run(*control, "stop", "--mode=immediate")

    def query(self, statement: str) -> subprocess.CompletedProcess[str]:
        """Run a statement with psql, connected as a client is: over TCP, with TLS and a password.

        Returns the ended process, whose exit code the caller must check.
        """
        address = f"host={_ADDRESS} port={self._port} dbname=postgres sslmode=require"
        return _run(self._programs / "psql", "-XAtc", statement, address, PGPASSWORD=self._password)

    def read_logs(self) -> str:
        """Return the output of the server's last start, followed by the files in its folder ``log``."""
        files = [self._folder / "log", *self._data.glob("log/*")]
        return "".join(each.read_text(errors="replace") for each in files)


def _list_missing(server: _Server, request: Request) -> list[str]:
    """Return the requested extensions and locales that the image lacks, as phrases such as ``the locale NAME``.

    The server is started for that and stopped again, unless none are requested. Raises StartError.
    """
    if not (request.extensions or request.locales):
        return []
    with server.running():
        available = server.query(_EXTENSIONS).stdout.splitlines()
        locales = [name for name in request.locales if server.query(f"SET lc_time = E{_quote(name)}").returncode]
    extensions = [name for name in request.extensions if name not in available]
    return [*(f"the extension {name}" for name in extensions), *(f"the locale {name}" for name in locales)]


def _try_server(server: _Server, request: Request) -> dict[str, Any]:
    """Create and start the server as requested, and return a dictionary with one key for the outcome.

    ``lacks`` lists the missing extensions and locales. ``errors`` lists the messages of PostgreSQL, which include
    warnings about parameters. After a success, ``values`` maps each requested parameter that pg_settings has to its
    value there. The server is stopped again. Raises StartError.
    """
    if errors := server.create(request.access):
        return {"errors": errors}
    server.configure(request.fixed)
    # The extensions come first, because the server would not start without the library of one.
    if missing := _list_missing(server, request):
        return {"lacks": missing}
    server.configure(request.parameters)
    with server.running():
        answer = server.query(_VALUES)
    if answer.returncode:
        return {"errors": _select_errors(answer.stderr)}
    # A library only warns of a parameter that it cannot use, and takes its default.
    if warnings := re.findall(r"\bWARNING:  (.*\bparameter\b.*)", server.read_logs() + answer.stderr):
        return {"errors": [*dict.fromkeys(warnings)]}
    values = json.loads(answer.stdout)
    return {"values": {name: values[name] for name in request.parameters if name in values}}


def _write_missing_files(files: Mapping[str, str]) -> None:
    """Create each file that does not exist yet, readable only by its owner. ``files`` maps paths to contents."""
    for name, content in files.items():
        path = Path(name)
        if not path.exists():
            path.touch(0o600)
            path.write_text(content)


def check(request: Request) -> dict[str, Any]:
    """Check this image, start an empty PostgreSQL with the requested settings, and return what was found.

    ``lacks`` lists what the image lacks, and is the only key if something that each member needs is missing. Otherwise
    the result has ``errors``, which is empty if all is well, and ``patroni``, the version of Patroni. If the server has
    accepted the parameters, ``values`` has them as pg_settings shows them.
    """
    if lacking := list_lacking(Path(request.programs)):
        return {"lacks": lacking}
    from patroni.version import __version__

    _write_missing_files(request.files)
    with tempfile.TemporaryDirectory() as folder:
        server = _Server(Path(request.programs), Path(folder))
        try:
            result = _try_server(server, request)
        except StartError:
            result = {"errors": _select_errors(server.read_logs())}
    return {**result, "errors": result.get("errors") or list_ignored(request.parameters), "patroni": __version__}


if __name__ == "__main__":
    sys.stdout.write(json.dumps(check(Request(**json.loads(sys.stdin.readline())))) + "\n")
