# Private to this collection.
"""Choose the backup from which a new PostgreSQL is restored, and wait until its first member has restored it.

The origin is the database whose backups are restored.
"""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from .._guard.backup import backup_commands
from .._guard.backup.archive import Source
from .._guard.places import RESTORE_RESULT
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._module import Module
from .._report import format_table, make_line
from .._spec.postgresql import PostgresqlSpec, RestoreSource
from .backups import CommandError, Commands, describe_last_commit
from .patroni import read_reports, run_sql
from .rules.backups import (
    describe_archives,
    describe_databases,
    find_missing_wal,
    get_archive_name,
    get_folder,
    limit_to_history,
    parse_target_time,
)
from .rules.members import Report
from .rules.settings import POSTGRESQL
from .rules.setup import get_setup

LATEST = "latest"
_ARCHIVE_SECONDS = 90.0
_LIVING_CURE = (
    "Its members still run, and may complete the archive: check it with the playbook status, and run this again. "
    "Or set restore_target_time to one of these times:"
)
# Only a later commit shows that the archive has all commits up to a time. It writes WAL, so a replica must confirm it,
# and none does that for a primary that has been replaced.
_COMMIT = [
    "SET default_transaction_read_only = off",
    "SET synchronous_commit = on",
    "SELECT pg_logical_emit_message(true, 'kubeblocks', '')",
]
_END_SEGMENT = ["SELECT pg_walfile_name(pg_switch_wal() - 1)"]
_ATTEMPTS = 2  # the first one may meet a failover


def get_request(module: Module[PostgresqlSpec]) -> dict[str, Any]:
    """Return what the option ``restore`` asks for, as a dictionary with ``origin``, ``scope`` and ``target``.

    ``origin`` is the ``namespace/name`` of the database that was backed up. ``scope`` names one archive, or is empty.
    ``target`` is a time in seconds since the epoch, or None for the end of the archive. Raises ModuleError if the time
    is invalid.
    """
    options = get_restore_source(module)
    try:
        target = parse_target_time(options.target_time) if options.target_time else None
    except ValueError:
        raise ModuleError(
            f"restore_target_time: {options.target_time!r} is not a time with a zone. Write it as "
            "2026-12-24T18:30:00Z or 2026-12-24T19:30:00+01:00."
        ) from None
    scope = "" if options.backup == LATEST else options.backup
    return {"origin": f"{module.spec.namespace}/{options.origin}", "scope": scope, "target": target}


def _ask_store(
    module: Module[PostgresqlSpec], pod: Commands, origin: str, command: Callable[..., Any], *arguments: Any
) -> dict[str, Any]:
    """Run one of the guard's backup commands on the origin's folder, and return its answer or raise ModuleError.

    ``origin`` is the ``namespace/name`` of the database that was backed up. ``command`` is a function of
    backup_commands.py, which runs in ``pod`` with the origin's folder in the bucket, followed by ``arguments``.
    """
    try:
        return pod.run(command, get_folder(module.spec.backup, origin), *arguments)
    except CommandError as problem:
        raise ModuleError(
            f"{origin}: cannot read its backups in {pod.client.context}: {problem}. Check backup_s3, its Secret and "
            "postgresql_backup_key_file. Nothing was written."
        ) from problem


def list_times(module: Module[PostgresqlSpec], pod: Commands) -> list[str]:
    """Return the lines of a table with the times to which the archives of the origin's name can be restored.

    The origin is the database whose backups are restored, and ``pod`` reads the store. If the origin still exists, a
    last line names its archive. The list is empty if there is no archive. Raises ModuleError if the store cannot be
    read.
    """
    request = get_request(module)
    archives = _ask_store(module, pod, request["origin"], backup_commands.describe, request["target"])["archives"]
    if not archives:
        return []
    origin = _read_origin(module, request["origin"])
    own = [f"The archive of the present {request['origin']} is {get_setup(origin).scope}."] if origin else []
    return [*format_table(describe_archives(archives)), *own]


