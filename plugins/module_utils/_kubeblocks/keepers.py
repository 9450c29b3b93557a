# Private to this collection.
"""Create, pause, check and delete the keepers of databases.

keeper_pod.py says what a keeper does.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from .._findings import commands
from .._findings.finding import Finding, Severity, advise
from .._kube.client import Client
from .._kube.cluster_info import read_cluster_uid
from .._kube.errors import ApiError, ModuleError, get_reason
from .._kube.objects import (
    Change,
    await_deployment,
    collection_path,
    is_rolled_out,
    object_path,
    plan_changes,
    summarize_steps,
    write_steps,
)
from .._kube.ownership import FIELD_MANAGER, OWN_LABELS, make_selector, require_own_objects
from .._kube.parallel import query_all
from .._kube.wait import wait_until
from .._module import Module
from .._report import make_line
from .._spec.etcd import KeepersSpec
from .context_record import read_record
from .keeper_pod import PAUSED, Seen, Step, choose_step, is_ready, parse_problem, parse_saved
from .marks import connect_unmarked, read_unavailable_contexts
from .restores import Restores, is_interrupted, list_old_members, read_present_restores
from .roll import get_pod_path
from .rules.database import Database
from .rules.keepers import CONTAINER, KEEPER_LABEL, KINDS, get_keeper_name, make_keeper, parse_keeper, plan_pauses
from .rules.pod_settings import PodSettings, make_pod_settings
from .volumes import get_claim_path

_GIVEN_UP = "a restore has given up its data. Run failback if its cluster is marked, and then repair"
_BEING_GIVEN_UP = "a restore that gives up its data has not finished. If none is running, run restore again"
_PAUSE_SECONDS = 90.0  # for all requests to one cluster


class _KeeperPlan(NamedTuple):
    """Hold what the keeper of one database needs in one cluster."""

    client: Client
    database: Database
    changes: list[Change]
    starting: dict[str, Any] | None  # the Deployment to wait for, or None if the keeper already runs as it should


def _get_path(kind: str, namespace: str, name: str) -> str:
    """Return the API path of one of the objects of a keeper."""
    return f"{collection_path(KINDS[kind], kind, namespace)}/{name}"


def _read_data(client: Client, database: Database) -> dict[str, str] | None:
    """Return the data of the keeper's ConfigMap, or None if this cluster has no keeper of the database."""
    body = client.get(_get_path("ConfigMap", database.namespace, get_keeper_name(database)))
    return None if body is None else dict(body.get("data") or {})


def update_keepers(module: Module[KeepersSpec], databases: Sequence[Database]) -> dict[str, Any]:
    """Create or update the keepers of these databases in each unmarked data plane in which they have members.

    This also sets the pauses that the record of restores demands, and waits until each keeper runs and has saved the
    Pods. Returns ``changed``, ``objects`` and ``diff``. In check mode, nothing is written. Raises ApiError, and
    ModuleError if an object is foreign or a keeper does not work in time.
    """
    if not databases:
        return summarize_steps([])
    image = module.spec.image
    settings = make_pod_settings(module.spec)
    restores = read_present_restores(module.client(), module.spec.operator_namespace)
    clients = connect_unmarked(module).values()
    places = [(client, each) for each in databases for client in clients if each.members_in(client.context)]
    plans = [_plan_keeper(client, database, image, settings) for client, database in places]
    writes = [(plan.client, step) for plan in plans for step in plan.changes]
    result = summarize_steps([step for _client, step in writes])
    if not module.check_mode:
        write_steps(writes)
    for plan in plans:
        result["changed"] |= update_pauses(module, plan.client, plan.database, restores)
    if not module.check_mode:
        for plan in plans:
            if plan.starting:
                await_deployment(plan.client, plan.starting, module.spec.wait_timeout, module.display)
            _await_saved_pods(module, plan.client, plan.database)
    return result


def _plan_keeper(client: Client, database: Database, image: str, settings: PodSettings) -> _KeeperPlan:
    """Return the changes that a keeper's objects need in one cluster, and the Deployment to wait for afterwards.

    ``starting`` of the plan is None if the keeper already runs as it should. Nothing is written. Raises ModuleError if
    one of the objects is foreign.
    """
    desired = make_keeper(database, client.context, image, settings)
    observed = [client.get(object_path(body)) for body in desired]
    require_own_objects(client.context, observed)
    changes = plan_changes(observed, desired, FIELD_MANAGER)
    deployment = observed[-1]
    is_running = not changes and deployment is not None and is_rolled_out(deployment)
    return _KeeperPlan(client, database, changes, None if is_running else desired[-1])


