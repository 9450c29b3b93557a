# Private to this collection.
"""Keep a journal of what ``uninstall`` has begun, in a file on this host.

A file is needed because ``uninstall`` deletes the records in the control plane on its way.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path

from .._backup.folder import Folder
from .._kube.errors import ModuleError
from .._kubeblocks.rules.formats import select_known


@dataclass
class Journal:
    """Hold what a later run of ``uninstall`` needs to finish the work of an earlier run."""

    uids: dict[str, str] = field(default_factory=dict)  # host → the UID of its cluster
    databases: list[str] = field(default_factory=list)  # the databases that a person has named for deletion
    left: list[str] = field(default_factory=list)  # the hosts in which those databases may still be


def read_journal(path: Path) -> Journal:
    """Read the journal of ``uninstall`` from a file, or return an empty journal if the file does not exist.

    Raises ModuleError if the file has no valid journal.
    """
    try:
        values = dict(json.loads(Folder(str(path.parent)).read(path.name) or "{}"))
        return Journal(**select_known(Journal, values))
    except (ValueError, TypeError) as problem:
        raise ModuleError(f"cannot read {path}: {problem}. Delete it, and name all databases again.") from problem


def write_journal(path: Path, journal: Journal) -> None:
    """Write the journal of ``uninstall`` to a file on this host, as JSON."""
    Folder(str(path.parent)).write(path.name, json.dumps(asdict(journal), indent=1).encode())
