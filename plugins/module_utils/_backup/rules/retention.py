# Private to this collection.
"""Decide which backups of a database are deleted, and whether the latest backup is in doubt.

An etcd is identified by its cluster ID here, so a database that was created again is another etcd. The functions are
pure.
"""

from __future__ import annotations

import datetime
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from .manifest import DELETING, SAVING, Backup, is_usable

# A run that was killed leaves a backup that is never complete. No run takes longer than this.
_ABANDONED = datetime.timedelta(days=1)


def select_expired(
    backups: Iterable[Backup], sizes: Mapping[str, int], keep: int, keep_days: float, now: datetime.datetime
) -> list[Backup]:
    """Return the backups to delete because they are too many, too old or interrupted, the oldest first.

    A backup expires if it has ``keep`` newer ones, or is older than ``keep_days``. 0 turns a limit off. Of each etcd,
    the newest backup and the one with the highest revision always stay. A backup is interrupted if it is half deleted,
    or not complete after a day.

    ``sizes`` has the bytes of each file by its name. A complete backup whose snapshot is missing or has the wrong size
    is neither counted nor deleted, because something may still be read from it.
    """
    ordered = sorted(backups, key=lambda backup: (backup.time, backup.name))
    usable = [backup for backup in ordered if is_usable(backup, sizes)]
    protected = select_protected(usable)
    surplus = _select_surplus(usable, keep) if keep else []
    oldest = now - datetime.timedelta(days=keep_days)
    outdated = [backup for backup in usable if keep_days and backup.began < oldest]
    expired = [backup for backup in (*surplus, *outdated) if backup not in protected]
    interrupted = select_interrupted(ordered, now)
    return [backup for backup in ordered if backup in expired or backup in interrupted]


def _select_surplus(usable: Sequence[Backup], keep: int) -> list[Backup]:
    """Return the backups for which at least ``keep`` newer backups exist, the newest first.

    ``usable`` has the oldest first. Only newer backups with the same cluster ID count, so that another database with
    the same name displaces none. The exception is an etcd whose last backup precedes the first one of the latest etcd:
    for it, all newer backups count.
    """
    present = _select_since_creation(usable)
    newer: Counter[str] = Counter()
    surplus = []
    for backup in reversed(usable):
        is_former = all(each.cluster_id != backup.cluster_id for each in present)
        if (newer.total() if is_former else newer[backup.cluster_id]) >= keep:
            surplus.append(backup)
        newer[backup.cluster_id] += 1
    return surplus


def _select_since_creation(usable: Sequence[Backup]) -> Sequence[Backup]:
    """Return the end of ``usable``, from the first backup that has the same cluster ID as the latest backup.

    Backups of other etcds that were saved since then are included. ``usable`` has the oldest first.
    """
    first = next((index for index, backup in enumerate(usable) if backup.cluster_id == usable[-1].cluster_id), 0)
    return usable[first:]


def select_interrupted(backups: Iterable[Backup], now: datetime.datetime) -> list[Backup]:
    """Return the backups whose deletion was interrupted, or that are still not complete after a day."""
    return [
        backup
        for backup in backups
        if backup.state == DELETING or (backup.state == SAVING and backup.began < now - _ABANDONED)
    ]


def select_protected(usable: Sequence[Backup]) -> list[Backup]:
    """Return the backups that are always kept: of each etcd, the newest and the one with the highest revision.

    If a database is lost and created again under its name, these are the last backups with the old data. ``usable`` has
    the oldest first. A backup can be in the result twice.
    """
    newest = {backup.cluster_id: backup for backup in usable}
    highest: dict[str, Backup] = {}
    for backup in usable:
        known = highest.get(backup.cluster_id)
        if known is None or backup.revision >= known.revision:
            highest[backup.cluster_id] = backup
    return [*newest.values(), *highest.values()]


def find_doubt(usable: Sequence[Backup]) -> str:
    """Return why the latest backup may not be the one that a person expects, or "" if there is no doubt.

    There is doubt if an older backup has a higher revision, or if two etcds have saved backups here at the same time.
    ``usable`` has at least one backup, and the oldest first.
    """
    latest = usable[-1]
    highest = max(usable, key=lambda backup: backup.revision)
    if highest.revision > latest.revision:
        return (
            f"the latest backup, {latest.name}, has revision {latest.revision}, and {highest.name} has "
            f"{highest.revision}. Was the database created again, or was a clock wrong?"
        )
    other = [backup for backup in _select_since_creation(usable) if backup.cluster_id != latest.cluster_id]
    if other:
        return (
            f"{latest.name} and {other[-1].name} are of two etcds that both existed at that time. Do databases of two "
            "environments have the same name? Use a folder or prefix for each."
        )
    return ""
