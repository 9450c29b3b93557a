# Private to this collection.
"""Number the format of what this collection stores in clusters, and read what other releases have stored.

A new field does not change the number, because readers pass over fields that they do not know. The number only grows if
a field gets another meaning. An earlier release then still shows the status, but refuses to write. The functions are
pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields
from typing import Any

from ..._findings.finding import Finding

# The record of contexts has this number for all records of its control plane, because each module that writes reads
# that record first. The setup of a PostgreSQL has it too, because it also travels to a new control plane.
FORMAT = 1


def select_known(record: type[Any], values: Mapping[str, Any]) -> dict[str, Any]:
    """Return those stored values that are fields of the dataclass ``record``."""
    return {each.name: values[each.name] for each in fields(record) if each.name in values}


def check_format(subject: str, stored: object) -> list[Finding]:
    """Return a list with one refusal if the format number ``stored`` differs from FORMAT, or else an empty list.

    An earlier number is refused like a later one. ``subject`` is the context or the database that has the number.
    """
    if str(stored) == str(FORMAT):
        return []
    message = f"another release of this collection has stored its records, which do not have the format {FORMAT}"
    impact = "this release could misread them, and overwrite them"
    return [Finding("version.format", subject, message, impact, "Use the release that has last run site")]
