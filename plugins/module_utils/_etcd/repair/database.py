# Private to this collection.
"""Repair an etcd: its missing Kubernetes objects, its volumes, its members and its space."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ..._contexts import Contexts
from ..._kube.client import Client
from ..._kube.cluster_info import read_cluster_uid
from ..._kube.errors import ApiError, ModuleError
from ..._kubeblocks.clusters import cluster_path
from ..._kubeblocks.context_record import read_record
from ..._kubeblocks.credentials import read_credentials
from ..._kubeblocks.keepers import follow_restores
from ..._kubeblocks.marks import read_unavailable_contexts
from ..._kubeblocks.missing_objects import create_missing_objects, describe_copy, find_missing_objects
from ..._kubeblocks.restores import (
    Restore,
    get_finished,
    is_interrupted,
    make_interruption_error,
    read_restore,
    read_restores,
    write_restore,
)
from ..._kubeblocks.rules.database import Database
from ..._module import Module
from ..._run_lock import hold_lock
from ..._spec.operations import RepairSpec
from ..._spec.shared import SharedSpec
from .given_up import set_old_data_aside
from .observe import Observation, Observer
from .repair import Repair, await_quorum
from .rules.report import describe_step, find_open_problems, format_members, format_steps, list_marked
from .rules.state import EtcdFacts
from .rules.steps import Step, plan_steps
from .space import free_space
from .volumes import describe_volume, plan_volumes, replace_volume, require_unneeded_volume

_MAKE_ROOM = "compact the history, defragment each member, and clear the alarm"


def repair_database(module: Module[RepairSpec], database: Database) -> dict[str, Any]:
    """Show a plan for the repair of an etcd, and carry it out under the Lease, except in check mode.

    The repair sets aside the old data of given-up members, creates missing objects, replaces the requested volumes,
    lets broken members join again, and frees space if etcd is full or the option ``compact`` is set.

    Returns ``changed``, the ``steps`` in words, the lines of the ``table`` that was shown, ``diff``, and the Pods that
    were ``left_out`` because their clusters are marked. Raises ApiError, and ModuleError if there is no quorum or some
    members cannot be repaired.
    """
    spec = module.spec
    client = module.client()
    observer = _make_observer(client, spec, database)
    aside = _set_old_data_aside(module, client, observer)
    observation = await_quorum(module, observer)
    steps, facts = plan_steps(observation.facts)
    missing = find_missing_objects(module, client, observer.available_clients, observer.database)
    copies = [describe_copy(context, body) for context, body in missing]
    volumes = plan_volumes(module, client, observer, observation)
    for pod in list(volumes)[:1]:
        require_unneeded_volume(observer, observation.facts, pod)
    copies += [describe_volume(pod, size) for pod, size in volumes.items()]
    done = copies + [describe_step(step) for step in steps]
    done += [_MAKE_ROOM] if observation.is_full or spec.compact else []
    result = _show_plan(module, observation, steps, copies)
    if not module.check_mode and (done or find_open_problems(facts)):
        try:
            with hold_lock(module, client, spec.operator_namespace, [spec.operator_release]):
                done, facts = _repair(module, client, observer, observation)
        finally:
            _set_old_data_aside(module, client, observer)  # again, to drop repaired members from the restore's entry
    if spec.cluster_id and not module.check_mode:
        with hold_lock(module, client, spec.operator_namespace, []):
            _settle_restore(client, spec, observer, facts)
            follow_restores(module, client, [observer.database], observer.clients)
    result |= {"changed": bool(aside + done), "steps": aside + done}
    problems = find_open_problems(facts)
    if problems and not (module.check_mode and copies):  # a member may only wait for these objects
        lines = "\n".join(f"  {line}" for line in problems)
        raise ModuleError(f"{observer.database.key}: these members cannot be repaired now:\n{lines}", **result)
    return result


def _make_observer(client: Client, spec: RepairSpec, database: Database) -> Observer:
    """Return an Observer for the module's options, the marks and the database's last restore.

    It leaves out the marked contexts, except those in the option ``marked``. It keeps the etcd that the option
    ``cluster_id`` names, or else that of a restore with given-up members. No member is asked yet. Raises ModuleError if
    the last restore was interrupted and no cluster ID is chosen. Also raises ModuleError if the cluster ID is not
    hexadecimal, or if a marked context that is to be repaired does not lead to the recorded cluster.
    """
    clients = Contexts(spec).clients()
    cluster = client.get(cluster_path(database.namespace, database.name), missing_ok=False)
    restore = read_restore(client, spec.operator_namespace, database.key, cluster["metadata"]["uid"])
    if restore and is_interrupted(restore) and not spec.cluster_id:
        raise make_interruption_error(database.key, restore)
    finished = get_finished(restore)
    _require_recorded(client, clients, spec)
    marked = read_unavailable_contexts(client, spec.operator_namespace)
    return Observer(
        clients,
        database,
        [context for context in marked if context not in spec.marked],
        read_credentials(spec.credentials_secret),
        _read_chosen_id(spec) or (finished["new_id"] if finished else ""),
        unmanaged=marked,
        keeps_data=finished is not None or is_interrupted(restore),
    )


def _read_chosen_id(spec: RepairSpec) -> str:
    """Convert the hexadecimal option ``cluster_id`` to the decimal form that etcd returns, or "" if it is unset.

    Raises ModuleError if the option is not a hexadecimal number.
    """
    try:
        return str(int(spec.cluster_id, 16)) if spec.cluster_id else ""
    except ValueError as problem:
        raise ModuleError(f"cluster_id: {spec.cluster_id!r} is not a hexadecimal number.") from problem


def _set_old_data_aside(module: Module[RepairSpec], client: Client, observer: Observer) -> list[str]:
    """Set aside the old data of members that a restore has given up, and return a line for each of them.

    Such members must not go on with their old data when they return. Nothing is done if a person has chosen a cluster
    ID, or if this etcd has neither given-up members nor an interrupted restore. Otherwise the given-up members of all
    etcds are handled, and not only those of this etcd.
    """
    spec = module.spec
    if not observer.keeps_data or spec.cluster_id:
        return []
    members = set_old_data_aside(module, client, observer.clients)
    return [f"{member}: start it without its old data, which is kept in its volume" for member in members]


def _settle_restore(client: Client, spec: SharedSpec, observer: Observer, facts: EtcdFacts) -> None:
    """Write the etcd that a person has chosen into the record of restores, with the unhealthy members as given up.

    That may be another etcd than the last restore has made, and members that are not there yet may return with other
    data. If all members are healthy, the restore is dropped from the record. Nothing is written if the record has no
    restore of this etcd.
    """
    namespace = spec.operator_namespace
    key = observer.database.key
    restore = read_restores(client, namespace).get(key)
    if restore:
        missing = {member.pod: member.context for member in facts.members if not member.is_healthy}
        settled: Restore = {**restore, "finished": True, "given_up": missing, "new_id": observer.cluster_id}
        write_restore(client, namespace, key, {**settled, "emptied": []} if missing else None)


def _require_recorded(client: Client, clients: Mapping[str, Client], spec: RepairSpec) -> None:
    """Raise ModuleError if a marked context that is to be repaired does not lead to the recorded cluster.

    These are the contexts in the option ``marked``. Each must be in ``clients``, and have the identity that the record
    of contexts has for it. The function ``verify_identity`` does not check marked contexts, because usually nothing is
    written to them.
    """
    record = read_record(client, spec.operator_namespace) or {}
    for context in spec.marked:
        recorded = record.get(context, {}).get("uid")
        if context not in clients or not recorded or read_cluster_uid(clients[context]) != recorded:
            raise ModuleError(
                f"{context}: cannot repair members there: it is not the cluster that was recorded under this name. "
                "Correct the context in the kubeconfig, or the name in repair_marked."
            )


def _repair(
    module: Module[RepairSpec], control: Client, observer: Observer, planned: Observation
) -> tuple[list[str], EtcdFacts]:
    """Create missing objects, replace volumes, repair members and free space.

    Returns a line for each thing that was done, and the state after it. ``planned`` is the observation from which the
    plan was made. The members are observed again, because another run may have ended since. The caller holds the Lease.
    Space is only freed if etcd is full or the option ``compact`` is set. A full etcd also gets that attempt if the
    repair of a member fails. Raises ApiError and ModuleError.
    """
    created = create_missing_objects(module, control, observer.available_clients, observer.database)
    volumes = plan_volumes(module, control, observer, planned)
    for pod, size in volumes.items():
        replace_volume(module, control, observer, pod, size)
        joining = Repair(module, observer, planned, await_quorum(module, observer), module.spec.wait_timeout)
        created += [describe_volume(pod, size), *joining.run()]
    repair = Repair(module, observer, planned, await_quorum(module, observer), module.spec.wait_timeout)
    try:
        done = created + repair.run()
    except ApiError, ModuleError:
        if repair.observation.is_full:  # allow writes again, and report the first error
            with suppress(ApiError, ModuleError):
                free_space(module, repair.observation)
        raise
    if repair.observation.is_full or module.spec.compact:
        done += free_space(module, repair.observation)
    return done, repair.observation.facts


def _show_plan(
    module: Module, observation: Observation, steps: Sequence[Step], copies: Sequence[str]
) -> dict[str, Any]:
    """Display a table of the members and the plan of a repair, and return them as part of the module's result.

    ``copies`` has the lines about missing objects and new volumes, which precede the ``steps``. The result has the
    displayed lines as ``table``, the Pods in marked clusters as ``left_out``, and a ``diff`` with the members before
    and the plan after.
    """
    members = format_members(observation.facts)
    plan = [*copies, *format_steps(steps)]
    if observation.is_full:
        members.append("The database has reached its quota, and refuses writes")
    module.display(*members, *plan)
    return {
        "left_out": list_marked(observation.facts),
        "table": members + plan,
        "diff": {"before": "\n".join(members), "after": "\n".join(plan)},
    }
