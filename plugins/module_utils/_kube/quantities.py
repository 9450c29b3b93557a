# Private to this collection.
"""Sizes and other quantities, as Kubernetes writes them. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Mapping

SIZE = re.compile(r"(\d+(?:\.\d+)?)([KMGT]i|[kMGT]|)")
_UNITS = {"": 1, "Ki": 2**10, "Mi": 2**20, "Gi": 2**30, "Ti": 2**40, "k": 10**3, "M": 10**6, "G": 10**9, "T": 10**12}


def parse_size(text: str) -> int:
    """In bytes. 0 if it is empty or has another form."""
    match = SIZE.fullmatch(text)
    return int(float(match[1]) * _UNITS[match[2]]) if match else 0


def parse_quantity(value: object) -> float:
    """Also of processors. 0 if it is none."""
    text = str(value)
    if re.fullmatch(r"\d+(\.\d+)?m?", text):
        return float(text.removesuffix("m")) / (1000 if text.endswith("m") else 1)
    return parse_size(text)


def has_quantities(observed: object, desired: object) -> bool:
    """Whether these requests or limits have those. The API server makes 1Gi of 1024Mi."""
    if not (isinstance(observed, Mapping) and isinstance(desired, Mapping)):
        return False
    return all(0 < parse_quantity(value) == parse_quantity(observed.get(name)) for name, value in desired.items())
