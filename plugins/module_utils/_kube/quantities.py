# Private to this collection.
"""Parse and compare sizes and other quantities in the notation of Kubernetes.

The functions are pure. Source: https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from fractions import Fraction

from .errors import ModuleError

_QUANTITY = re.compile(r"([-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d{1,2})?)([KMGTPE]i|[numkMGTPE]|)")
_FRACTIONS = {"n": Fraction(1, 10**9), "u": Fraction(1, 10**6), "m": Fraction(1, 1000)}
_UNITS = {
    **_FRACTIONS,
    **{unit: Fraction(1000**power) for power, unit in enumerate(["", *"kMGTPE"])},
    **{f"{unit}i": Fraction(1024**power) for power, unit in enumerate("KMGTPE", 1)},
}


def is_quantity(value: object) -> bool:
    """Return whether a value is a quantity of Kubernetes, such as ``10Gi``, ``500m`` or 2."""
    return bool(_QUANTITY.fullmatch(str(value)))


def is_size(text: str) -> bool:
    """Return whether a text is a quantity that makes sense as a number of bytes.

    Negative quantities and the units of fractions are refused. Kubernetes would also take ``500m``, as half a byte.
    """
    return is_quantity(text) and not text.startswith("-") and not text.endswith((*_FRACTIONS,))


def _parse(value: object) -> Fraction:
    """Return the exact value of a quantity, and 0 for None or "", or raise ModuleError if it is invalid."""
    if value in (None, ""):
        return Fraction()
    match = _QUANTITY.fullmatch(str(value))
    if not match:
        raise ModuleError(f"{str(value)[:40]!r} is not a quantity of Kubernetes. Write it like 10Gi, 512Mi or 500m.")
    return Fraction(match[1]) * _UNITS[match[2]]


def parse_size(text: str) -> int:
    """Return a size such as ``10Gi`` in bytes, and 0 for an empty text.

    Raises ModuleError if the text is not a quantity.
    """
    return int(_parse(text))


def parse_quantity(value: object) -> float:
    """Return a quantity such as ``512Mi`` or ``500m`` in bytes or processors, and 0 for None or "".

    Raises ModuleError if the value is not a quantity.
    """
    return float(_parse(value))


def has_quantities(observed: object, desired: object) -> bool:
    """Return whether the observed requests or limits have each desired quantity, in whichever notation.

    The API server changes the notation, for example from ``1024Mi`` to ``1Gi``. The quantities must be equal, not
    merely sufficient, and ``observed`` may have further keys. The result is False if an argument is not a dictionary,
    or if a compared value is not a quantity.
    """
    if not (isinstance(observed, Mapping) and isinstance(desired, Mapping)):
        return False
    pairs = [(value, observed.get(name)) for name, value in desired.items()]
    return all(is_quantity(one) and is_quantity(other) and _parse(one) == _parse(other) for one, other in pairs)
