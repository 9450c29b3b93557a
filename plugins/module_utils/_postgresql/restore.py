# Private to this collection.
"""Chooses what a new PostgreSQL is restored from, and waits until its first member has done that."""

from __future__ import annotations

import json
import secrets
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._module import Module
from .._report import format_table, make_line
from .backups import CommandError, Commands, describe_last_commit
from .patroni import read_reports, run_sql
from .pod import backup_commands
from .pod.archive import get_number
from .pod.places import RESTORE_RESULT
from .rules.backups import describe_archives, get_folder, parse_target_time
from .rules.settings import POSTGRESQL
from .rules.setup import get_setup

LATEST = "latest"
_ARCHIVE_SECONDS = 90.0
_LIVING_CURE = (
    "Its members still run, and may complete the archive: check it with the playbook status, and run this again. "
    "Or set restore_target_time to one of these times:"
)
# PostgreSQL only knows that it has all commits up to a time when it sees a later one.
_END_SEGMENT = [
    "SET default_transaction_read_only = off",
    "SELECT pg_current_xact_id()",
    "SELECT pg_walfile_name(pg_switch_wal() - 1)",
]


def get_request(module: Module) -> dict[str, Any]:
    """``scope``: of one archive, or empty. ``target``: None for the end. Raises ModuleError."""
    options = module.params["restore"]
    try:
        target = parse_target_time(options["target_time"]) if options["target_time"] else None
    except ValueError:
        raise ModuleError(
            f"restore_target_time: {options['target_time']!r} is not a time with a zone. Write it as "
            "2026-12-24T18:30:00Z or 2026-12-24T19:30:00+01:00."
        ) from None
    scope = "" if options["backup"] == LATEST else options["backup"]
    return {"origin": f"{module.params['namespace']}/{options['origin']}", "scope": scope, "target": target}


def read_plan(module: Module, pod: Commands, request: Mapping[str, Any]) -> dict[str, Any]:
    """See ``plan`` in pod/backup_commands.py. Raises ModuleError."""
    folder = get_folder(module.params["backup"], request["origin"])
    try:
        return pod.run(backup_commands.plan, folder, request["scope"], request["target"], module.params["version"])
    except CommandError as problem:
        raise ModuleError(
            f"{request['origin']}: cannot read its backups in {pod.client.context}: {problem}. Check backup_s3, its "
            "Secret and postgresql_backup_key_file. Nothing was written."
        ) from problem


def list_times(plan: Mapping[str, Any]) -> list[str]:
    return format_table(describe_archives(plan["archives"])) if plan["archives"] else []


def choose_source(module: Module, clients: Mapping[str, Client], pod: Commands) -> dict[str, Any]:
    """The field ``restore`` of a Setup. Raises ModuleError if no backup reaches what was asked for."""
    request = get_request(module)
    awaited = None if module.check_mode else end_segment(module, clients, request)
    plans: list[dict[str, Any]] = []

    def find_missing() -> list[str]:
        plans[:] = [read_plan(module, pod, request)]
        return _find_missing_wal(plans[0], *awaited) if awaited else []

    missing = wait_until(find_missing, _ARCHIVE_SECONDS, module.display, subject=request["origin"])
    refusal = missing[0] if missing and request["target"] is None else plans[0].get("refusal")
    if refusal:
        times = list_times(plans[0])
        cure = "Set restore_target_time to one of these times:" if times else "Check its name and backup_s3."
        if missing and times:
            cure = _LIVING_CURE
        start = f"{request['origin']}: not restored, and nothing was written: {make_line(refusal)}. {cure}"
        raise ModuleError("\n  ".join([start, *times]))
    if module.check_mode:
        module.display(*list_times(plans[0]))
    return {"request": request, "source": plans[0]["source"], "attempt": secrets.token_hex(4)}


def _find_missing_wal(plan: Mapping[str, Any], scope: str, segment: int) -> list[str]:
    """Return what the members of a living origin may still add to the archive ``scope``, up to this segment."""
    archives = {name.rpartition("/")[2]: each for name, each in plan["archives"].items()}
    if scope not in archives or archives[scope]["last"] < segment:
        return ["its latest WAL is not in the store"]
    # After a failover, the WAL of the new primary can reach the store before that of the old one.
    if "refusal" in plan and not archives[scope]["is_whole"]:
        return [make_line(plan["refusal"])]
    return []


def end_segment(module: Module, clients: Mapping[str, Client], request: Mapping[str, Any]) -> tuple[str, int] | None:
    """If the origin lives, so that all its commits are archived. Returns its scope and that segment."""
    cluster = module.client().get(cluster_path(*request["origin"].split("/")))
    setup = get_setup(cluster) if cluster else None
    if not (cluster and setup and setup.backup_image) or setup.restore or request["scope"] not in ("", setup.scope):
        return None
    origin = parse_database(cluster, POSTGRESQL)
    for pod, report in read_reports(clients, origin).items():
        if report.is_primary and report.is_healthy:
            with suppress(ApiError, ValueError, IndexError):
                output = run_sql(clients[origin.get_context(pod)], origin.namespace, pod, _END_SEGMENT)
                return setup.scope, get_number(output.split()[-1])
    module.warn(f"{origin.key}: no primary responds, so its members may have commits that are not archived.")
    return None


def read_result(client: Client, database: Database, attempt: str) -> dict[str, Any]:
    """Of this attempt: see pod/recovery.py. Empty if it has none yet."""
    with suppress(ApiError, ValueError, TypeError, RecursionError):
        output = client.execute(database.namespace, database.pods[0], POSTGRESQL, ["cat", str(RESTORE_RESULT)], 30)[1]
        result = dict(json.loads(output))
        return result if result.get("attempt") == attempt else {}
    return {}


def await_data(module: Module, clients: Mapping[str, Client], database: Database, attempt: str) -> str:
    """Until it has an elected primary. Returns what it has reached. Raises ModuleError."""
    result, seconds, first = dict[str, Any](), module.params["restore"]["timeout"], database.placement[0]

    def find_missing() -> list[str]:
        reports = read_reports(clients, database).values()
        result.update(read_result(clients[first], database, attempt) if first in clients else {})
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
    return describe_last_commit(result.get("last_commit")) if result else "the time of its last commit is lost"
