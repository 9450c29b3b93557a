# Private to this collection.
"""Checks an image, and starts an empty PostgreSQL with the parameters that the members are to get.

It is passed to a Pod as text, so it imports nothing of the collection. It reads a line of JSON with ``programs`` (their
folder) and ``parameters``, and prints one: ``lacks``, ``patroni`` (its version), ``errors``, and ``values``, which are
the parameters as pg_settings shows them.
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
from collections.abc import Mapping
from pathlib import Path
from typing import Any

_USER_ID = 101
_VALUES = "SELECT json_object_agg(lower(name), reset_val) FROM pg_settings"


def list_lacking(programs: Path) -> list[str]:
    names = ["bash", "curl", "timeout", "psql", "/usr/sbin/pgbouncer"]
    names += [str(programs / name) for name in ("postgres", "initdb", "pg_waldump", "pg_rewind")]
    lacking = [name for name in names if not shutil.which(name)]
    lacking += [name for name in ("psycopg2", "patroni") if not importlib.util.find_spec(name)]
    has_user = ("postgres", _USER_ID) in [(each.pw_name, each.pw_uid) for each in pwd.getpwall()]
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


def try_parameters(programs: Path, folder: Path, parameters: Mapping[str, str]) -> dict[str, Any]:
    data, log = folder / "data", folder / "log"
    created = _run(programs / "initdb", "--no-sync", "--encoding=UTF8", "--locale=C.UTF-8", "--auth=trust", data)
    if created.returncode:
        return {"errors": _select_errors(created.stderr)}
    with (data / "postgresql.conf").open("a") as file:
        file.writelines(f"{name} = {_quote(value)}\n" for name, value in parameters.items())
    options = f"-c listen_addresses= -c unix_socket_directories={folder}"
    try:
        if _run(programs / "pg_ctl", "start", "--pgdata", data, "--log", log, "--options", options).returncode:
            return {"errors": _select_errors(_read_logs(folder))}
        answer = _run(programs / "psql", f"--host={folder}", "-XAtc", _VALUES, "postgres")
    finally:
        _run(programs / "pg_ctl", "stop", "--pgdata", data, "--mode=immediate")
    if answer.returncode:
        return {"errors": _select_errors(answer.stderr)}
    # A library only warns of a parameter that it cannot use, and takes its default.
    if warnings := re.findall(r"\bWARNING:  (.*\bparameter\b.*)", _read_logs(folder) + answer.stderr):
        return {"errors": [*dict.fromkeys(warnings)]}
    values = json.loads(answer.stdout)
    return {"values": {name: values[name] for name in parameters if name in values}}


def check(programs: Path, parameters: Mapping[str, str]) -> dict[str, Any]:
    if lacking := list_lacking(programs):
        return {"lacks": lacking}
    from patroni.version import __version__

    with tempfile.TemporaryDirectory() as folder:
        result = try_parameters(programs, Path(folder), parameters)
    return {**result, "errors": result.get("errors") or list_ignored(parameters), "patroni": __version__}


if __name__ == "__main__":
    request = json.loads(sys.stdin.readline())
    sys.stdout.write(json.dumps(check(Path(request["programs"]), request["parameters"])) + "\n")
