# Private to this collection.
"""Define the commands that a finding can offer, as data.

Each command that ``status`` offers is made in this file, so that one test can run them all. None of them accepts a
risk. An argument ``database`` is ``namespace/name``.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Command:
    """Describe one run of a playbook of this collection.

    As text, it is the part of the command line after ``ansible-playbook -i INVENTORY kubeblocks.multicluster.``, such
    as ``repair -e kubeblocks_database=postgresql/db``.
    """

    playbook: str
    variables: Mapping[str, str] = field(default_factory=dict, hash=False)
    is_check: bool = False

    def __str__(self) -> str:
        words = [self.playbook]
        if self.is_check:
            words.append("--check")
        for name, value in self.variables.items():
            words += ["-e", _format_variable(name, value)]
        return shlex.join(words)


def _format_variable(name: str, value: str) -> str:
    """Return the argument of ``-e`` for a variable, which is usually ``name=value``.

    Ansible would read a second variable after a space, so a value with unusual characters is given as JSON.
    """
    if re.fullmatch(r"[\w./:,=@+-]+", value):
        return f"{name}={value}"
    return json.dumps({name: value})


SITE = Command("site")
PREFLIGHT = Command("preflight")
FAILOVER = Command("failover")
FAILBACK = Command("failback")
REPLACE_CONTROL_PLANE = Command("replace_control_plane")


def back_up(database: str) -> Command:
    """Return the Command for the playbook ``backup``, which takes a backup of the database ``namespace/name``."""
    return Command("backup", {"kubeblocks_database": database})


def repair(database: str) -> Command:
    """Return the Command for the playbook ``repair``, which repairs the members of the database ``namespace/name``."""
    return Command("repair", {"kubeblocks_database": database})


def replace_volume(database: str, member: str) -> Command:
    """Return the Command for the playbook ``repair`` that gives one member a new volume, and so deletes its data.

    ``database`` is ``namespace/name``, and ``member`` is the name of the member's Pod.
    """
    return Command("repair", {"kubeblocks_database": database, "repair_new_volumes": member})


def compact(database: str) -> Command:
    """Return the Command for the playbook ``repair`` that frees the space of old versions of keys in an etcd.

    ``database`` is ``namespace/name``.
    """
    return Command("repair", {"kubeblocks_database": database, "repair_compact": "true"})


def check_restore(database: str) -> Command:
    """Return the Command ``restore --check``, which only shows how a database without a quorum could go on.

    ``database`` is ``namespace/name``.
    """
    return Command("restore", {"kubeblocks_database": database}, is_check=True)


def move_leader(database: str, away_from: str) -> Command:
    """Return the Command for the playbook ``switchover`` that moves a leader out of the context ``away_from``.

    ``database`` is ``namespace/name``.
    """
    return Command("switchover", {"kubeblocks_database": database, "switchover_avoid": away_from})


def delete_database(database: str) -> Command:
    """Return the Command for the playbook ``uninstall`` that deletes the database ``namespace/name`` with its data."""
    return Command("uninstall", {"uninstall_level": "databases", "uninstall_databases": database})
