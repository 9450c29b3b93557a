# Private to this collection.
"""Decide whether a member that was given up in a restore may still start with old data.

The functions are pure.
"""

from __future__ import annotations

from dataclasses import dataclass

# The states of a member that was given up:
# - OLD: it would start with old data.
# - EMPTY: it has no data.
# - REPAIRED: it has the data of the new etcd.
# - UNCLEAR: its data is unknown, or may be the only data that is left.
# - WITHOUT_POD: it has a volume but no Pod, which the operator only creates after the mark is removed.
OLD = "old"
EMPTY = "empty"
REPAIRED = "repaired"
UNCLEAR = "unclear"
WITHOUT_POD = "without a Pod"


@dataclass(frozen=True)
class Traces:
    """Describe what exists of a member that may have been given up: its Pod, its volume and its data."""

    has_pod: bool
    has_volume: bool = True
    # The cluster ID of the data that etcd uses, or would use when it starts. It is empty if there is no data, and None
    # if that is unknown.
    data: str | None = None


def find_state(traces: Traces, new_id: str, *, is_marked: bool, goes_on: bool) -> str:
    """Return the state of a given-up member: OLD, EMPTY, REPAIRED, UNCLEAR or WITHOUT_POD.

    It is REPAIRED with data of the new etcd, whose cluster ID is ``new_id``, and EMPTY without data. With other data it
    is OLD, but only if ``goes_on`` says that some member has the new data, because the old data may otherwise be the
    only data. With a volume and no Pod it is WITHOUT_POD, if its cluster ``is_marked``. All else is UNCLEAR.
    """
    if not traces.has_pod and traces.has_volume:
        return WITHOUT_POD if is_marked else UNCLEAR
    if not traces.has_pod or traces.data == "":
        return EMPTY
    if traces.data == new_id:
        return REPAIRED
    return OLD if traces.data and goes_on else UNCLEAR
