# Private to this collection.
"""Create a PostgreSQL from a backup, and continue such a restore if it was interrupted.

The field ``restore`` of the setup is set until the restore is finished.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from .._contexts import Contexts
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import object_path
from .._kubeblocks.cluster_copies import save_copies
from .._kubeblocks.coordinator import OpenCoordinator
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._module import Module, join_results
from .._spec.postgresql import PostgresqlSpec
from .backups import open_pod, read_store_settings
from .change import complete, lock_cluster
from .cluster import check_request, make_setup, plan_store, refuse, write_objects
from .links import connect_members
from .restore import await_data, get_request, get_restore_source, list_times, read_result
from .roll import SetupRoll
from .rules.backups import format_target_time, is_requested
from .rules.objects import render
from .rules.settings import POSTGRESQL
from .rules.setup import get_setup


def show_times(module: Module[PostgresqlSpec]) -> None:
    """Display the spans of time to which the backups in the store can be restored.

    A temporary Pod lists them in the first data plane that can read the store. A data plane that cannot only causes a
    warning. Raises ModuleError if the options are refused. Nothing happens if the options ask for no backups. If the
    settings of the store cannot be made, this only warns.
    """
    spec = module.spec
    setup = make_setup(module.spec, None, ())
    if not setup.backup_image:
        return
    refuse(module, check_request(module, setup), "restore")
    settings, findings = read_store_settings(module, Database(spec.namespace, spec.name, POSTGRESQL), setup)
    for finding in findings:
        module.warn(str(finding))
    if not settings:
        return
    for client in connect_unmarked(module).values():
        try:
            with open_pod(module, client, setup, settings) as pod:
                module.display(*list_times(module, pod) or ["the store has no backup"])
            return
        except (ApiError, ModuleError) as problem:
            module.warn(str(problem))


def check_restore(module: Module[PostgresqlSpec], cluster: Mapping[str, Any] | None) -> None:
    """Raise ModuleError if the option ``restore``, or its absence, does not fit the state of the database.

    With the option, it is raised for an invalid time, without a store, and for an existing database, unless that has an
    unfinished restore. Without the option, it is raised if the database has an unfinished restore. ``cluster`` is None
    if the database does not exist.
    """
    spec = module.spec
    key = spec.key
    unfinished = get_setup(cluster).restore if cluster else {}
    if not spec.restore:
        if unfinished:
            raise ModuleError(f"{key}: cannot change it: its restore is not finished. {_suggest(key, unfinished)}")
        return
    get_request(module)
    if not is_requested(spec.backup):
        raise ModuleError(f"{key}: cannot restore it without a store. Set backup_s3 and postgresql_backup_key_file.")
    if cluster and not unfinished:
        raise ModuleError(f"{key}: it exists, and a restore never overwrites. Set restore_name to a new name.")


def _suggest(key: str, unfinished: Mapping[str, Any]) -> str:
    """Return a sentence with the command that continues an unfinished restore.

    ``key`` is the ``namespace/name`` of the new database, and ``unfinished`` is the field ``restore`` of its setup. The
    sentence also offers to uninstall the database instead.
    """
    request = unfinished["request"]
    time = "" if request["target"] is None else f" -e restore_target_time={format_target_time(request['target'])}"
    options = f"-e restore_name={key.partition('/')[2]} -e restore_backup={request['scope'] or 'latest'}{time}"
    return f"Run restore -e kubeblocks_database={request['origin']} {options}, or uninstall it."


def continue_restore(
    module: Module[PostgresqlSpec],
    cluster: dict[str, Any],
    lock: Callable[[], object],
    open_coordinator: OpenCoordinator,
) -> dict[str, Any]:
    """Continue the unfinished restore of an existing Cluster, and return the result of the module.

    An attempt that has failed is followed by a new attempt, which may have another target time. This waits until the
    restore is finished, as ``finish_restore`` does, except in check mode. Raises ModuleError if an attempt with another
    request has begun and not failed, or if the restore fails.
    """
    database = parse_database(cluster, POSTGRESQL)
    setup = get_setup(cluster)
    client = Contexts(module.spec).client(database.placement[0])
    connect_members(module, connect_unmarked(module), cluster)
    if "error" in read_result(client, database, setup.restore["attempt"]):
        refuse(module, check_request(module, setup), "restore")
        setup, settings = plan_store(module, database, setup, "restore")
        rendering = render(database, setup, cluster["spec"]["terminationPolicy"])
        if not module.check_mode:
            lock_cluster(module, cluster, lock)
        write_objects(module, cluster, rendering, None, settings, open_coordinator)
        cluster = rendering.cluster
    elif setup.restore["request"] != get_request(module):
        raise ModuleError(f"{database.key}: another restore of it has begun. {_suggest(database.key, setup.restore)}")
    return {"changed": True} if module.check_mode else finish_restore(module, cluster, lock, open_coordinator)


def finish_restore(
    module: Module[PostgresqlSpec],
    cluster: dict[str, Any],
    lock: Callable[[], object],
    open_coordinator: OpenCoordinator,
) -> dict[str, Any]:
    """Wait until a restored PostgreSQL has its data and all members work, and remove ``restore`` from its setup.

    The database is also opened to clients. Returns the result of the module, whose ``summary`` says what was restored.
    Raises ModuleError if the restore fails or takes too long.
    """
    database = parse_database(cluster, POSTGRESQL)
    setup = get_setup(cluster)
    clients = connect_unmarked(module)
    save_copies(module, module.spec)
    summary = await_data(module, clients, database, setup.restore)
    patient = module.with_spec(replace(module.spec, wait_timeout=get_restore_source(module).timeout))
    completed = complete(SetupRoll(patient, clients, cluster, lock), is_new=True)
    finished = render(database, replace(setup, restore={}), cluster["spec"]["terminationPolicy"])
    written = write_objects(module, module.client().get(object_path(cluster)), finished, None, "", open_coordinator)
    module.display(summary)
    return join_results(completed, written, save_copies(module, module.spec), {"changed": True, "summary": summary})
