# Private to this collection.
"""The next step of a restore, from what a member's volume shows. So an interrupted run is continued. Pure functions."""

from __future__ import annotations

# What an earlier run has left in a volume: nothing; something from before the member's last write; restored data next
# to the member's own; restored data in place of the member's own, which etcd has not used yet; the same, and etcd has
# used it.
NONE, OUTDATED, PREPARED, REPLACED, USED = "none", "outdated", "prepared", "replaced", "used"
# Steps: restore the data next to that of the member, use it, delete what is no longer needed, nothing.
PREPARE, REPLACE, CLEAN, FINISHED = "prepare", "replace", "clean", "finished"


def choose_step(progress: str, *, has_quorum: bool) -> str:
    """``has_quorum``: whether the member can read and write now. Then its data is never replaced, even if an earlier
    run has prepared that."""
    if has_quorum:
        return FINISHED if progress == NONE else CLEAN
    return REPLACE if progress in (PREPARED, REPLACED) else PREPARE
