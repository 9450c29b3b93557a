# Private to this collection.
"""Move the primary of a PostgreSQL to its home."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import object_path
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.leader import note_leader
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.leader import is_moved_away
from .._module import Module
from .._run_lock import make_lock
from .leader import Switchover
from .members import read_members
from .remains import read_setups
from .rules.changes import Members, ObservedMember, find_home_obstacle
from .rules.settings import POSTGRESQL
from .rules.setup import get_setup


def move_home(
    module: Module, clients: Mapping[str, Client], cluster: dict[str, Any], members: Members, lock: Callable[[], object]
) -> bool:
    """Switch the primary over to the member in its home, and return whether it has moved or would move.

    Nothing happens if the database has no home, or if the primary is there. An obstacle, such as a cordoned node or a
    person's switchover, is only displayed, and the result is False. ``members`` must just have been read. ``lock``
    takes the Lease before the switchover. Raises ApiError and ModuleError if the switchover fails.
    """
    database = parse_database(cluster, POSTGRESQL)
    home = get_setup(cluster).primary
    pod = next(iter(database.members_in(home)), "")
    if not pod or (members.primary and members.primary.pod == pod):
        return False
    is_cordoned = home in clients and _is_cordoned(clients[home], members.by_pod[pod])
    is_away = is_moved_away(module.client().get(object_path(cluster)) or cluster, home)
    if obstacle := find_home_obstacle(members, pod, is_cordoned=is_cordoned, is_moved_away=is_away):
        module.display(f"{database.key}: the primary does not move to {home}: {obstacle}")
        return False
    module.display(f"{database.key}: {'would ' if module.check_mode else ''}move the primary to {home}")
    if not module.check_mode:
        lock()
        move = Switchover(clients, database, requested=pod)
        choice = move.choose()
        if choice.problem:
            raise ModuleError(f"{database.key}: cannot move the primary to {home}: {choice.problem}. Run again later.")
        move.apply(choice)
    return True


def _is_cordoned(client: Client, member: ObservedMember) -> bool:
    """Return whether the node of a member's Pod is unschedulable.

    The result is False if the member has no Pod, or if its Pod has no node yet. Raises ApiError.
    """
    name = member.body["spec"].get("nodeName") if member.body else ""
    nodes = client.list("/api/v1/nodes", fields=f"metadata.name={name}") if name else []
    return any(node["spec"].get("unschedulable") for node in nodes)


def move_all_home(module: Module) -> bool:
    """Move the primary of each PostgreSQL to its home, even if a person's switchover has moved it away.

    The note of such a switchover is removed from the Cluster. A database without a home is skipped. Returns whether
    anything has changed, or would change in check mode. A primary that cannot move works where it is, so a failure is
    only a warning.
    """
    control = module.client()
    is_changed = False
    with ExitStack() as stack:
        lock = make_lock(module, stack)
        for key, setup in read_setups(control, module.spec.operator_namespace).items():
            try:
                if cluster := setup.primary and control.get(cluster_path(*key.split("/"))):
                    clients = connect_unmarked(module)
                    is_changed |= note_leader(module, cluster, setup.primary, setup.primary)
                    members = read_members(clients, parse_database(cluster, POSTGRESQL))
                    is_changed |= move_home(module, clients, cluster, members, lock)
            except (ApiError, ModuleError) as problem:
                module.warn(f"{key}: its primary was not moved to {setup.primary}, which site tries again: {problem}")
    return is_changed