def _read_origin(module: Module, key: str) -> dict[str, Any] | None:
    """Read the Cluster ``key``, and return it, or None if it is gone or is itself still being restored.

    ``key`` is the ``namespace/name`` of the origin, which is the database whose backups are restored.
    """
    cluster = module.client().get(cluster_path(*key.split("/")))
    return cluster if cluster and not get_setup(cluster).restore else None


def choose_source(module: Module[PostgresqlSpec], clients: Mapping[str, Client], pod: Commands) -> dict[str, Any]:
    """Choose the archive and the base backup for a restore, and return them as the field ``restore`` of a setup.

    The keys are ``request``, ``source``, the ``accepted`` risks and a random id of this ``attempt``. Unless the request
    names an archive, the archive of the origin is taken. If the origin is gone, its name must have only one archive. An
    origin that still runs is first made to archive its latest commits, except in check mode.

    The chosen archive is displayed. This waits up to 90 seconds for the WAL of a running origin. Raises ModuleError if
    no backup reaches what was asked for.
    """
    request = get_request(module)
    origin = _read_origin(module, request["origin"])
    own = get_setup(origin).scope if origin else ""
    scope = request["scope"] or own
    plan = dict[str, Any]()
    awaited = _end_segment(module, clients, origin) if origin and scope == own and not module.check_mode else None

    def find_missing() -> list[str]:
        arguments = (scope, request["target"], module.spec.version)
        plan.clear()
        plan.update(_ask_store(module, pod, request["origin"], backup_commands.plan, *arguments))
        return [] if awaited is None else find_missing_wal(plan, awaited)

    missing = wait_until(find_missing, _ARCHIVE_SECONDS, module.display, subject=request["origin"])
    refusal = missing[0] if missing and request["target"] is None else plan.get("refusal")
    if not refusal and origin and awaited and plan["archive"]["timeline"] < int(awaited[:8], 16):
        primary = _find_primary(clients, parse_database(origin, POSTGRESQL))
        forks = primary.guard.forks if primary and primary.guard else ()
        source = limit_to_history(Source(*plan["source"]), plan["archive"]["timeline"], forks)
        if source:
            plan["source"] = list(source)
        else:
            refusal = missing[0]
    if refusal:
        times = list_times(module, pod)
        cure = _choose_cure(has_times=bool(times), has_archive="archive" in plan, is_living=bool(missing))
        start = f"{request['origin']}: not restored, and nothing was written: {make_line(refusal)}. {cure}"
        raise ModuleError("\n  ".join([start, *times]))
    if module.check_mode:
        module.display(*list_times(module, pod))
    module.display(f"{request['origin']}: take the archive {get_archive_name(Source(*plan['source']).archive)}")
    accepted = module.spec.accept
    return {"request": request, "source": plan["source"], "accepted": accepted, "attempt": secrets.token_hex(4)}


def _choose_cure(*, has_times: bool, has_archive: bool, is_living: bool) -> str:
    """Return the advice for a refused restore, which depends on what the store has and on whether WAL is awaited.

    The first case that applies decides. Without ``has_times``, the store has no archive: check the name. Without
    ``has_archive``, none could be chosen: set ``restore_backup``. With ``is_living``, the origin may still add WAL: run
    again. Otherwise the advice is to set ``restore_target_time``.
    """
    if not has_times:
        return "Check its name and backup_s3."
    if not has_archive:
        return "A rehearsal or an earlier restore may have written one of them. Set restore_backup to the right one:"
    if is_living:
        return _LIVING_CURE
    return "Set restore_target_time to one of these times, and restore_backup if that is in another archive:"


def _find_primary(clients: Mapping[str, Client], origin: Database) -> Report | None:
    """Return the report of the origin's healthy primary with the highest timeline, or None if none responds.

    A primary that is cut off may not know yet that it has been replaced.
    """
    primaries = [each for each in read_reports(clients, origin).values() if each.is_primary and each.is_healthy]
    return max(primaries, key=lambda each: each.timeline, default=None)


