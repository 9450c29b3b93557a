# Private to this collection.
"""Keep the record of each database's last backup in the control plane, for people on other hosts."""

from __future__ import annotations

import json
from contextlib import suppress
from datetime import UTC, datetime

from .._kube.client import Client
from .._kube.objects import collection_path, object_path
from .._kube.ownership import OWN_LABELS
from .._report import describe_duration
from .rules.manifest import Backup

BACKUPS_CONFIG_MAP = "kubeblocks-multicluster-backups"


def note_backup(control: Client, namespace: str, backup: Backup, location: str, author: str) -> None:
    """Write the name, time, location and author of a database's new backup into the record of last backups.

    That record is a ConfigMap in the control plane, in the operator's ``namespace``. Raises ApiError.
    """
    note = {"name": backup.name, "time": backup.time, "location": location, "by": author}
    metadata = {"namespace": namespace, "name": BACKUPS_CONFIG_MAP, "labels": dict(OWN_LABELS)}
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}
    control.apply(object_path(body), body)
    control.patch(object_path(body), {"data": {backup.database: json.dumps(note)}})  # keeps other databases' notes


def describe_last_backups(control: Client, namespace: str) -> dict[str, str]:
    """Return a line for each database that says when, by whom and where its last backup was saved.

    The lines come from the record of last backups in the operator's ``namespace``, without its invalid entries. The
    keys have the form ``namespace_name_component``. Raises ApiError.
    """
    body = control.get(f"{collection_path('v1', 'ConfigMap', namespace)}/{BACKUPS_CONFIG_MAP}")
    lines = {}
    for key, text in ((body or {}).get("data") or {}).items():
        with suppress(ValueError, LookupError, TypeError):
            note = json.loads(text)
            age = describe_age(Backup(note["name"], key, note["time"]))
            lines[key] = f"last backup {age} ago, by {note['by']}, in {note['location']}: {note['name']}"
    return lines


def describe_age(backup: Backup) -> str:
    """Return the time since a backup began, as a text such as ``3 minutes`` or ``1.5 days``.

    A backup that began in the future has the age ``0 minutes``.
    """
    return describe_duration(max(0.0, (datetime.now(UTC) - backup.began).total_seconds()))
