# Private to this collection.
"""What uninstall has begun, in a file of this host: it deletes the control plane's own records on its way."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path

from .._backup.folder import Folder
from .._kube.errors import ModuleError


@dataclass
class Journal:
    """``uids``: by host. ``databases``: that a person has named. ``left``: hosts in which they may still be."""

    uids: dict[str, str] = field(default_factory=dict)
    databases: list[str] = field(default_factory=list)
    left: list[str] = field(default_factory=list)


def read_journal(path: Path) -> Journal:
    """Empty if there is none. Raises ModuleError."""
    try:
        return Journal(**json.loads(Folder(str(path.parent)).read(path.name) or "{}"))
    except (ValueError, TypeError) as problem:
        raise ModuleError(f"cannot read {path}: {problem}. Delete it, and name all databases again.") from problem


def write_journal(path: Path, journal: Journal) -> None:
    Folder(str(path.parent)).write(path.name, json.dumps(asdict(journal), indent=1).encode())
