# Private to this collection.
"""Decides whether a member that was given up in a restore may still start with old data. Pure functions."""

from __future__ import annotations

from dataclasses import dataclass

# States of a member: it would start with old data; it has none; it has the data of the new etcd, so it was repaired;
# that is unknown; it has a volume but no Pod, which the operator only creates after the mark is removed.
OLD, EMPTY, REPAIRED, UNCLEAR, WITHOUT_POD = "old", "empty", "repaired", "unclear", "without a Pod"


@dataclass(frozen=True)
class Traces:
    """What exists of a member. ``data``: cluster ID of the data that etcd uses, or would use when it starts. Empty if
    there is none, and None if that is unknown."""

    has_pod: bool
    has_volume: bool = True
    data: str | None = None


def find_state(traces: Traces, new_id: str, *, is_marked: bool, goes_on: bool) -> str:
    """``new_id``: cluster ID of the new etcd. ``goes_on``: whether a member has its data. Otherwise the old data may be
    the only one. ``is_marked``: whether the member's context is marked."""
    if not traces.has_pod and traces.has_volume:
        return WITHOUT_POD if is_marked else UNCLEAR
    if not traces.has_pod or traces.data == "":
        return EMPTY
    if traces.data == new_id:
        return REPAIRED
    return OLD if traces.data and goes_on else UNCLEAR
