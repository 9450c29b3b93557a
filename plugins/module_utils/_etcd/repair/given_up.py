# Private to this collection.
"""Keep the members that a restore has given up from serving their old data when they return.

They may still be a majority of their old etcd. Then they would elect a leader, and answer clients. So they are started
without data, until the playbook ``repair`` adds them to the new etcd.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass

from ..._kube.client import Client
from ..._kube.cluster_info import read_cluster_uid
from ..._kube.errors import ApiError, ModuleError
from ..._kube.parallel import query_all
from ..._kube.wait import wait_until
from ..._kubeblocks.clusters import list_clusters, split_databases
from ..._kubeblocks.context_record import read_record
from ..._kubeblocks.keeper_pod import has_ended
from ..._kubeblocks.keepers import follow_restores
from ..._kubeblocks.marks import read_unavailable_contexts
from ..._kubeblocks.restores import (
    Restore,
    Restores,
    get_finished,
    is_interrupted,
    make_interruption_error,
    read_restores,
    select_present,
    write_restore,
)
from ..._kubeblocks.rules.database import Database, get_pod_of_claim
from ..._module import Module
from ..._run_lock import hold_lock
from ..etcdctl import AGENT_CONTAINER, ETCD_CONTAINER, SHORT_GRACE, MemberPod, choose_container
from ..rules.cluster_object import ETCD
from .disks import prevent_start, read_disks, set_aside
from .open_log import read_open_log
from .rules.disk import Disk
from .rules.given_up import EMPTY, OLD, REPAIRED, UNCLEAR, Traces, find_state

_SECONDS = 90.0
_DISK_SECONDS = 15.0
_END_SECONDS = 10.0


@dataclass(frozen=True)
class _Member:
    """Name one member of a restored database."""

    database: str  # the database's key in the record of restores
    namespace: str
    pod: str
    context: str

    def __str__(self) -> str:
        return f"{self.context} {self.namespace}/{self.pod}"


@dataclass(frozen=True)
class _Found:
    """Hold what exists of a member of a restored database, and the means to change its disk."""

    traces: Traces
    pod: MemberPod | None = None  # None if the Pod does not exist, or cannot be read
    disk: Disk | None = None  # None if the disk does not exist, or cannot be read


def set_old_data_aside(
    module: Module,
    control_plane: Client,
    clients: Mapping[str, Client],
    *,
    returning: Collection[str] = (),
) -> list[str]:
    """Rename the old data of all members that a restore has given up, and keep their etcd from starting.

    The data stays in their volumes. Returns ``context namespace/pod`` of each member whose data was set aside, or would
    be in check mode. If any database was restored, it holds the Lease, and updates the keepers and the record of
    restores. Clusters that do not respond are skipped.

    ``returning`` has the contexts whose marks are about to be removed. Raises ModuleError if a member there may still
    start with old data. For other such members it only warns.
    """
    namespace = module.spec.operator_namespace
    if not read_restores(control_plane, namespace):
        return []
    with nullcontext() if module.check_mode else hold_lock(module, control_plane, namespace, []):
        return _set_aside_all(module, control_plane, clients, returning)


def _set_aside_all(
    module: Module, control_plane: Client, clients: Mapping[str, Client], returning: Collection[str]
) -> list[str]:
    """Find the given-up members with old data, set that data aside, and update the record of restores.

    Returns ``context namespace/pod`` of each of these members. Their etcd is ended and kept from starting. The keepers
    are updated too, and entries of deleted Clusters are dropped from the record of restores. Check mode changes
    nothing. If a member's data is unclear or cannot be set aside, this warns, or raises ModuleError if the member is in
    a ``returning`` context.
    """
    namespace = module.spec.operator_namespace
    databases, records, former = _read_present(control_plane, namespace)
    if not module.check_mode:
        for key in former:
            write_restore(control_plane, namespace, key, None)
    restores = {key: finished for key, restore in records.items() if (finished := get_finished(restore))}
    if not restores:
        return []
    recorded = {context: entry["uid"] for context, entry in (read_record(control_plane, namespace) or {}).items()}
    restored = [database for database in databases if database.key in restores]
    # The keepers are paused first, or one could start a member with its old data after it was found without a Pod.
    responding = follow_restores(module, control_plane, restored, clients)
    found = _find_members(restored, responding, recorded)
    states = _find_states(found, restores, read_unavailable_contexts(control_plane, namespace))
    old = [member for member, state in states.items() if state == OLD]
    if not module.check_mode:
        _started, failed = query_all(old, lambda member: _start_without_data(found[member]), _SECONDS)
        states |= dict.fromkeys(failed, UNCLEAR)
        _update_record(control_plane, namespace, states)
        follow_restores(module, control_plane, restored, responding)
    _report(module, found, states, returning)
    return [str(member) for member, state in states.items() if state == OLD]


def _read_present(control_plane: Client, namespace: str) -> tuple[Sequence[Database], Restores, list[str]]:
    """Return all etcds, the recorded restores whose Clusters still exist, and the keys of the other restores.

    If a Cluster was deleted, or created again, its old Pods are orphans. All three parts are empty if no restore is
    recorded.
    """
    restores = read_restores(control_plane, namespace)
    if not restores:
        return (), {}, []
    clusters = list_clusters(control_plane)
    present = select_present(restores, clusters)
    former = [key for key in restores if key not in present]
    return split_databases(clusters, (ETCD,)).supported, present, former


def _find_members(
    databases: Sequence[Database], clients: Mapping[str, Client], recorded: Mapping[str, str]
) -> dict[_Member, _Found]:
    """Return what exists of each member of these databases in the clusters that respond.

    ``recorded`` has the identity of each context. In a cluster with another identity, a member has neither Pod nor
    volume. Members in clusters that do not respond, or that ``clients`` lacks, are missing from the result. A member
    that cannot be read counts as having a Pod with unknown data.
    """
    members = [
        _Member(database.key, database.namespace, pod, database.get_context(pod))
        for database in databases
        for pod in database.pods
        if database.get_context(pod) in clients
    ]

    def find(member: _Member) -> _Found:
        client = clients[member.context]
        if read_cluster_uid(client) != recorded.get(member.context):  # raises ApiError if it does not respond
            return _Found(Traces(has_pod=False, has_volume=False))
        try:
            return _find_member(client, member)
        except ApiError, ModuleError:
            return _Found(Traces(has_pod=True))

    return query_all(members, find, _SECONDS)[0]


def _find_member(client: Client, member: _Member) -> _Found:
    """Find out whether a member has a Pod and a volume, and which etcd its data belongs to. Raises ApiError.

    etcd writes its cluster ID into its WAL, so the ID is known even if etcd does not run. The result also has the Pod
    and the disk, as far as they can be read. ``traces.data`` is "" without data, and None if there is no Pod or the
    disk cannot be read within 15 seconds. A Pod that has ended counts as missing.
    """
    body = client.get(f"/api/v1/namespaces/{member.namespace}/pods/{member.pod}")
    if body is None or has_ended(body):
        return _Found(Traces(has_pod=False, has_volume=_has_volume(client, member)))
    pod = MemberPod(client, member.namespace, member.pod, choose_container(body, AGENT_CONTAINER))
    disks = {}

    def find_missing() -> list[str]:
        disks.update(read_disks({member.pod: pod})[0])
        return [] if disks else ["the addon is just writing its configuration"]

    if not pod.container or wait_until(find_missing, _DISK_SECONDS, pause=0.5):
        return _Found(Traces(has_pod=True), pod)
    disk = disks[member.pod]
    # etcd goes on when its data is renamed, until it is restarted.
    data = disk.cluster_id or _read_running_id(pod)
    return _Found(Traces(has_pod=True, data=data), pod, disk)


def _has_volume(client: Client, member: _Member) -> bool:
    """Check whether a PersistentVolumeClaim exists for the Pod of a member."""
    claims = client.list(f"/api/v1/namespaces/{member.namespace}/persistentvolumeclaims", metadata_only=True)
    return any(get_pod_of_claim(claim["metadata"]) == member.pod for claim in claims)


def _read_running_id(pod: MemberPod) -> str:
    """Return the cluster ID of the data that the etcd in a Pod has open, or "" if it does not run or has none.

    Raises ApiError if that is still not clear after ten seconds.
    """
    path = f"/api/v1/namespaces/{pod.namespace}/pods/{pod.name}"
    end = time.monotonic() + _END_SECONDS
    while True:
        body = pod.client.get(path)
        if body is None or choose_container(body) != ETCD_CONTAINER:
            return ""
        try:
            log = read_open_log(pod)
        except ApiError:
            if time.monotonic() > end:
                raise
            # Without data, etcd ends soon after each start. The status of its Pod shows that a little later.
            time.sleep(0.5)
        else:
            return log.cluster_id if log else ""


def _find_states(
    found: Mapping[_Member, _Found], restores: Mapping[str, Restore], marked: Collection[str]
) -> dict[_Member, str]:
    """Return, by member, the state of those in ``found`` that a restore has given up, such as OLD or REPAIRED.

    The other members are left out, and only show whether the new etcd still has its data. ``restores`` is by the key of
    the database, and ``marked`` has the marked contexts.
    """
    new_ids = {key: restore["new_id"] for key, restore in restores.items()}
    going_on = {member.database for member, each in found.items() if each.traces.data == new_ids[member.database]}
    return {
        member: find_state(
            each.traces,
            new_ids[member.database],
            is_marked=member.context in marked,
            goes_on=member.database in going_on,
        )
        for member, each in found.items()
        if member.pod in restores[member.database]["given_up"]
    }


def _start_without_data(found: _Found) -> None:
    """Rename a member's data, block its data folder, and end its etcd. Raises ApiError.

    The member then waits until it is added to an etcd. Nothing is done if ``found`` has no Pod or no disk.
    """
    if found.pod and found.disk:
        set_aside(found.pod, found.disk)
        prevent_start(found.pod, found.disk)  # or it could join other members with old data
        found.pod.restart_etcd(SHORT_GRACE)


def _update_record(control_plane: Client, namespace: str, states: Mapping[_Member, str]) -> None:
    """Note in the record of restores which given-up members have no old data any more, and drop repaired members.

    Members in the state OLD or EMPTY are added to ``emptied``, so the data of the former must be set aside before.
    Members in the state REPAIRED are removed from ``given_up``. An entry is only written if it changes.
    """
    for database in {member.database for member in states}:
        restore = read_restores(control_plane, namespace)[database]
        finished = get_finished(restore)
        if finished is None:
            continue
        own = {member.pod: state for member, state in states.items() if member.database == database}
        given_up = {pod: context for pod, context in finished["given_up"].items() if own.get(pod) != REPAIRED}
        emptied = {*finished.get("emptied", []), *(pod for pod, state in own.items() if state in (OLD, EMPTY))}
        after: Restore = {**finished, "given_up": given_up, "emptied": sorted(emptied & given_up.keys())}
        if after != {"emptied": [], **finished}:
            write_restore(
                control_plane, namespace, database, after if restore["finished"] else {**restore, "before": after}
            )


def _report(
    module: Module, found: Mapping[_Member, _Found], states: Mapping[_Member, str], returning: Collection[str]
) -> None:
    """Show which members had old data, and warn about the members whose data is unclear.

    Raises ModuleError instead of the warning if such a member is in a ``returning`` context.
    """
    verb = "would start" if module.check_mode else "started"
    for member, state in states.items():
        if state == OLD:
            module.display(
                f"{verb} {member} without its old data, which is kept in its volume. Run repair to add it again"
            )
    unclear = [member for member, state in states.items() if state == UNCLEAR]
    if not unclear:
        return
    message = (
        f"{', '.join(map(str, unclear))}: cannot check whether they have old data, because their Pods do not run yet, "
        "or no member with the new data responds. They were given up, so they must not answer clients. Run again later."
    )
    for old_id in sorted({data for member in unclear if (data := found[member].traces.data)}):
        message += (
            " If the members with the new data are lost for good, run repair with repair_cluster_id set to "
            f"{int(old_id):x}."
        )
    if any(member.context in returning for member in unclear):
        raise ModuleError(message)
    module.warn(message)


def require_finished_restores(
    module: Module, control_plane: Client, clients: Mapping[str, Client], *, have_returned: bool = False
) -> None:
    """Raise ModuleError if a restore was interrupted, and its source member already uses the restored data.

    If the lost members were connected again then, both etcds would accept writes. As long as the source has its old
    data, the lost members may return, and so end the restore.

    ``have_returned`` says that the lost members vote again. Then any interrupted restore raises the error, because the
    next run of ``restore`` has to remove what is left of it. Without ``have_returned``, a source member that cannot be
    read, or whose cluster is not in ``clients``, raises no error.
    """
    databases, restores, _former = _read_present(control_plane, module.spec.operator_namespace)
    for database in databases:
        restore = restores.get(database.key)
        if restore is None or not is_interrupted(restore):
            continue
        context = database.get_context(restore["source"])
        if have_returned or (context in clients and _uses_new_data(clients[context], database, restore)):
            raise make_interruption_error(database.key, restore)


def _uses_new_data(client: Client, database: Database, restore: Restore) -> bool:
    """Check whether the source member of a restore has data of another etcd than before, or False if unknown."""
    source = _Member(database.key, database.namespace, restore["source"], client.context)
    try:
        running_id = _read_running_id(MemberPod(client, source.namespace, source.pod))
        return (running_id or _find_member(client, source).traces.data) not in ("", None, restore["cluster_id"])
    except ApiError, ModuleError:
        return False
