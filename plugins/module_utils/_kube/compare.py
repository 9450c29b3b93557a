# Private to this collection.
"""Compare an observed Kubernetes object with the desired one.

The function is pure.
"""

from __future__ import annotations

from typing import Any

from .quantities import has_quantities


def contains(observed: Any, desired: Any) -> bool:
    """Return whether ``observed`` has everything that ``desired`` has, at any depth.

    An observed dictionary may have more keys, and may lack a key whose desired value is None or an empty list or
    dictionary. Lists must have the same length and order. Other values must be equal, except that ``requests`` and
    ``limits`` are compared as quantities.
    """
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
