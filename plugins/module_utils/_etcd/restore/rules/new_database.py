# Private to this collection.
"""Decide whether a backup may be restored into a database.

The data of that database is replaced, so the database must be new. Then a wrong name cannot destroy anything. The
functions are pure.
"""

from __future__ import annotations

from collections.abc import Sequence

from ...._findings.finding import Finding
from .quorum_loss import MemberCondition, Voter


def check_new_database(database: str, voters: Sequence[Voter], keys: int, *, was_begun: bool) -> list[Finding]:
    """Return fatal findings if a backup must not be restored into an etcd: a member lacks a quorum, or it has keys.

    ``keys`` is the number of its keys. ``was_begun`` says that an interrupted run has begun to restore this backup into
    the etcd. Then nothing is refused, because its members may have no quorum, and may have the keys of the backup.
    """
    missing = [f"{voter}: {voter.reason or 'no quorum'}" for voter in voters if voter.state != MemberCondition.QUORUM]
    findings: list[Finding] = []
    if missing and not was_begun:
        findings.append(
            Finding(
                "restore.member_missing",
                database,
                f"not all members work ({'; '.join(missing)})",
                "the backup is restored into all members at once",
                "Wait until they work. If a cluster is dead, create a new database in the others",
            )
        )
    if keys and not was_begun:
        findings.append(
            Finding(
                "restore.not_empty",
                database,
                f"it has {keys} keys",
                "they would be replaced by those of the backup",
                "Create a new database for the backup: run site with another etcd_name",
            )
        )
    return findings
