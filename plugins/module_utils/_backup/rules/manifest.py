# Private to this collection.
"""Name backups, and write and parse their manifests: the files that say what each snapshot contains.

A snapshot without a manifest, or whose manifest is not in the state COMPLETE, is not a backup. The functions are pure.
"""

from __future__ import annotations

import datetime
import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, fields

# States of a backup: being saved, complete, being deleted.
SAVING = "saving"
COMPLETE = "complete"
DELETING = "deleting"
TIME_FORMAT = "%Y%m%dT%H%M%SZ"
_CREATOR = {"created_by": "kubeblocks.multicluster", "format": 1}
MANIFEST = ".json"
SNAPSHOT = ".db"


@dataclass(frozen=True)
class Backup:
    """Describe one backup of an etcd, as its manifest does."""

    name: str  # the name of its files, without their endings
    database: str  # namespace_name_component
    time: str  # when the backup began, in TIME_FORMAT
    state: str = SAVING
    context: str = ""
    member: str = ""
    member_id: str = ""
    cluster_id: str = ""
    version: str = ""
    size: int = 0  # the bytes of the snapshot, as the member's Pod has counted them
    sha256: str = ""  # the checksum of the snapshot, as the member's Pod has calculated it
    hash: int = 0  # etcdutl has read this and the next two fields from the snapshot
    revision: int = 0
    total_keys: int = 0
    restored: bool = False  # whether the snapshot was restored as a test

    @property
    def began(self) -> datetime.datetime:
        """Return the time at which the backup began, in UTC."""
        return datetime.datetime.strptime(self.time, TIME_FORMAT).replace(tzinfo=datetime.UTC)

    @property
    def snapshot(self) -> str:
        """Return the name of the file with the backup's snapshot, which ends with ``.db``."""
        return self.name + SNAPSHOT

    @property
    def manifest(self) -> str:
        """Return the name of the file with the backup's manifest, which ends with ``.json``."""
        return self.name + MANIFEST

    def to_json(self) -> str:
        """Return the text of the backup's manifest: its fields, its creator and the version of the format."""
        return json.dumps({**_CREATOR, **asdict(self)}, indent=1) + "\n"


_EXAMPLE = Backup("", "", "")


def make_database_key(namespace: str, name: str, component: str) -> str:
    """Return ``namespace_name_component``, with which the names of all backups of a database begin.

    The key is unambiguous, because names in Kubernetes cannot contain underscores.
    """
    return f"{namespace}_{name}_{component}"


def make_backup_name(database: str, time: str, random: str) -> str:
    """Return the name of a backup, as ``database_time_random``.

    ``database`` is ``namespace_name_component``, and ``time`` has the form ``20250131T120000Z``. ``random`` is 8
    hexadecimal digits, because two runs may begin in the same second.
    """
    return f"{database}_{time}_{random}"


def parse_manifest(file: str, text: str | bytes) -> Backup | None:
    """Return the backup that the text of a manifest describes.

    Returns None if the text is invalid, if this collection did not write it, or if it was not written under the name
    ``file``.
    """
    try:
        body = json.loads(text)
        backup = Backup(**{field.name: body[field.name] for field in fields(Backup) if field.name in body})
        name = make_backup_name(backup.database, backup.began.strftime(TIME_FORMAT), backup.name[-8:])
    except ValueError, TypeError:
        return None
    has_types = all(type(getattr(backup, key)) is type(value) for key, value in asdict(_EXAMPLE).items())
    is_ours = all(body.get(key) == value for key, value in _CREATOR.items())
    return backup if has_types and is_ours and (backup.name, backup.manifest) == (name, file) else None


def select_manifests(files: Iterable[str], database: str) -> list[str]:
    """Return the file names that have the form of a manifest of this database's backups, the oldest first.

    That form is ``DATABASE_TIME_RANDOM.json``, where ``database`` is ``namespace_name_component``. No file is read.
    """
    pattern = re.compile(rf"{re.escape(database)}_[0-9TZ]+_[0-9a-f]+{re.escape(MANIFEST)}")
    return sorted(file for file in files if pattern.fullmatch(file))


def is_usable(backup: Backup, sizes: Mapping[str, int]) -> bool:
    """Check that a backup is complete, and that its snapshot exists with the size that the manifest gives.

    ``sizes`` has the size of each file in bytes, by its name. The content of the snapshot is not checked.
    """
    return backup.state == COMPLETE and sizes.get(backup.snapshot) == backup.size
