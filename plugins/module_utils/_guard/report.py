# Private to this collection.
# pylint: disable=unidiomatic-typecheck  # for isinstance, True would be a number
"""Define the one record in which a member tells the playbooks about itself.

The guard prints the record, and the playbooks read it. Both sides import this file, but they can be of different
releases, because a new release asks the old Pods before it replaces them. So a reader passes over fields that it does
not know, and each field has a default. ``VERSION`` only changes if a field gets another meaning.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field
from typing import Any, get_args, get_origin, get_type_hints

VERSION = 1
_PREFIX = "report "  # libraries can print warnings into the same output


class VersionError(Exception):
    """Report that a member has printed a record of another version, whose fields may mean something else."""


@dataclass(frozen=True)
class MemberReport:
    """Hold all that one member has said about itself. What was not asked, or has not answered, keeps its default."""

    name: str = ""  # of the Pod
    definition: str = ""  # the ComponentDefinition from which the Pod was made
    is_refused: bool = False  # Patroni has refused the data, and has exited
    is_held: bool = False  # a playbook keeps the server from starting
    is_stopped: bool = False  # it is held, and neither Patroni nor PostgreSQL runs any more
    segment: str = ""  # the WAL file that the server replays or waits for
    copy_error: str = ""  # why the last attempt to copy the primary's data has failed
    space: dict[str, int] = field(default_factory=dict)  # the bytes of its volume: ``free`` and ``capacity``
    has_used_reserve: bool = False  # the reserve of its volume is in use, so that its server starts read-only
    # The next four are the JSON texts that Patroni has for /patroni, /cluster and /config, and the guard for /state.
    patroni: str = ""
    cluster: str = ""
    config: str = ""
    guard: str = ""
    answers: dict[str, str] = field(default_factory=dict)  # the name of each SQL query that has succeeded → its value
    reaches_apis: dict[str, bool] = field(default_factory=dict)  # context → whether its API server responds
    reaches_peers: dict[str, bool] = field(default_factory=dict)  # other member → whether its Patroni responds
    open_ports: list[int] = field(default_factory=list)  # on which the proxies of its cluster lead to the primary
    certificates: list[str] = field(default_factory=list)  # in PEM: those that it shows, and those in its files
    archiving: str = ""  # the result of ``describe_archiving`` as a JSON text, if the database has backups

    def __repr__(self) -> str:
        return f"MemberReport({self.name!r})"  # the other fields can have passwords and their verifiers


def format_report(report: MemberReport) -> str:
    """Return a member report as one line for ``read_report``: the word ``report``, then its fields in JSON."""
    return _PREFIX + json.dumps({"version": VERSION, **asdict(report)})


def read_report(output: str) -> MemberReport | None:
    """Return the last member report in a command's output, or None if there is none, or a field has the wrong type.

    The report is a line that begins with the word ``report``. Unknown fields are ignored. The output comes from a data
    plane, so the texts in the report must still be cleaned before they are shown. Raises VersionError if the report has
    another version.
    """
    lines = [line for line in output.split("\n") if line.startswith(_PREFIX)]
    try:
        values = json.loads(lines[-1].removeprefix(_PREFIX))
        version = values["version"]
    except (ValueError, LookupError, TypeError, RecursionError):
        return None
    if version != VERSION:
        raise VersionError(f"its report does not have the version {VERSION}")
    types = get_type_hints(MemberReport)
    known = {name: value for name, value in values.items() if name in types}
    if not all(_has_type(value, types[name]) for name, value in known.items()):
        return None
    return MemberReport(**known)


def _has_type(value: Any, annotation: Any) -> bool:
    """Return whether a value from JSON has the type of a field, such as ``str`` or ``list[int]``."""
    container = get_origin(annotation)
    if container is None:
        return type(value) is annotation
    if type(value) is not container:
        return False
    entries = value.values() if container is dict else value
    return all(type(entry) is get_args(annotation)[-1] for entry in entries)
