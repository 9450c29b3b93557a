"""Run each command that ``status`` and its page can offer, with ``--check`` and the inventory of the README.

The databases are healthy, so some commands have nothing to do, and say so. No command may be refused because it lacks a
variable, or because Ansible cannot read it.
"""

import inspect
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings import commands
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.commands import Command
from helpers.playbooks import AuditLog, run_playbook
from lab.settings import Lab
from publish.release import write_inventory

ETCD = "etcd/etcd"
POSTGRESQL = "postgresql/db"
MEMBERS = {ETCD: "etcd-etcd-2", POSTGRESQL: "db-postgresql-2"}
# The commands that status would not offer for this installation, each with the reason for which it is refused here.
REFUSALS = {
    str(commands.REPLACE_CONTROL_PLANE): "the data planes do not belong to another control plane",
    str(commands.back_up(POSTGRESQL)): "it has no store",
    str(commands.compact(POSTGRESQL)): "repair_compact is only for etcd",
    str(commands.delete_database(ETCD)): "etcd/etcd is in use by postgresql/db",
}


def list_commands() -> Iterator[Command]:
    """Yield each constant of ``commands``, and the result of each of its public functions for both databases."""
    for name, value in vars(commands).items():
        if isinstance(value, Command):
            yield value
        elif inspect.isfunction(value) and value.__module__ == commands.__name__ and not name.startswith("_"):
            for database, member in MEMBERS.items():
                arguments = {"database": database, "member": member, "away_from": "k8s-1"}
                yield value(*(arguments[parameter] for parameter in inspect.signature(value).parameters))


@pytest.fixture(scope="module")
def inventory(empty_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the inventory of the README, after site has installed it."""
    folder = tmp_path_factory.mktemp("inventory")
    write_inventory(empty_lab, folder)
    result = run_playbook(empty_lab, "kubeblocks.multicluster.site", inventory=folder)
    assert result.code == 0, result
    return folder


@pytest.mark.unhealed
@pytest.mark.parametrize("command", map(str, list_commands()))
def test_command(empty_lab: Lab, inventory: Path, command: str) -> None:
    playbook, *words = shlex.split(command)
    audit = AuditLog(empty_lab)
    result = run_playbook(empty_lab, f"kubeblocks.multicluster.{playbook}", *words, "--check", inventory=inventory)
    if command in REFUSALS:
        assert result.code and REFUSALS[command] in result.joined_output, result
    else:
        assert result.code == 0, result
    assert not any(audit.writes().values())
