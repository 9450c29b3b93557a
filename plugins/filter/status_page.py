"""Provide the filters that make the HTML page of the status, and add warnings to its data.

The page is made by a filter because Ansible's own templates ignore Jinja's autoescape.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.rules.overview import add_warnings

_TEMPLATES = Path(__file__).parents[2] / "roles" / "report" / "templates"


def status_page(overview: Mapping[str, Any], inventories: str) -> str:
    """Return the status as one page of HTML in which all text is escaped.

    ``overview`` is that result of the module ``status_info``. ``inventories`` has the options of ``ansible-playbook``
    for the commands on the page, such as ``-i inventory``.
    """
    loader = FileSystemLoader(_TEMPLATES)
    environment = Environment(loader=loader, autoescape=True, trim_blocks=True, undefined=StrictUndefined)
    places = _place_on_circle([each["name"] for each in overview["clusters"] if each["plane"] == "data"])
    return environment.get_template("status.html.j2").render(status=overview, places=places, inventories=inventories)


def _place_on_circle(names: Sequence[str]) -> dict[str, dict[str, float]]:
    """Map each name to its ``x`` and ``y``, evenly spaced on a circle with the radius 1, clockwise from the top.

    The center is at 0, and ``y`` grows downwards as in SVG, so the first name has ``x`` 0 and ``y`` -1.
    """
    angles = {name: 2 * math.pi * number / len(names) for number, name in enumerate(names)}
    return {name: {"x": round(math.sin(angle), 3), "y": round(-math.cos(angle), 3)} for name, angle in angles.items()}


class FilterModule:
    """Register the filters ``status_page`` and ``with_warnings`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the functions of ``status_page`` and ``with_warnings`` by their names in templates."""
        return {"status_page": status_page, "with_warnings": add_warnings}
