# Private to this collection.
"""Move the leaders of databases away from contexts that are about to be marked for maintenance."""

from __future__ import annotations

from .._engines import get_engine
from .._kube.errors import ModuleError, get_reason
from .._kube.parallel import query_all
from .._kubeblocks.rules.database import Database
from .plan import FailoverPlan
from .rules.mark import MAINTENANCE

_SECONDS = 120.0  # for all databases, which are queried at once


def move_leaders(plan: FailoverPlan) -> list[str]:
    """Move the leader of each database out of the contexts that are about to be marked for maintenance.

    Returns a line for each leader that was moved, or could not be moved. Check mode only says what would move. Nothing
    happens for another purpose than maintenance, or in a simulation.

    A failure is a warning and does not prevent the mark. The database then elects a new leader itself when the cluster
    stops, which takes an etcd about two seconds. Whether it can do so was checked before.
    """
    spec = plan.module.spec
    if spec.purpose != MAINTENANCE or spec.simulate or not plan.to_mark:
        return []
    databases = {
        database.key: database
        for database in plan.health.databases.supported
        if any(database.members_in(context) for context in plan.to_mark)
    }
    lines, problems = query_all(databases, lambda key: _move_leader(plan, databases[key]), _SECONDS)
    for key, problem in problems.items():
        plan.module.warn(
            f"{key}: its leader was not moved, so writes may stop for some seconds when the cluster stops: "
            f"{get_reason(problem).rstrip('.')}. To try again, run switchover with "
            f"switchover_avoid: [{', '.join(plan.to_mark)}]."
        )
    moved = [line for line in lines.values() if line]
    plan.module.display(*moved)
    return moved + [f"{key}: its leader was not moved: {get_reason(problem)}" for key, problem in problems.items()]


def _move_leader(plan: FailoverPlan, database: Database) -> str:
    """Move the leader of one database out of the marked contexts, and return a line about it, or "" if it may stay.

    Raises ApiError or ModuleError if the leader has to move and cannot.
    """
    move = get_engine(database.definition).leader_move(
        plan.clients, database, plan.state.marked, avoided=plan.marked_after
    )
    choice = move.choose()
    if choice.problem:
        raise ModuleError(choice.problem)
    if not choice.target:
        return ""
    if plan.module.check_mode:
        return f"{database.key}: the leader would move from {choice.leader} to {choice.target}"
    return f"{database.key}: the leader moved from {choice.leader} to {move.apply(choice).leader}"