def _list_pauses(database: Database, restores: Restores) -> dict[str, str]:
    """Map the Pod of each member that must not start with its old data to the reason, as a text.

    These are the members that a finished restore has given up and that still have their data, and those that an
    interrupted restore is giving up.
    """
    restore = restores.get(database.key)
    pending = restore["given_up"] if restore and is_interrupted(restore) else {}
    given_up = [pod for key, pod in list_old_members(restores) if key == database.key]
    return dict.fromkeys(given_up, _GIVEN_UP) | dict.fromkeys(pending, _BEING_GIVEN_UP)


def follow_restores(
    module: Module, control_plane: Client, databases: Sequence[Database], clients: Mapping[str, Client]
) -> dict[str, Client]:
    """Pause the keepers for members that a restore has given up, and resume them for the other members.

    In a marked cluster, this also deletes the Pods of paused members that have not started yet. A cluster that does not
    respond or is not the recorded one is skipped, and one that fails later causes a warning. In check mode, nothing is
    written.

    Returns those ``clients`` whose clusters have members of these databases and respond, even if they were skipped.
    Raises ApiError for the control plane, and ModuleError if one of its records is invalid.
    """
    namespace = module.spec.operator_namespace
    restores = read_present_restores(control_plane, namespace)
    recorded = read_record(control_plane, namespace) or {}
    marked = read_unavailable_contexts(control_plane, namespace)
    contexts = [name for name in clients if any(each.members_in(name) for each in databases)]
    uids, _unreachable = query_all(contexts, lambda context: read_cluster_uid(clients[context]), _PAUSE_SECONDS)

    def update(context: str) -> None:
        """Update the pauses in one context, and if it is marked, delete the pending Pods of paused members."""
        client = clients[context]
        for database in databases:
            update_pauses(module, client, database, restores)
            if context in marked and not module.check_mode:
                withdraw_pods(module, client, database, restores)

    known = [context for context, uid in uids.items() if uid == recorded.get(context, {}).get("uid")]
    _updated, problems = query_all(known, update, _PAUSE_SECONDS)
    for context, problem in problems.items():
        module.warn(
            f"{context}: cannot update the pauses of its keepers: {get_reason(problem)}. A member that was given up "
            "may start there with its old data. Run again."
        )
    return {context: clients[context] for context in uids}


def withdraw_pods(module: Module, client: Client, database: Database, restores: Restores) -> None:
    """Delete the Pending Pods in one data plane of the members that a restore has given up or is giving up.

    Such a Pod would start with old data, which nobody can reach before it starts. A Pod stays if its claim is missing
    or is being deleted, because the volume would go with the Pod. Each deletion is displayed. This deletes in check
    mode too. Raises ApiError.
    """
    paused = _list_pauses(database, restores)
    for member in database.members_in(client.context):
        pod = client.get(get_pod_path(database, member)) if member in paused else None
        if not pod or pod["status"].get("phase") != "Pending" or "deletionTimestamp" in pod["metadata"]:
            continue
        claim = client.get(get_claim_path(database, member))
        if claim and "deletionTimestamp" not in claim["metadata"]:  # otherwise the volume would go with the Pod
            module.display(f"{client.context}: delete the Pod of {member}, which would start with its old data")
            client.delete(get_pod_path(database, member), uid=pod["metadata"]["uid"])


def update_pauses(module: Module, client: Client, database: Database, restores: Restores) -> bool:
    """Pause a database's keeper in one data plane for the members that a restore gives up, and resume it for others.

    A paused keeper neither deletes nor creates the member's Pod, so the member does not start with its old data. This
    patches the keeper's ConfigMap, except in check mode, and displays each change. Returns whether a pause had to
    change, which is never so in a cluster without a keeper. Raises ApiError.
    """
    data = _read_data(client, database)
    if data is None:
        return False
    patch = plan_pauses(data, database.members_in(client.context), _list_pauses(database, restores))
    for key, reason in patch.items():
        verb = f"{'would ' if module.check_mode else ''}{'pause' if reason else 'resume'}"
        module.display(f"{client.context}: {verb} the keeper of {key.removesuffix(PAUSED)}")
    if patch and not module.check_mode:
        client.patch(_get_path("ConfigMap", database.namespace, get_keeper_name(database)), {"data": patch})
    return bool(patch)


