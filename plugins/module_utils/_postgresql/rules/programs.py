# Private to this collection.
"""The files of the folder pod, as the Pods get them. Pure functions."""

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

# Ansible only takes files along that a module imports.
_MODULES = (
    *(candidacy, election, files, guard, keys, member, passwords, patroni_api, peers, places, server, tls),
    *(access, health, locks, pre_stop, session, turns, wal_files),
    *(commands, launcher, metrics, patches, start_patroni, start_patronictl, volume, wrappers),
    *(archive, backup_commands, backups, recovery, stop_point, store, wal),
)
# For Patroni's setting bin_name.
WRAPPERS = {name: str(places.PROGRAMS / f"guarded-{name}") for name in wrappers.WRAPPERS}
_COMMANDS = {
    "patronictl": "start_patronictl",
    **{Path(path).name: f"wrappers {name}" for name, path in WRAPPERS.items()},
}


def make_command(module: ModuleType, *arguments: str) -> list[str]:
    """For a container that has this file."""
    return ["python3", "-m", f"{places.PROGRAMS.name}.{_get_name(module)}", *arguments]


def make_checks() -> list[list[str]]:
    """The commands for the trial and for the patches. They need no file in their container."""
    return [["python3", "-c", inspect.getsource(module)] for module in (trial, patches)]


@cache
def read_programs() -> dict[str, str]:
    """File name → content, for a member."""
    scripts = {
        name: f'#!/bin/sh\nexec python3 -m {places.PROGRAMS.name}.{words} "$@"\n' for name, words in _COMMANDS.items()
    }
    return {**_read_sources(_MODULES), **scripts}


@cache
def read_pooler() -> dict[str, str]:
    """The same for PgBouncer."""
    return _read_sources([cancel_relays, election, files, passwords, places, pooler, tls])


def _read_sources(modules: Iterable[ModuleType]) -> dict[str, str]:
    return {"__init__.py": "", **{f"{_get_name(module)}.py": inspect.getsource(module) for module in modules}}


def _get_name(module: ModuleType) -> str:
    return module.__name__.rpartition(".")[2]
