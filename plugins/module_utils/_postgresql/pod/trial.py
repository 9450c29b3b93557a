# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Checks an image, and starts an empty PostgreSQL with the parameters that the members are to get.

It is passed to a Pod as text, so it imports nothing of the collection. It reads a line of JSON with ``programs`` (their
folder), ``parameters`` and ``extensions``, and prints one: ``lacks``, ``patroni`` (its version), ``errors``, and
``values``, which are the parameters as pg_settings shows them.
"""

from __future__ import annotations

import importlib.util
import json
import pwd
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

_USER_ID = 101
_OLDEST_PGBOUNCER = [1, 21]  # the first that knows prepared statements
_EXTENSIONS = "SELECT name FROM pg_available_extensions"
_VALUES = "SELECT json_object_agg(lower(name), reset_val) FROM pg_settings"


def is_old_pgbouncer(version: str) -> bool:
    return [*map(int, re.findall(r"\d+", version)[:2])] < _OLDEST_PGBOUNCER


def list_lacking(programs: Path) -> list[str]:
    names = ["bash", "curl", "timeout", "psql", "/usr/sbin/pgbouncer"]
    names += [str(programs / name) for name in ("postgres", "initdb", "pg_waldump", "pg_rewind")]
    lacking = [name for name in names if not shutil.which(name)]
    lacking += [name for name in ("psycopg2", "patroni") if not importlib.util.find_spec(name)]
    has_user = ("postgres", _USER_ID) in [(each.pw_name, each.pw_uid) for each in pwd.getpwall()]
    version = _run("/usr/sbin/pgbouncer", "--version").stdout.partition("\n")[0] if not lacking else ""
    if version and is_old_pgbouncer(version):
        lacking.append(f"PgBouncer 1.21 or newer, and has {version}")
    return lacking + ([] if has_user else [f"a user postgres with the ID {_USER_ID}"])


def list_ignored(parameters: Mapping[str, str]) -> list[str]:
    """Patroni has limits of its own, and takes its default for a value beyond them."""
    from patroni.postgresql.config import ConfigHandler

    limits = {name: option[1] for name, option in ConfigHandler.CMDLINE_OPTIONS.items() if name in parameters}
    return [
        f"Patroni does not allow {name} = {parameters[name]}" for name in limits if not limits[name](parameters[name])
    ]


def _run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    variables = {"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8"}
    return subprocess.run(command, env=variables, capture_output=True, text=True, check=False)


def _quote(value: str) -> str:
    return "'" + re.sub(r"(['\\])", r"\1\1", value) + "'"


def _select_errors(output: str) -> list[str]:
    """PostgreSQL's own words, without their time."""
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


def _read_logs(folder: Path) -> str:
    return "".join(each.read_text(errors="replace") for each in [folder / "log", *folder.glob("data/log/*")])


def _ask(programs: Path, folder: Path, query: str) -> subprocess.CompletedProcess[str] | None:
    """None if the server does not start."""
    data, options = folder / "data", f"-c listen_addresses= -c unix_socket_directories={folder}"
    try:
        if _run(programs / "pg_ctl", "start", "--pgdata", data, "--log", folder / "log", "-o", options).returncode:
            return None
        return _run(programs / "psql", f"--host={folder}", "-XAtc", query, "postgres")
    finally:
        _run(programs / "pg_ctl", "stop", "--pgdata", data, "--mode=immediate")


def try_server(
    programs: Path, folder: Path, parameters: Mapping[str, str], extensions: Sequence[str]
) -> dict[str, Any]:
    """The extensions come first, because it would not start without the library of one."""
    data = folder / "data"
    created = _run(programs / "initdb", "--no-sync", "--encoding=UTF8", "--locale=C.UTF-8", "--auth=trust", data)
    if created.returncode:
        return {"errors": _select_errors(created.stderr)}
    available = _ask(programs, folder, _EXTENSIONS) if extensions else None
    if available and (missing := [name for name in extensions if name not in available.stdout.splitlines()]):
        return {"lacks": [f"the extension {name}" for name in missing]}
    (folder / "log").write_text("")
    with (data / "postgresql.conf").open("a") as file:
        file.writelines(f"{name} = {_quote(value)}\n" for name, value in parameters.items())
    if (answer := _ask(programs, folder, _VALUES)) is None:
        return {"errors": _select_errors(_read_logs(folder))}
    if answer.returncode:
        return {"errors": _select_errors(answer.stderr)}
    # A library only warns of a parameter that it cannot use, and takes its default.
    if warnings := re.findall(r"\bWARNING:  (.*\bparameter\b.*)", _read_logs(folder) + answer.stderr):
        return {"errors": [*dict.fromkeys(warnings)]}
    values = json.loads(answer.stdout)
    return {"values": {name: values[name] for name in parameters if name in values}}


def check(programs: Path, parameters: Mapping[str, str], extensions: Sequence[str]) -> dict[str, Any]:
    if lacking := list_lacking(programs):
        return {"lacks": lacking}
    from patroni.version import __version__

    with tempfile.TemporaryDirectory() as folder:
        result = try_server(programs, Path(folder), parameters, extensions)
    return {**result, "errors": result.get("errors") or list_ignored(parameters), "patroni": __version__}


if __name__ == "__main__":
    request = json.loads(sys.stdin.readline())
    result = check(Path(request["programs"]), request["parameters"], request["extensions"])
    sys.stdout.write(json.dumps(result) + "\n")
