# Private to this collection.
"""Find out what happened to members while their context was marked, and to their Clusters."""

from __future__ import annotations

from functools import partial
from typing import Any

from .._engines import ETCD, get_engine
from .._etcd.members import read_start_failure
from .._kube.errors import ApiError
from .._kubeblocks.clusters import get_volume_templates
from .._kubeblocks.keeper_pod import has_ended
from .._kubeblocks.restores import list_old_members, read_restores
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.former_members import find_former_clusters
from .plan import FailoverPlan
from .rules.unmark import MemberTraces, ReturningMember, ReturnState, get_member_state

_IF_FILLED_BY_ITSELF = {ReturnState.EMPTY: ReturnState.NEVER_MADE, ReturnState.UNKNOWN: ReturnState.BEHIND}


def read_member_states(plan: FailoverPlan, context: str) -> tuple[list[ReturningMember], dict[str, int]]:
    """Return the state of each member in a returned context, and the number of voters of each of their databases.

    The numbers are in a dictionary by database, and are 0 if no member returned the member list. Databases without an
    engine in this collection are skipped. For a member that is not a healthy voter, its Pod and its volumes are read.
    Its state is unknown if that fails. If an engine fills empty volumes by itself, as PostgreSQL does, an empty disk
    counts as ``NEVER_MADE`` and an unknown state as ``BEHIND``, which users can accept.
    """
    members = []
    voters = {}
    restores = read_restores(plan.control_plane, plan.release.namespace)
    old_members = list_old_members(restores)
    for database in plan.health.databases.supported:
        pods = database.members_in(context)
        if not pods:
            continue
        member_list = plan.health.members.get(database.key, [])
        voters[database.key] = sum(1 for member in member_list if member["voter"])
        for pod in pods:
            was_given_up = (database.key, pod) in old_members
            try:
                read_traces = partial(_read_traces, plan, context, database, pod)
                state = get_member_state(pod, member_list, read_traces, was_given_up=was_given_up)
            except ApiError:
                state = ReturnState.UNKNOWN
            if get_engine(database.definition).fills_empty_volumes:
                state = _IF_FILLED_BY_ITSELF.get(state, state)
            former_voters = restores[database.key].get("voters", 0) if was_given_up else len(database.pods)
            members.append(ReturningMember(f"{database.key} {pod}", database.key, state, former_voters))
    return members, voters


def _read_traces(plan: FailoverPlan, context: str, database: Database, pod: str) -> MemberTraces:
    """Read what exists of a member's Pod and volumes, or raise ApiError if its context does not respond.

    The result also says whether the member existed when the context was marked, whether its Cluster was created again
    since, and for an etcd why it failed to start.
    """
    if context not in plan.clients:
        raise ApiError(context, "get", f"Pod {database.namespace}/{pod}", "the kubeconfig does not have this context")
    client = plan.clients[context]
    namespace_path = f"/api/v1/namespaces/{database.namespace}"
    pod_body = client.get(f"{namespace_path}/pods/{pod}")
    recorded = plan.state.marks.get(context, {}).get("databases", {}).get(database.key)
    names = [f"{template}-{pod}" for template in get_volume_templates(plan.health.databases, database)]
    claims = [client.get(f"{namespace_path}/persistentvolumeclaims/{name}") for name in names]
    is_etcd = get_engine(database.definition) is ETCD
    return MemberTraces(
        pod="" if pod_body is None else "ended" if has_ended(pod_body) else "there",
        claims=["" if claim is None else str(claim["status"].get("phase")) for claim in claims],
        # If the mark does not list the database, the member is assumed to have existed. In a new cluster it never did.
        was_recorded=not plan.state.is_replaced(context) and (recorded is None or pod in recorded.get("pods", [])),
        is_former=_is_former(plan, context, database),
        last_message=read_start_failure(client, pod_body) if pod_body and is_etcd else "",
    )


def _is_former(plan: FailoverPlan, context: str, database: Database) -> bool:
    """Return whether the Cluster of a database was deleted and created again since the context was marked.

    The objects in that context then belong to the deleted Cluster.
    """
    names = find_former_clusters(plan.state.marks, plan.health.databases.clusters or {}, [context])
    return f"{database.namespace}/{database.name}" in names


def remove_ended_pods(plan: FailoverPlan, context: str) -> None:
    """Delete the Pods of members in a context that have ended for good, so that KubeBlocks creates new ones.

    Databases without an engine in this collection are skipped. The Pods are deleted in check mode too. Raises ApiError.
    """
    client = plan.clients[context]
    for database in plan.health.databases.supported:
        for pod in database.members_in(context):
            path = f"/api/v1/namespaces/{database.namespace}/pods/{pod}"
            body = client.get(path)
            if body and has_ended(body):
                client.delete(path, uid=body["metadata"]["uid"])


def describe_changes_while_marked(plan: FailoverPlan, context: str) -> list[str]:
    """Return a line for each database of a context that was deleted, created again or changed since the mark.

    The UID and the generation of each Cluster are compared with those in the record of marks.
    """
    recorded: dict[str, Any] = plan.state.marks.get(context, {}).get("databases", {})
    clusters = plan.health.databases.clusters or {}
    lines = []
    for key, entry in recorded.items():
        metadata = (clusters.get(key.partition(" ")[0]) or {}).get("metadata")
        recorded_metadata = entry.get("cluster") or {}
        if metadata is None:
            lines.append(f"{key} was deleted while {context} was marked")
        elif metadata.get("uid") != recorded_metadata.get("uid"):
            lines.append(f"{key} was deleted and created again while {context} was marked")
        elif metadata.get("generation") != recorded_metadata.get("generation"):
            lines.append(f"{key} was changed while {context} was marked")
    return lines
