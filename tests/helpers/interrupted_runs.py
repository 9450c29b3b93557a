"""Interrupt the playbooks that repair an etcd after each kind of change that they make."""

import json
import re
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from helpers.playbooks import PlaybookResult, run_playbook
from lab.settings import Lab

_CALLBACKS = str(Path(__file__).parent / "callbacks")
# Parts of the commands in members that change something, in their order. Other changes are requests to API servers.
REPAIR_CHANGES = ("member remove", "member add", "member promote", "$DATA.replaced")
RESTORE_CHANGES = ('cmp "$data', "--mark-compacted", 'put "$work/data"', 'rm -rf "$work" bash')
_OTHER_CHANGES = ("move-leader", "kill 1;")


def run_with_command(
    lab: Lab, inventory: Path, playbook: str, *command: str, record: Path, **variables: Any
) -> PlaybookResult:
    """Run a playbook, run this command after its first change, and return the result of the playbook.

    ``record`` is a file with a line for each change that was interrupted. Without a command, the playbook is killed
    after the first change that is not in this file.
    """
    return run_playbook(
        lab,
        f"playbooks/{playbook}.yml",
        "-e",
        json.dumps(variables),
        inventory=inventory,
        ANSIBLE_CALLBACK_PLUGINS=_CALLBACKS,
        ANSIBLE_CALLBACKS_ENABLED="interrupt",
        INTERRUPT_RECORD=str(record),
        INTERRUPT_PARTS=json.dumps([*REPAIR_CHANGES, *RESTORE_CHANGES, *_OTHER_CHANGES]),
        INTERRUPT_COMMAND=json.dumps(command),
    )


def run_until_complete(lab: Lab, inventory: Path, playbook: str, **variables: Any) -> tuple[PlaybookResult, list[str]]:
    """Repeat a playbook, and kill each run after a change that no earlier run was killed after.

    Returns the result of the first run that was not killed, and a line for each change after which a run was killed.
    """
    with tempfile.TemporaryDirectory() as folder:
        record = Path(folder) / "changes"
        while (result := run_with_command(lab, inventory, playbook, record=record, **variables)).code == -9:
            sys.stderr.write(f"{playbook}: killed after {record.read_text().splitlines()[-1]}\n")
        return result, record.read_text().splitlines() if record.exists() else []


def find_parts(changes: Sequence[str]) -> set[str]:
    """Return the parts of commands, such as ``member add``, in the changes that ``run_until_complete`` lists."""
    return {match[1] for change in changes if (match := re.search(r": '(.*)' in ", change))}
