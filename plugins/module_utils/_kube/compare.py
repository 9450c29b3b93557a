# Private to this collection.
"""Whether an object is as it should be. A pure function."""

from __future__ import annotations

from typing import Any

from .quantities import has_quantities


def contains(observed: Any, desired: Any) -> bool:
    """Whether ``observed`` has everything in ``desired``. Dictionaries may have more keys; lists and values must be
    equal."""
    if isinstance(desired, dict):
        return isinstance(observed, dict) and all(
            contains(observed.get(key), value)
            or (key not in observed and value in ({}, [], None))
            or (key in ("requests", "limits") and has_quantities(observed.get(key), value))
            for key, value in desired.items()
        )
    if isinstance(desired, list):
        return (
            isinstance(observed, list)
            and len(observed) == len(desired)
            and all(contains(one, other) for one, other in zip(observed, desired, strict=True))
        )
    return bool(observed == desired)
