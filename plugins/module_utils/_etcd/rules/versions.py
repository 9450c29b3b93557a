# Private to this collection.
"""Which versions of etcd can follow each other. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Collection

_VERSION = re.compile(r"v?(\d+)\.(\d+)(?:\.(\d+))?")
# Up to 3.5.25, etcd may store the list of its members incompletely, for example after a learner became a voter. It does
# not use this copy, but 3.6 does, and then members do not start. A snapshot of the member list prevents that.
_INCOMPLETE_LISTS, _USES_LISTS = ((3, 5, 0), (3, 5, 26)), (3, 6, 0)


def parse_version(text: str) -> tuple[int, int, int] | None:
    """None if it is not known."""
    match = _VERSION.match(text)
    return (int(match[1]), int(match[2]), int(match[3] or 0)) if match else None


def find_update_problem(formats: Collection[str], requested: str) -> str:
    """Why an etcd cannot get a version. Empty if it can.

    ``formats``: the version of the data that each member reports. It only changes when all members have a new version,
    so until then they can return to the old one."""
    new, old = parse_version(requested), sorted(_parse(formats))
    if new is None or not old:
        return ""
    current = f"its data has the format of {old[-1][0]}.{old[-1][1]}"
    if new[:2] < old[-1][:2]:
        return f"{current}, which older versions cannot read"
    if new[0] != old[0][0] or new[1] > old[0][1] + 1:
        return f"{current}, and etcd must be updated one minor version at a time"
    return ""


def find_tls_problem(requested: str) -> str:
    """Why this version cannot have TLS. Empty if it can, or is the default."""
    version = parse_version(requested)
    if version is None or version >= (3, 5, 15):
        return ""
    return f"etcd {requested} would take each client as a member. Use 3.5.15 or newer, or set etcd_tls to false"


def needs_saved_lists(running: Collection[str], requested: str) -> bool:
    """Whether all members must save a snapshot of the member list before the update."""
    new, (first, fixed) = parse_version(requested), _INCOMPLETE_LISTS
    return new is not None and new >= _USES_LISTS and any(first <= old < fixed for old in _parse(running))


def _parse(versions: Collection[str]) -> list[tuple[int, int, int]]:
    return [version for text in versions if (version := parse_version(text))]
