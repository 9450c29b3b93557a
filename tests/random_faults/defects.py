"""Put known defects back into the programs of the members, to measure whether the search finds them."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import read_programs


class Change(NamedTuple):
    """Describe the replacement of one piece of source text in a program of the members."""

    file: str
    old: str
    new: str


DEFECTS = {
    # A half-fetched segment hides WAL, and a winner that restarts is promoted without it.
    "half-segment": [
        Change("patroni/wrappers.py", "wal_files.prepare_start()", "pass"),
        Change("election/member.py", "wal_files.find_highest_timeline() > position.timeline", "False"),
        Change("election/member.py", " or read_run()[0] != self._won.run", ""),
        Change("server.py", "read_run()[0] == run and ", ""),
    ],
    "hanging-disk": [Change("election/health.py", "now - max(self._flushed, unhindered)", "0")],
    "vote-needs-sql": [Change("server.py", "earlier.role not in STANDBYS and not self._is_whole_standby()", "True")],
    "partial-segment": [Change("election/member.py", "wal_files.restore_partial_segments(own.forks)", "pass")],
    # What a member has received and not replayed does not count in an election.
    "replayed-position": [Change("wal_files.py", "if scan is None:", "if scan is None or known:")],
    # A member that has voted goes on confirming the commits of the old primary.
    "vote-keeps-stream": [
        Change("files.py", "    STREAM_PASSWORD.unlink(missing_ok=True)\n", ""),
        Change("election/member.py", "STREAM_PASSWORD.unlink(missing_ok=True)", "pass"),
    ],
    # Patroni recovers a standby as a primary, which adds WAL that looks like the latest commits.
    "single-user": [Change("patroni/wrappers.py", 'if "--single" in arguments:', "if False:")],
    "winner-lacks-wal": [Change("election/election.py", " and own.position >= voter", "")],
}


def read_defect(name: str) -> Sequence[Change]:
    """Return the changes of source text that make up a defect.

    ``name`` is a key of ``DEFECTS``, or the path of a JSON file with a list of changes. Each change there is a list of
    the file, the old text and the new text.
    """
    if name in DEFECTS:
        return DEFECTS[name]
    return [Change(*each) for each in json.loads(Path(name).read_text())]


def plant(changes: Sequence[Change]) -> dict[str, str]:
    """Return the source texts of a member's programs with these changes applied, by their file names.

    No file is written. Raises AssertionError unless the old text of each change occurs exactly once.
    """
    programs = dict(read_programs())
    for change in changes:
        assert programs[change.file].count(change.old) == 1, f"a change does not fit {change.file}"
        programs[change.file] = programs[change.file].replace(change.old, change.new)
    return programs
