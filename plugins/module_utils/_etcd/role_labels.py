# Private to this collection.
"""Give the Pods of an etcd the role labels that the operator has missed.

A member reports its role only once, by an Event, and Kubernetes deletes an Event after an hour. If the operator has not
worked for that long, a Pod keeps a wrong label, or has none. Without the label, KubeBlocks shows the Cluster as Failed
for good.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import NamedTuple

from .._kube.client import Client
from .._kube.cluster_info import require_cluster_uid
from .._kube.errors import ApiError, get_reason
from .._kube.parallel import query_all
from .._kubeblocks.context_record import read_record
from .._kubeblocks.keeper_pod import ROLE_LABEL
from .._kubeblocks.members import query_member
from .._kubeblocks.roll import get_pod_path
from .._kubeblocks.rules.database import Database
from .._module import Module
from .members import read_member
from .rules.cluster_object import ETCD
from .rules.members import choose_new_role_label

_MEMBER_SECONDS = 8.0  # for the answer of one member
_CLUSTER_SECONDS = 60.0  # for all members of one database in one cluster
# KubeBlocks asks a member every five seconds, and only reports a change. So it would never correct a label that was
# written for a role that has lasted less than that.
_SETTLE_SECONDS = 10.0


class _NewLabel(NamedTuple):
    """Hold the role label that a Pod should get, and the resourceVersion at which the Pod had another one."""

    role: str
    pod_version: str


def update_role_labels(module: Module, clients: Mapping[str, Client], databases: Sequence[Database]) -> bool:
    """Label each working member of these etcds as leader or follower, and return whether a Pod's label was wrong.

    A wrong label is only patched, and only counts, if it is still wrong after a wait of ten seconds. Check mode writes
    nothing. ``clients`` has the data planes that are not marked. Those that the record of contexts lacks are skipped,
    and a failure in one is a warning. Raises ApiError for the control plane.
    """
    if not databases:
        return False
    record = read_record(module.client(), module.spec.operator_namespace) or {}

    def update(context: str) -> bool:
        client = clients[context]
        uid = record[context]["uid"]
        members = [(database, member) for database in databases for member in database.members_in(context)]
        changes = [_update_label(module, client, uid, database, member) for database, member in members]
        return any(changes)

    recorded = [context for context in clients if context in record]
    changes, problems = query_all(recorded, update, _CLUSTER_SECONDS * len(databases))
    for context, problem in problems.items():
        module.warn(
            f"{context}: cannot correct the role labels of etcd: {get_reason(problem).rstrip('.')}. If KubeBlocks "
            "shows a Cluster as Failed, run site."
        )
    return any(changes.values())


def _update_label(module: Module, client: Client, cluster_uid: str, database: Database, member: str) -> bool:
    """Correct the role label of one member if it stays wrong for ten seconds, and return whether it was corrected.

    This sleeps for that time, and displays the correction. In check mode it returns True without writing. The result is
    False if the Pod is changed or deleted just before the write. Raises ApiError, and ModuleError if the context does
    not lead to the cluster with ``cluster_uid``.
    """
    first = _read_new_label(client, database, member)
    if first is None:
        return False
    time.sleep(_SETTLE_SECONDS)
    new = _read_new_label(client, database, member)
    if new is None or new.role != first.role:
        return False
    require_cluster_uid(client, cluster_uid, "label a Pod")
    if not module.check_mode:
        # The Pod was read before the member was asked. So with its version, a newer label of the operator stays.
        metadata = {"resourceVersion": new.pod_version, "labels": {ROLE_LABEL: new.role}}
        try:
            client.patch(get_pod_path(database, member), {"metadata": metadata})
        except ApiError as problem:
            if problem.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
                raise
            return False
    verb = "would label" if module.check_mode else "label"
    module.display(f"{client.context}: {verb} the Pod of {member} as {new.role}, which the operator has missed")
    return True


def _read_new_label(client: Client, database: Database, member: str) -> _NewLabel | None:
    """Ask a member for its role, and return the label that its Pod should get, with the Pod's resourceVersion.

    Returns None if the label is right, if there is no Pod, or if the role is not certain because the member does not
    answer or has no quorum. Raises ApiError.
    """
    pod = client.get(get_pod_path(database, member))
    role = choose_new_role_label(query_member(client, pod, ETCD, read_member, _MEMBER_SECONDS)) if pod else ""
    return _NewLabel(role, pod["metadata"]["resourceVersion"]) if role else None
