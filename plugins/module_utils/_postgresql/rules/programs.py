# Private to this collection.
"""Provide the source files of the package ``_guard`` for the Pods, and the commands that run them there.

The functions are pure.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterable
from functools import cache
from pathlib import Path, PurePosixPath
from types import ModuleType

from ..._guard import (
    access,
    commands,
    daemon,
    files,
    launcher,
    locks,
    metrics,
    passwords,
    places,
    report,
    server,
    session,
    tls,
    trial,
    volume,
    wal_files,
)
from ..._guard.backup import archive, backup_commands, recovery, schedule, stop_point, store, wal
from ..._guard.election import candidacy, election, end_stream, health, keys, member, peers, pre_stop, turns
from ..._guard.patroni import patches, patroni_api, start_patroni, start_patronictl, wrappers
from ..._guard.pooler import cancel_relays, pooler

# These are imported and not read from the folder, because Ansible only ships the files that a module imports.
_OF_MEMBERS = (
    *(access, commands, daemon, files, launcher, locks, metrics, passwords, places, server, session, tls),
    *(report, volume, wal_files),
    *(archive, backup_commands, recovery, schedule, stop_point, store, wal),
    *(candidacy, election, end_stream, health, keys, member, peers, pre_stop, turns),
    *(patches, patroni_api, start_patroni, start_patronictl, wrappers),
)
_OF_POOLERS = (cancel_relays, election, files, passwords, places, pooler, tls)
# Program of PostgreSQL → the path of its wrapper, for Patroni's setting bin_name.
WRAPPERS = {name: str(places.PROGRAMS / f"guarded-{name}") for name in wrappers.WRAPPERS}


def make_command(module: ModuleType, *arguments: str) -> list[str]:
    """Return the command that runs a module of the package ``_guard`` with these arguments.

    ``module`` is the imported module, and the result is ``python3 -m``, its name and the arguments, as a list of words.
    The command only works in a container that has the file of that module.
    """
    return ["python3", "-m", f"{places.PROGRAMS.name}.{_get_name(module)}", *arguments]


def make_checks() -> list[list[str]]:
    """Return two commands for an image: the first runs the trial, and the second checks our patches of Patroni.

    Each command contains its source code, so the container needs none of our files.
    """
    return [["python3", "-c", inspect.getsource(module)] for module in (trial, patches)]


@cache
def read_programs() -> dict[str, str]:
    """Return the programs that the container of a member needs, as the content of each file by its relative path.

    These are the Python modules, and short shell scripts that start ``patronictl`` and the wrappers.
    """
    programs = _read_sources(_OF_MEMBERS)
    programs["patronictl"] = _make_script(start_patronictl)
    for name, path in WRAPPERS.items():
        programs[Path(path).name] = _make_script(wrappers, name)
    return programs


@cache
def read_pooler() -> dict[str, str]:
    """Return the programs that the container of a pooler needs, as the content of each file by its relative path."""
    return _read_sources(_OF_POOLERS)


def _make_script(module: ModuleType, *arguments: str) -> str:
    """Return a shell script that runs a module with these arguments, followed by its own."""
    return f'#!/bin/sh\nexec {" ".join(make_command(module, *arguments))} "$@"\n'


def _read_sources(modules: Iterable[ModuleType]) -> dict[str, str]:
    """Return the source code of these modules by relative path, with an empty ``__init__.py`` in each folder."""
    sources = {}
    for module in modules:
        path = PurePosixPath(*_get_name(module).split("."))
        sources[str(path.with_name("__init__.py"))] = ""
        sources[f"{path}.py"] = inspect.getsource(module)
    return sources


def _get_name(module: ModuleType) -> str:
    """Return the name of a module within the package ``_guard``, such as ``backup.wal``."""
    return module.__name__.rpartition("._guard.")[2]
