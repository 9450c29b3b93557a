"""Run the steps of site and repair on a PostgreSQL of plain processes."""

import json
from dataclasses import replace
from typing import Any
from unittest.mock import patch

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.volumes import get_owner_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.repair import Repair
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import MemberRoll, SetupRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.logins import Login
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import render
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.trial import try_in_container
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.users import Users
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.volumes import give_new_volume
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import make_argument_spec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT
from helpers.written_rows import NAMESPACE


def try_parameters(database: LocalPostgreSQL, parameters: dict[str, Any], **fields: Any) -> tuple[Setup, list[Finding]]:
    """Run the trial of these parameters in the container of the last member.

    ``fields`` are other changes to the setup. Returns the changed setup with the results of the trial, and the
    findings.
    """
    cluster = database.clusters[-1]
    container = (NAMESPACE, cluster.member.name, POSTGRESQL)
    return try_in_container(
        database.clients[cluster.context],
        container,
        replace(database.setup, parameters=parameters, **fields),
    )


def apply_parameters(database: LocalPostgreSQL, parameters: dict[str, Any], **fields: Any) -> list[str]:
    """Try these parameters and apply them with a roll, as site does, and return the restarted members.

    ``fields`` are other changes to the setup. Fails if the trial has findings.
    """
    setup, findings = try_parameters(database, parameters, **fields)
    assert findings == []
    rendering = render(database.database, setup, "Delete")
    workload = {"spec": {"template": {"spec": rendering.definition["spec"]["runtime"]}}}
    database.control.apply(get_owner_path(database.database, "InstanceSet"), workload)

    def apply(module: Module[PostgresqlSpec]) -> list[str]:
        roll = SetupRoll(module, database.clients, rendering.cluster, bool)
        roll.run()
        roll.require_parameters()
        return roll.replaced

    return database.call(apply, wait_timeout=TIMEOUT)


def repair(
    database: LocalPostgreSQL, *accept: str, marked: LocalCluster | None = None, timeout: float = TIMEOUT
) -> list[str]:
    """Repair the members as the playbook repair does, and return the lines that describe its steps.

    ``accept`` has the ids of accepted risks. The cluster ``marked`` is left out, as if it were marked. ``timeout`` is
    the module's ``wait_timeout``, in seconds. Raises ModuleError if the repair is refused or fails.
    """
    clients = _select_unmarked(database, marked)

    def run(module: Module[PostgresqlSpec]) -> list[str]:
        work = Repair(module, clients, database.cluster, bool)
        work.read()
        work.repair([])
        return work.steps

    return database.call(run, wait_timeout=timeout, accept=accept)


def repair_after_timeouts(database: LocalPostgreSQL, *named: str) -> list[str]:
    """Repair the members after a first reading in which none has answered in time, and return the steps.

    ``named`` are the members that may get new volumes. Raises ModuleError if the repair is refused or fails.
    """

    def run(module: Module[PostgresqlSpec]) -> list[str]:
        work = Repair(module, database.clients, database.cluster, bool)
        with patch.object(members, "_COMMAND_SECONDS", 0.001):
            assert not any("free" in sample for sample in work.read().samples), "a member has answered"
        work.repair(named)
        return work.steps

    return database.call(run, wait_timeout=TIMEOUT)


def replace_volume(
    database: LocalPostgreSQL, cluster: LocalCluster, *accept: str, marked: LocalCluster | None = None
) -> None:
    """Give the member in this cluster a new volume as repair does, even if its WAL cannot be read.

    There is no API server, so the caller must stand in for ``Volumes.ended`` and ``Volumes.replace``. ``accept`` and
    ``marked`` are as for ``repair``. Raises ModuleError if the member may not lose its data.
    """
    pod = cluster.member.name

    def run(module: Module) -> None:
        roll = MemberRoll(module, _select_unmarked(database, marked), database.cluster, bool)
        give_new_volume(roll, next(each for each in roll.observe().members if each.pod == pod))

    database.call(run, accept=[f"postgresql.own_wal={pod}.unknown", *accept])


def _select_unmarked(database: LocalPostgreSQL, marked: LocalCluster | None) -> dict[str, Any]:
    """Return the clients of all clusters but the marked one, by context."""
    return {context: each for context, each in database.clients.items() if not marked or context != marked.context}


def complete_entries(**entries: Any) -> dict[str, Any]:
    """Validate the options of postgresql_cluster for users, SQL databases and slots, and add their defaults.

    Returns the options ``users``, ``databases``, ``slots`` and ``new_passwords``. Fails if an entry is invalid.
    """
    spec = {name: make_argument_spec(PostgresqlSpec)[name] for name in ("users", "databases", "slots", "new_passwords")}
    result = ArgumentSpecValidator(spec).validate(json.loads(json.dumps(entries)))  # a deep copy: it changes its input
    assert not result.error_messages, result.error_messages
    return dict(result.validated_parameters)


def declare(
    database: LocalPostgreSQL, passwords: dict[str, str], *accept: str, check: bool = False, **entries: Any
) -> list[str]:
    """Apply these users, SQL databases and slots in the PostgreSQL servers, as site does.

    ``passwords`` maps each user to their password, and ``check`` turns on check mode. Returns the lines of the steps,
    followed by the failures.
    """

    def run(module: Module[PostgresqlSpec]) -> list[str]:
        users = Users(SetupRoll(replace(module, check_mode=check), database.clients, database.cluster, bool))
        users.roll.read()
        users.change_server(users.read_catalog(), {name: Login(password) for name, password in passwords.items()})
        return [*users.lines, *users.failures]

    return database.call(run, wait_timeout=TIMEOUT, accept=accept, **complete_entries(**entries))