def _await_saved_pods(module: Module, client: Client, database: Database) -> None:
    """Wait until the keeper has saved the present Pods, which also shows that it may use its API server.

    Raises ApiError, and ModuleError if that takes longer than the option ``wait_timeout``.
    """

    def find_missing() -> list[str]:
        data = _read_data(client, database) or {}
        unsaved = []
        for member in database.members_in(client.context):
            claim = client.get(get_claim_path(database, member))
            pod = client.get(get_pod_path(database, member))
            if choose_step(Seen(claim, pod, parse_saved(data, member), is_paused=False)) is Step.SAVE:
                unsaved.append(f"{client.context}: the keeper has not saved the Pod of {member}")
        return unsaved

    timeout = module.spec.wait_timeout
    if missing := wait_until(find_missing, timeout, module.display, subject=database.key):
        raise ModuleError(
            f"{missing[0]} after {timeout} s. Check the log of Deployment {database.namespace}/"
            f"{get_keeper_name(database)}, and that no NetworkPolicy keeps it from the API server. Then run again."
        )


def check_keeper(client: Client, database: Database, *, is_marked: bool) -> list[Finding]:
    """Return warnings for ``status`` if a database's keeper in one data plane is paused, missing or does not work.

    A keeper does not work if it has no ready Pod, or if its log ends with a warning. There is also a warning for each
    member whose PersistentVolumeClaim is being deleted. In a marked cluster, only pauses are reported. The list is
    empty for a data plane without a member. Raises ApiError.
    """
    members = database.members_in(client.context)
    if not members:
        return []
    context = client.context
    warn = partial(Finding, subject=database.key, severity=Severity.WARN)
    data = _read_data(client, database) or {}
    findings = []
    for member in members:
        if member + PAUSED in data:
            message = f"the keeper in {context} is paused for {member}: {make_line(data[member + PAUSED])}"
            findings.append(warn("status.keeper_paused", message=message))
    if is_marked:
        return findings
    name = get_keeper_name(database)
    deployment = client.get(_get_path("Deployment", database.namespace, name))
    if not (data and deployment):
        message = f"{context} has no keeper, so only the operator replaces its Pods there"
        findings.append(advise("status.keeper", database.key, message, commands.SITE))
    elif not deployment["status"].get("readyReplicas"):
        cure = f"Check Deployment {database.namespace}/{name}"
        findings.append(warn("status.keeper", message=f"the keeper in {context} does not run", remediation=cure))
    elif problem := _read_problem(client, database.namespace, deployment):
        message = f"the keeper in {context} {problem}"
        cure = "Remove that cause. If it lacks rights, run site"
        findings.append(warn("status.keeper", message=message, remediation=cure, command=commands.SITE))
    for member in members:
        if _has_deleted_claim(client, database, member):
            message = (
                f"the volume claim of {member} in {context} is being deleted, so the keeper does not replace its Pod"
            )
            impact = "its data goes with that Pod, unless you give its PersistentVolume the reclaim policy Retain"
            findings.append(warn("status.claim_deleted", message=message, impact=impact))
    return findings


def _has_deleted_claim(client: Client, database: Database, member: str) -> bool:
    """Return whether a member's claim has been deleted, and only lasts as long as its Pod. Raises ApiError."""
    claim = client.get(get_claim_path(database, member))
    return claim is not None and "deletionTimestamp" in claim["metadata"]


def _read_problem(client: Client, namespace: str, deployment: Mapping[str, Any]) -> str:
    """Return the warning with which the log of a keeper's first ready Pod ends, or "" if it ends with none.

    A keeper that does not reach its API server can report that in no other way. The result is also "" if no Pod of
    ``deployment`` is ready, or if the log cannot be read. Raises ApiError.
    """
    path = collection_path("v1", "Pod", namespace)
    for pod in client.list(path, labels=make_selector(deployment["spec"]["selector"]["matchLabels"])):
        if "deletionTimestamp" in pod["metadata"] or not is_ready(pod):
            continue
        with suppress(ApiError):  # the credential may not read logs
            log = client.get_text(f"{path}/{pod['metadata']['name']}/log?container={CONTAINER}&tailLines=1")
            return make_line(parse_problem(log))
    return ""


def delete_keeper(client: Client, database: Database) -> None:
    """Delete all objects of a database's keeper in one data plane, except objects without the label of a keeper.

    The keeper's Pod loses its rights at once. Raises ApiError.
    """
    namespace = database.namespace
    name = get_keeper_name(database)
    for kind in KINDS:
        body = client.get(_get_path(kind, namespace, name))
        if body and KEEPER_LABEL in (body["metadata"].get("labels") or {}):
            client.delete(_get_path(kind, namespace, name), uid=body["metadata"]["uid"], propagation="Background")


def list_keepers(client: Client) -> list[Database]:
    """Return the databases that have a keeper in this data plane.

    Only the namespace, the name and the component of each database are set. Raises ApiError.
    """
    selector = f"{make_selector(OWN_LABELS)},{KEEPER_LABEL}"
    found = client.list(collection_path("v1", "ConfigMap"), metadata_only=True, labels=selector)
    return [parse_keeper(body["metadata"]) for body in found]
