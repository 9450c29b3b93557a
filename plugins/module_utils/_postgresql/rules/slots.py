# Private to this collection.
"""Check and configure the replication slots of the inventory, which Patroni keeps on all members.

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from .parameters import Problem
from .roles import ABSENT, Entry, quote_text, select, show
from .settings import DECLARED

_NAME = re.compile(r"[a-z0-9_]{1,63}")
_OF_MEMBER = re.compile(r".*_postgresql_\d")


def find_refused_slots(
    slots: Sequence[Entry], databases: Sequence[Entry], parameters: Mapping[str, str]
) -> Iterator[Problem]:
    """Yield a problem for each slot with a bad name, an undeclared SQL database or too low a ``wal_level``.

    ``parameters`` are all that the members get.
    """
    names = [each["name"] for each in slots]
    for slot in slots:
        start = f"postgresql_slots has {show(slot['name'])}"
        if not _NAME.fullmatch(slot["name"]) or _OF_MEMBER.fullmatch(slot["name"]) or names.count(slot["name"]) > 1:
            yield start, "it is there twice, is that of a member, or has more than a to z, digits and _", "Correct it"
        elif slot["database"] and slot["state"] != ABSENT:
            if slot["database"] not in ("postgres", *select(databases)):
                yield start, f"its database {show(slot['database'])} is not in postgresql_databases", "Add that"
            if parameters["wal_level"] != "logical":
                yield start, "it needs wal_level logical", "Remove that from postgresql_parameters"


def has_logical_slots(slots: Sequence[Entry]) -> bool:
    """Return whether the inventory asks for a logical slot, which is a slot that names a SQL database."""
    return any(each["database"] for each in select(slots).values())


def _describe(slot: Entry) -> dict[str, Any]:
    """Return a slot of the inventory as Patroni's configuration has it, with our own key ``declared``.

    A slot that names a SQL database gets the ``type`` logical, its ``database`` and its ``plugin``. Any other gets the
    ``type`` physical. The name is not in the result.
    """
    logical = {"type": "logical", "database": slot["database"], "plugin": slot["plugin"]}
    return {**(logical if slot["database"] else {"type": "physical"}), DECLARED: True}


def make_patch(slots: Sequence[Entry], configured: Mapping[str, Any]) -> dict[str, Any]:
    """Return the patch that makes the key ``slots`` of Patroni's configuration agree with the inventory.

    ``configured`` is the present value of that key. An absent slot gets None, which removes it. Slots that the
    inventory does not name stay. The patch is empty if nothing differs.
    """
    new = {name: _describe(each) for name, each in select(slots).items() if configured.get(name) != _describe(each)}
    return new | dict.fromkeys(select(slots, ABSENT).keys() & configured.keys())


def find_changed_slots(slots: Sequence[Entry], existing: Mapping[str, Sequence[str]]) -> Iterator[Problem]:
    """Yield a problem for each existing slot to which the inventory gives another SQL database or plugin.

    Patroni would replace such a slot. ``existing`` has the database and the plugin of each slot in the primary. A slot
    that ``existing`` lacks, or whose state is absent, is skipped.
    """
    for name, slot in select(slots).items():
        requested = [slot["database"], slot["plugin"] if slot["database"] else ""]
        if [*existing.get(name, requested)] != requested:
            impact = "it has another database or plugin, and its reader would lose its place"
            yield f"postgresql_slots has {name}", impact, "Set it back, or use a new name"


def make_drop(name: str) -> str:
    """Return a statement that drops a replication slot, unless somebody is reading from it."""
    condition = f"slot_name = {quote_text(name)} AND NOT active"
    return f"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE {condition}"  # noqa: S608 - quoted
