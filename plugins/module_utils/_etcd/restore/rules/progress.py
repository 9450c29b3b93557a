# Private to this collection.
"""Choose the next step of a restore from what a member's volume shows, so that an interrupted run is continued.

The functions are pure.
"""

from __future__ import annotations

# What an earlier run has left in a volume:
# - NONE: nothing.
# - OUTDATED: something that is incomplete, belongs to another restore, or is from before the member's last write.
# - PREPARED: restored data next to the member's own data.
# - REPLACED: restored data in place of the member's own data, which etcd has not used yet.
# - USED: restored data in place of the member's own data, which etcd has used.
NONE = "none"
OUTDATED = "outdated"
PREPARED = "prepared"
REPLACED = "replaced"
USED = "used"
# The steps. PREPARE restores the data next to the member's own, REPLACE puts it in place, and CLEAN deletes what is no
# longer needed. FINISHED means that nothing is left to do.
PREPARE = "prepare"
REPLACE = "replace"
CLEAN = "clean"
FINISHED = "finished"


def choose_step(progress: str, *, has_quorum: bool) -> str:
    """Return the next step of a restore from one member: PREPARE, REPLACE, CLEAN or FINISHED.

    ``progress`` is what an earlier run has left in the member's volume. If the member has a quorum, its data is never
    replaced: the step is FINISHED if ``progress`` is NONE, and otherwise CLEAN. Without a quorum, it is REPLACE if
    ``progress`` is PREPARED or REPLACED, and otherwise PREPARE.
    """
    if has_quorum:
        return FINISHED if progress == NONE else CLEAN
    return REPLACE if progress in (PREPARED, REPLACED) else PREPARE
