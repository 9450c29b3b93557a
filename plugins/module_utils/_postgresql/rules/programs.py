# Private to this collection.
"""Provide the source files of the folder ``pod`` for the Pods, and the commands that run them there.

The functions are pure.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from types import ModuleType

from ..pod import (
    access,
    archive,
    backup_commands,
    backups,
    cancel_relays,
    candidacy,
    commands,
    election,
    files,
    guard,
    health,
    keys,
    launcher,
    locks,
    member,
    metrics,
    passwords,
    patches,
    patroni_api,
    peers,
    places,
    pooler,
    pre_stop,
    recovery,
    server,
    session,
    start_patroni,
    start_patronictl,
    stop_point,
    store,
    tls,
    trial,
    turns,
    volume,
    wal,
    wal_files,
    wrappers,
)

# These are imported and not read from the folder, because Ansible only ships the files that a module imports.
_MODULES = (
    *(candidacy, election, files, guard, keys, member, passwords, patroni_api, peers, places, server, tls),
    *(access, health, locks, pre_stop, session, turns, wal_files),
    *(commands, launcher, metrics, patches, start_patroni, start_patronictl, volume, wrappers),
    *(archive, backup_commands, backups, recovery, stop_point, store, wal),
)
# Program of PostgreSQL → the path of its wrapper, for Patroni's setting bin_name.
WRAPPERS = {name: str(places.PROGRAMS / f"guarded-{name}") for name in wrappers.WRAPPERS}
_COMMANDS = {
    "patronictl": "start_patronictl",
    **{Path(path).name: f"wrappers {name}" for name, path in WRAPPERS.items()},
}


def make_command(module: ModuleType, *arguments: str) -> list[str]:
    """Return the command that runs a module of the folder ``pod`` with these arguments.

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
    """Return the programs that the container of a member needs, as the content of each file by its name.

    These are the Python modules, and short shell scripts that start ``patronictl`` and the wrappers.
    """
    scripts = {
        name: f'#!/bin/sh\nexec python3 -m {places.PROGRAMS.name}.{words} "$@"\n' for name, words in _COMMANDS.items()
    }
    return {**_read_sources(_MODULES), **scripts}


@cache
def read_pooler() -> dict[str, str]:
    """Return the programs that the container of a pooler needs, as the content of each file by its name."""
    return _read_sources([cancel_relays, election, files, passwords, places, pooler, tls])


def _read_sources(modules: Iterable[ModuleType]) -> dict[str, str]:
    """Return the source code of these modules by file name, with an empty ``__init__.py``."""
    return {"__init__.py": "", **{f"{_get_name(module)}.py": inspect.getsource(module) for module in modules}}


def _get_name(module: ModuleType) -> str:
    """Return the name of a module without its package."""
    return module.__name__.rpartition(".")[2]
