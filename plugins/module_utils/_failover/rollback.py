# Private to this collection.
"""Restore the marks from before a run, if that run fails or the operator does not work afterwards."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import NoReturn

from .._kube.errors import ApiError, ModuleError
from .._kubeblocks.marks import write_marks
from .._kubeblocks.operator import list_operator_deployments
from .._kubeblocks.rules.marks import MarkState
from .admission_policy import update_policy
from .operator_state import select_reachable
from .operator_update import AUTO
from .plan import FailoverPlan, make_event
from .pod_order import update_pod_order
from .rollout import RolloutStatus
from .stand_in_services import apply_stand_ins, plan_stand_ins


@contextmanager
def roll_back_on_error(plan: FailoverPlan) -> Iterator[None]:
    """Restore the marks from before this run if the block raises ApiError or ModuleError, and raise that again.

    If not everything can be restored, for example because the control plane does not respond, a ModuleError with the
    first error and those of the rollback is raised instead.
    """
    try:
        yield
    except (ApiError, ModuleError) as problem:
        problems = roll_back(plan)
        if problems:
            lines = "\n".join(f"  {line}" for line in problems)
            raise ModuleError(f"{problem}\nNot everything could be restored. Run again:\n{lines}") from problem
        raise


def undo_failed_rollout(plan: FailoverPlan, rollout: RolloutStatus, advice: str) -> NoReturn:
    """Restore the previous marks and raise ModuleError, because the operator does not work after its update.

    The marks are kept if this run has not changed them, or if another cluster has failed meanwhile. The previous marks
    would not help then, because the operator needs all clusters that are not marked. ``advice`` is a sentence for the
    message.
    """
    marked = ", ".join(plan.marked_after) or "no context"
    lost = _list_not_responding(plan)
    lines = [
        f"{plan.control_plane.context}: the operator does not work with {marked} marked, after "
        f"{plan.module.spec.watch_timeout} s: {'; '.join(rollout.missing) or 'no sign of work'}."
    ]
    if lost:
        lines[0] += f" It needs {', '.join(lost)}, which does not respond. The new marks were kept. Run failover."
    elif not (plan.to_mark or plan.to_unmark):
        lines[0] += f" The marks were kept. {advice}"
    elif problems := roll_back(plan):
        lines[0] += f" {advice} The previous marks could not be restored completely. Run again:"
        lines += [f"  {problem}" for problem in problems]
    else:
        lines[0] += f" The previous marks were restored ({', '.join(plan.marked_before) or 'none'}). {advice}"
    raise ModuleError("\n".join(lines), seconds=rollout.seconds)


def _list_not_responding(plan: FailoverPlan) -> list[str]:
    """Return the operator's contexts that do not respond now, except those that are marked or being unmarked."""
    needed = [name for name in plan.state.contexts if name not in (*plan.marked_after, *plan.to_unmark)]
    reachable = select_reachable(plan.clients, needed)
    return [name for name in needed if name not in reachable]


def roll_back(plan: FailoverPlan) -> list[str]:
    """Restore the marks from before this run, and return the message of each step that failed.

    The steps restore the record of marks, the operator's arguments, the stand-in Services, the order of Pod creation
    and the admission policy. Each step is tried even if an earlier step has failed.
    """
    before = ", ".join(plan.marked_before) or "none"
    plan.module.display(f"{plan.control_plane.context}: restoring the marks from before this run: {before}")
    problems = []
    for restore in (_restore_record, _restore_operator, _restore_stand_ins, _restore_pod_order, _restore_policy):
        try:
            restore(plan)
        except (ApiError, ModuleError) as problem:
            problems.append(str(problem))
    return problems


def _restore_record(plan: FailoverPlan) -> None:
    """Write the record of marks as it was before this run, and add the event ``restored`` to its history.

    A context that an interrupted run had begun to unmark is recorded as marked again.
    """
    event = make_event(plan.module, "restored", [*plan.to_mark, *plan.to_unmark])
    marks = {
        name: {**entry, "state": MarkState.MARKED} if name in plan.half_unmarked else entry
        for name, entry in plan.state.marks.items()
    }
    write_marks(plan.control_plane, plan.release.namespace, marks, [event])


def _restore_operator(plan: FailoverPlan) -> None:
    """Give the operator the list of disabled contexts from before this run, unless it still has that list."""
    before = plan.marked_before
    release = plan.release
    deployments = list_operator_deployments(plan.control_plane, release.namespace, release.release)
    if replace(plan.state, deployments=deployments).is_applied(before):
        return  # this run has not changed them, and somebody else may be upgrading the release
    release.set_disabled_contexts(release.choose_method(AUTO, before), before)


def _restore_stand_ins(plan: FailoverPlan) -> None:
    """Create and delete stand-in Services so that they fit the marks from before this run.

    Clusters that do not respond now are skipped.
    """
    before = plan.marked_before
    reachable = select_reachable(plan.clients, [name for name in plan.state.contexts if name not in before])
    steps = plan_stand_ins(reachable, plan.health.databases, before, plan.health.members).steps
    apply_stand_ins(plan.clients, steps, plan.state.recorded_uids)


def _restore_pod_order(plan: FailoverPlan) -> None:
    """Patch the order of Pod creation in the InstanceSets so that it fits the marks from before this run."""
    update_pod_order(plan.module, plan.control_plane, plan.get_affected_clusters(plan.marked_before))


def _restore_policy(plan: FailoverPlan) -> None:
    """Update or remove the admission policy so that it fits the marks from before this run."""
    before = plan.marked_before
    affected = plan.get_affected_clusters(before)
    former = plan.get_former_clusters(before)
    update_policy(plan.control_plane, before, affected, former)
