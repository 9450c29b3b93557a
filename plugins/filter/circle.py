"""Filter that places names on a circle, for the map of the clusters."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any


def circle(names: Sequence[str]) -> dict[str, dict[str, float]]:
    """See circle.yml."""
    angles = {name: 2 * math.pi * number / len(names) for number, name in enumerate(names)}
    return {name: {"x": round(math.sin(angle), 3), "y": round(-math.cos(angle), 3)} for name, angle in angles.items()}


class FilterModule:
    """Registers the filter."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"circle": circle}
