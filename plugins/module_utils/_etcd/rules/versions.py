# Private to this collection.
"""Decide which versions of etcd can follow each other, and which can have TLS.

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Collection

_VERSION = re.compile(r"v?(\d+)\.(\d+)(?:\.(\d+))?")
# Up to 3.5.25, etcd may store the list of its members incompletely, for example after a learner became a voter. It does
# not use the stored list, but 3.6 does, and then members do not start. A snapshot of the member list prevents that.
_INCOMPLETE_LISTS = ((3, 5, 0), (3, 5, 26))
_USES_LISTS = (3, 6, 0)


def parse_version(text: str) -> tuple[int, int, int] | None:
    """Parse a version such as ``v3.6.1`` or ``3.6`` into three numbers, or return None if it is no version."""
    match = _VERSION.match(text)
    return (int(match[1]), int(match[2]), int(match[3] or 0)) if match else None


def find_update_problem(formats: Collection[str], requested: str) -> str:
    """Return why an etcd cannot get the requested version, or "" if it can or a version is unknown.

    It can neither get an older minor version than its data has, nor skip a minor version. ``formats`` has the version
    of the data that each member reports. That only changes when all members have a new version, so until then they can
    return to the old version.
    """
    new = parse_version(requested)
    old = sorted(_parse(formats))
    if new is None or not old:
        return ""
    current = f"its data has the format of {old[-1][0]}.{old[-1][1]}"
    if new[:2] < old[-1][:2]:
        return f"{current}, which older versions cannot read"
    if new[0] != old[0][0] or new[1] > old[0][1] + 1:
        return f"{current}, and etcd must be updated one minor version at a time"
    return ""


def find_tls_problem(requested: str) -> str:
    """Return why etcd cannot have TLS if the ``requested`` version is older than 3.5.15, and otherwise "".

    A text that is empty or no version passes.
    """
    version = parse_version(requested)
    if version is None or version >= (3, 5, 15):
        return ""
    return f"etcd {requested} would take each client as a member. Use 3.5.15 or newer, or set etcd_tls to false"


def needs_saved_lists(running: Collection[str], requested: str) -> bool:
    """Check whether all members must save a snapshot of the member list before an update.

    That is so if the requested version is 3.6 or newer, and any ``running`` version is from 3.5.0 to 3.5.25.
    """
    new = parse_version(requested)
    (first, fixed) = _INCOMPLETE_LISTS
    return new is not None and new >= _USES_LISTS and any(first <= old < fixed for old in _parse(running))


def _parse(versions: Collection[str]) -> list[tuple[int, int, int]]:
    """Parse these versions into three numbers each, and leave out the texts that are no versions."""
    return [version for text in versions if (version := parse_version(text))]
