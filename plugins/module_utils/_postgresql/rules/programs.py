# Private to this collection.
"""The files of the folder pod, as the members get them. Pure functions."""

from __future__ import annotations

import inspect
from functools import cache
from pathlib import Path

from ..pod import (
    candidacy,
    election,
    files,
    guard,
    keys,
    launcher,
    member,
    patches,
    patroni_api,
    peers,
    places,
    server,
    start_patroni,
    start_patronictl,
    wrappers,
)

# Ansible only takes files along that a module imports.
_MODULES = (
    *(candidacy, election, files, guard, keys, member, patroni_api, peers, places, server),
    *(launcher, patches, start_patroni, start_patronictl, wrappers),
)
START = ["python3", "-m", f"{places.PROGRAMS.name}.launcher"]
# For Patroni's setting bin_name.
WRAPPERS = {name: str(places.PROGRAMS / f"guarded-{name}") for name in wrappers.WRAPPERS}
_COMMANDS = {
    "patronictl": "start_patronictl",
    **{Path(path).name: f"wrappers {name}" for name, path in WRAPPERS.items()},
}


@cache
def read_programs() -> dict[str, str]:
    """File name → content."""
    sources = {f"{module.__name__.rpartition('.')[2]}.py": inspect.getsource(module) for module in _MODULES}
    commands = {
        name: f'#!/bin/sh\nexec python3 -m {places.PROGRAMS.name}.{words} "$@"\n' for name, words in _COMMANDS.items()
    }
    return {"__init__.py": "", **sources, **commands}
