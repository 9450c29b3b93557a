# Private to this collection.
"""Lock out the member in a cluster that was replaced, before its successor gets the passwords.

See rules/fence.py for the danger.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kubeblocks.coordinator import OpenCoordinator
from .._kubeblocks.rules.cluster_object import parse_database
from .._module import Module
from .members import read_cluster_uids
from .passwords import make_password
from .patroni import run_sql
from .roll import MemberRoll
from .rotation import rotate_passwords
from .rules.accounts import OF_MEMBERS
from .rules.fence import find_obstacle, is_alone, list_replaced, make_end_of_senders
from .rules.settings import POSTGRESQL
from .rules.setup import get_setup


def fence_replaced_clusters(
    module: Module,
    clients: Mapping[str, Client],
    cluster: Mapping[str, Any],
    lock: Callable[[], object],
    open_coordinator: OpenCoordinator,
) -> dict[str, str]:
    """Lock out the members in clusters that were replaced, and return the next ``cluster_uids`` of the setup.

    The result has the identity of each member's cluster by context. To lock a member out, the other members get new
    passwords, and their replication to it is ended. Check mode only displays that.

    ``clients`` are those of the data planes that are not marked. If the fence cannot be made now, this only warns and
    returns the former identities, as long as the new clusters are marked, because they get no passwords then. Otherwise
    it raises ModuleError.
    """
    database = parse_database(cluster, POSTGRESQL)
    known = get_setup(cluster).cluster_uids
    present = read_cluster_uids(module, database)
    replaced = list_replaced(known, present)
    if not replaced:
        return {**known, **present}
    others = {context: client for context, client in clients.items() if context not in replaced}
    roll = MemberRoll(module, others, cluster, lock)
    members = roll.read()
    report = members.primary.report if members.primary else None
    pods = [pod for context in replaced for pod in database.members_in(context)]
    marked = [context for context in database.placement if context not in (*others, *replaced)]
    obstacle = find_obstacle(members, pods, marked)
    if obstacle or report is None:
        message = f"{database.key}: cannot lock out the old {', '.join(pods)}, so the new one must wait: {obstacle}."
        if clients.keys() & {*replaced}:
            raise ModuleError(f"{message} Then run site again.")
        module.warn(message)
        return dict(known)
    verb = "would lock" if module.check_mode else "lock"
    module.display(f"{database.key}: {verb} out the old {', '.join(pods)}, whose cluster was replaced")
    if not module.check_mode:
        lock_out(roll, pods, open_coordinator, is_confirmed=not is_alone(report))
    return {**known, **present}


def lock_out(roll: MemberRoll, pods: Sequence[str], open_coordinator: OpenCoordinator, *, is_confirmed: bool) -> None:
    """Change the passwords that the members share, and end the replication to the old members ``pods``.

    The new passwords are random, and only reach the clusters of ``roll``, which must leave out those of the old
    members. This takes the Lease, and must not be called in check mode. ``is_confirmed`` says whether a replica must
    have the new passwords. Raises ApiError and ModuleError.
    """
    rotate_passwords(
        roll, {account: make_password() for account in OF_MEMBERS}, open_coordinator, is_confirmed=is_confirmed
    )
    roll.read()
    primary = roll.await_primary("lock out the old member")
    # A replica would keep such a connection when it is promoted. A server that does not work has none.
    replicas = [pod for pod, report in roll.members.reports.items() if report.is_streaming]
    for pod in (primary.pod, *replicas):
        run_sql(roll.get_client(pod), roll.database.namespace, pod, [make_end_of_senders(pods)])