def _end_segment(module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any]) -> str | None:
    """Let the origin's primary commit and switch to a new WAL file, and return the name of the finished file.

    The members then archive all commits so far. If no commit completes, this warns and only switches the file. Returns
    None if that fails too, or if the origin has no backups.
    """
    if not get_setup(cluster).backup_image:
        return None
    origin = parse_database(cluster, POSTGRESQL)
    ask = None
    for _attempt in range(_ATTEMPTS):
        if primary := _find_primary(clients, origin):
            ask = partial(run_sql, clients[origin.get_context(primary.pod)], origin.namespace, primary.pod)
            with suppress(ApiError):
                if name := _parse_segment(ask([*_COMMIT, *_END_SEGMENT])):
                    return name
    module.warn(f"{origin.key}: no primary completes a commit, so its members may have commits that are not archived.")
    with suppress(ApiError):  # a primary without replicas can still archive what it has
        return _parse_segment(ask(_END_SEGMENT)) if ask else None
    return None


def _parse_segment(output: str) -> str | None:
    """Return the name of the WAL file in the output of a query, or None if there is none."""
    found = re.search(r"(?m)^[0-9A-F]{24}$", output)
    return found[0] if found else None


def read_result(client: Client, database: Database, attempt: str) -> dict[str, Any]:
    """Return the result of this attempt to restore, which the guard's recovery.py writes to the first member's volume.

    The result has the key ``error`` if the attempt has failed. It is empty if the attempt has no result yet, or if the
    member cannot be asked. ``client`` must be for the cluster of the first member.
    """
    with suppress(ApiError, ValueError, TypeError, RecursionError):
        output = client.execute(database.namespace, database.pods[0], POSTGRESQL, ["cat", str(RESTORE_RESULT)], 30)[1]
        result = dict(json.loads(output))
        return result if result.get("attempt") == attempt else {}
    return {}


def await_data(
    module: Module[PostgresqlSpec], clients: Mapping[str, Client], database: Database, restore: Mapping[str, Any]
) -> str:
    """Wait until a restored database has an elected primary, and return a summary of what was restored.

    The summary is a text with the archive, the time of the last commit and the SQL databases. ``restore`` is that field
    of the setup. Raises ModuleError if the restore fails, or exceeds the timeout of the option ``restore``.
    """
    result = dict[str, Any]()
    seconds = get_restore_source(module).timeout
    first = database.placement[0]

    def find_missing() -> list[str]:
        reports = read_reports(clients, database).values()
        result.update(read_result(clients[first], database, restore["attempt"]) if first in clients else {})
        is_over = "error" in result or any(each.is_primary and each.guard and each.guard.number for each in reports)
        return [] if is_over else [f"{database.pods[0]} ({first}) has not restored the data"]

    if missing := wait_until(find_missing, seconds, module.display, subject=database.key, back_off=True):
        raise ModuleError(f"{database.key}: {missing[0]} after {seconds} s. Check that Pod, and run again.")
    if "error" in result:
        raise ModuleError(
            f"{database.key}: not restored: {make_line(str(result['error'])).rstrip('.')}. It has no data, and nobody "
            "can connect. Run again with an earlier restore_target_time, or when the cause is gone. To give up, or to "
            f"change its size, run uninstall -e uninstall_level=databases -e uninstall_databases={database.key}"
        )
    archive = get_archive_name(Source(*restore["source"]).archive)
    reached = describe_last_commit(result.get("last_commit")) if result else "the time of its last commit is lost"
    sentences = [f"{database.key} is restored from the archive {archive}, and {reached}", describe_databases(result)]
    return ". ".join(filter(None, sentences))


def get_restore_source(module: Module[PostgresqlSpec]) -> RestoreSource:
    """Return the option ``restore``, with its origin, backup, target time and timeout.

    Raises ModuleError if that option is not set.
    """
    if module.spec.restore is None:
        raise ModuleError(f"{module.spec.key}: cannot restore it, because no backup was named. Run restore.")
    return module.spec.restore
