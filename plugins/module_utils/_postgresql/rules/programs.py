# Private to this collection.
"""The files of the folder pod, as the members get them. Pure functions."""

from __future__ import annotations

import inspect
from functools import cache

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
)

# Ansible only takes files along that a module imports.
_MODULES = (
    *(candidacy, election, files, guard, keys, member, patroni_api, peers, places, server),
    *(launcher, patches, start_patroni, start_patronictl),
)
START = ["python3", "-m", f"{places.PROGRAMS.name}.launcher"]
_PATRONICTL = f'#!/bin/sh\nexec python3 -m {places.PROGRAMS.name}.start_patronictl "$@"\n'


@cache
def read_programs() -> dict[str, str]:
    """File name → content."""
    sources = {f"{module.__name__.rpartition('.')[2]}.py": inspect.getsource(module) for module in _MODULES}
    return {**sources, "__init__.py": "", "patronictl": _PATRONICTL}
