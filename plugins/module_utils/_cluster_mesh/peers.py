# Private to this collection.
"""Find the clusters that must be disconnected from the mesh, because they are marked and dead."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from .._contexts import Contexts
from .._health.rules.verdict import Health
from .._kube.client import Client
from .._kube.cluster_info import read_cluster_uid
from .._kube.parallel import query_with_retry
from .._kubeblocks.context_record import read_record
from .._kubeblocks.keeper_pod import has_ended
from .._kubeblocks.marks import get_active_marks, read_marks
from .._kubeblocks.restores import find_given_up, list_old_members, read_restores
from .._kubeblocks.rules.marks import MarkState


def find_disconnected(
    control_plane: Client,
    namespace: str,
    contexts: Contexts,
    members: Iterable[str],
    assume_dead: Collection[str] = (),
) -> tuple[list[str], list[str]]:
    """Return the clusters to disconnect from the mesh, and the dead ones that have returned but are still marked.

    Both lists have host names from ``members``, the clusters of the mesh. ``namespace`` is the operator's. Raises
    ApiError if the control plane cannot be read.

    A cluster is dead if it was marked with the verdict DEAD, is marked and has members that a restore gave up, or is in
    ``assume_dead``. One whose API server alone was down stays connected, because its members still vote.

    A dead cluster is in the second list, and not in the first, if it responds now, is the one that was marked, and has
    no Pod of a member that was given up. Through such a Pod, clients would reach a second etcd with old data.
    """
    marks = read_marks(control_plane, namespace)
    restores = read_restores(control_plane, namespace)
    given_up = find_given_up(restores)
    old_members = list_old_members(restores)
    # The verdict of an interrupted failover is old: the cluster may have recovered.
    found_dead = {
        context
        for context, entry in marks.items()
        if entry.get("verdict") == Health.DEAD and entry["state"] != MarkState.MARKING
    }
    dead = {*get_active_marks(marks)} & (found_dead | given_up)
    dead |= set(assume_dead)
    dead_members = [name for name in members if contexts[name].context in dead]
    record = (read_record(control_plane, namespace) or {}) if dead_members else {}

    def known(name: str) -> Any:
        context = contexts[name].context
        return (marks.get(context, {}).get("identity") or record.get(context) or {}).get("uid")

    def has_returned(name: str) -> bool:
        client = contexts.client(name)
        pods = [member for member, context in old_members.items() if context == contexts[name].context]
        return read_cluster_uid(client) == known(name) and not any(_has_pod(client, *member) for member in pods)

    answers = query_with_retry(dead_members, has_returned, 2 * contexts.timeout)
    returned = [name for name, is_back in answers.items() if is_back]
    return [name for name in dead_members if name not in returned], returned


def _has_pod(client: Client, database: str, pod: str) -> bool:
    """Return whether a Pod exists in the namespace of a database, and has not ended.

    ``database`` is its key in the record of restores, which begins with ``namespace/``.
    """
    body = client.get(f"/api/v1/namespaces/{database.partition('/')[0]}/pods/{pod}")
    return body is not None and not has_ended(body)
