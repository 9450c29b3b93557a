# Private to this collection.
"""Mark contexts as unavailable, in the steps that docs/reference/playbooks.md describes for ``failover``.

If a run is killed, the next run finishes its work.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from typing import Any

from .._contexts import Contexts
from .._engines import get_engine
from .._findings.finding import Finding, select_blocking
from .._health.observe import HealthReport, format_verdicts
from .._health.rules.verdict import Health
from .._kube.client import Client
from .._kube.cluster_info import note_response
from .._kube.errors import ApiError, ModuleError, get_reason
from .._kube.objects import Change, Removal
from .._kube.parallel import query_all
from .._kubeblocks.former_members import find_former_pods, make_findings
from .._kubeblocks.marks import Marks, write_marks
from .._kubeblocks.roll import get_pod_path
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.marks import MarkState
from .._kubeblocks.rules.quorum import Safety, calculate_quorum
from .._kubeblocks.volumes import get_claim_path
from .._module import Module
from .._spec.failover import FailoverSpec
from . import admission_policy
from .mark_record import make_marks
from .operator_state import make_facts, select_reachable
from .operator_update import HELM, UpdateMethod
from .plan import (
    FailoverPlan,
    collect_health,
    describe_refusals,
    list_unverified,
    open_plan,
    report_refusals,
    report_rollout,
    require_valid_options,
    wait_for_operator,
)
from .pod_order import apply_pod_order, plan_pod_order
from .returning import connect_survivors
from .rollback import roll_back_on_error, undo_failed_rollout
from .rules.mark import MAINTENANCE, check_mark
from .rules.missing_pods import Survivors, is_restored_by_mark
from .stand_in_services import StandInPlan, apply_stand_ins, plan_stand_ins
from .tokens import create_new_tokens, store_new_tokens

_QUERY_TIMEOUT = 6.0
_ADVICE = "Check the operator's log. It cannot work while a dead context is not marked."
_NO_POLICY = (
    "this API server does not support ValidatingAdmissionPolicy, so changes that marked contexts would miss are not "
    "prevented"
)
_SECONDS = 120.0  # for all databases, which are queried at once


def mark_contexts(module: Module[FailoverSpec]) -> dict[str, Any]:
    """Mark the requested contexts as unavailable, or all dead contexts if none is named.

    Before any check, this updates the links between the unmarked clusters, so even a refused run may write to clusters.
    If the health check leads to no refusal, it renews the operator's tokens that are overdue or revoked, and for
    maintenance moves the leaders away. It then writes the record of marks, the admission policy and the stand-in
    Services, updates the operator and the order of Pod creation, and waits until the operator works. Check mode and
    simulations only report. Returns the result of the module ``context_mark``.

    Raises ModuleError with all refusals that were not accepted, or if the operator does not work afterwards. After a
    failed update, the previous marks are as a rule restored.
    """
    require_valid_options(module)
    is_reconnected = connect_survivors(module)
    health = collect_health(module)
    with open_plan(module, health) as plan:
        _require_verdicts(plan)
        method, method_problem = _choose_method(plan)
        refusals = _check(plan, method_problem)
        result = _report(plan, refusals, method)
        _require_accepted(plan, refusals, result)
        is_renewed = not module.spec.simulate and store_new_tokens(plan, create_new_tokens(plan))
        result["leaders"] = move_leaders(plan)
        update = _plan_update(plan)
        result |= _describe_update(plan, update, result)
        result["changed"] |= is_reconnected or is_renewed
        _warn_of_unverified(plan, result["unverified"])
        if plan.marked_after and not (module.check_mode or module.spec.simulate):
            marks = make_marks(plan, method, update.stand_ins.listed, refusals)
            if update.is_needed:
                _apply(plan, method, update, marks)
            result |= _wait_and_record(plan, marks)
        return result


def _require_verdicts(plan: FailoverPlan) -> None:
    """Raise ModuleError if the user names no context, and every verdict is UNKNOWN because this host's query failed.

    If this host can ask no member at all, "no cluster is dead" would only mean that nothing is known.
    """
    problems = plan.health.samples[-1]["problems"]
    verdicts = plan.health.verdicts
    is_blind = all(verdict.verdict == Health.UNKNOWN and context in problems for context, verdict in verdicts.items())
    if verdicts and is_blind and not plan.module.spec.names:
        lines = "\n".join(f"  {context}: {problems[context]}" for context in verdicts)
        raise ModuleError(
            "cannot check whether clusters are dead, because no command can be run in any member from this host. "
            "Nothing was written. If the clusters are only slow, run again with -e kubeblocks_request_timeout=10. "
            f"Otherwise repair that first, or name the dead clusters in failover_names:\n{lines}"
        )


def list_undecided(plan: FailoverPlan) -> list[str]:
    """Return ``context: verdict: reason`` for each context that stays unmarked and is UNKNOWN or OBSERVER_ISOLATED.

    The list is empty if the user has named the contexts, because the run then does not look for dead ones.
    """
    return [
        f"{context}: {verdict.verdict}: {verdict.message}"
        for context, verdict in plan.health.verdicts.items()
        if verdict.verdict in (Health.UNKNOWN, Health.OBSERVER_ISOLATED)
        and not (plan.module.spec.names or context in plan.marked_after)
    ]


def _warn_of_unverified(plan: FailoverPlan, lines: Sequence[str]) -> None:
    """Show each of ``lines``, the things that could not be checked, as a warning if a context gets a new mark.

    Check mode never queries a Pod of the control plane, so it does not warn of that.
    """
    if not plan.to_mark:
        return
    expected = plan.health.no_pod_reason if plan.module.check_mode else ""
    for line in lines:
        if not expected or not line.endswith(expected):
            plan.module.warn(f"{line}.")


@dataclass(frozen=True)
class _Update:
    """Hold what a failover must write besides the operator's arguments."""

    stand_ins: StandInPlan
    policy_steps: Sequence[Change | Removal]
    is_policy_supported: bool
    pod_order: Mapping[str, Mapping[str, Any]]  # the patches of InstanceSets, by path
    is_needed: bool  # whether anything must be written at all


def _choose_method(plan: FailoverPlan) -> tuple[UpdateMethod, str]:
    """Return how to update the operator, and the reason why that is impossible, or "" if it is possible.

    If the operator is up to date, the method is the one in the record of marks. Otherwise Helm may be run as a dry run.
    An update is impossible if, for example, Helm was requested and cannot be used, which raises no error here.
    """
    if plan.state.is_applied(plan.marked_after) or not plan.marked_after:
        record = plan.state.marks.get(plan.marked_after[0], {}) if plan.marked_after else {}
        return UpdateMethod(str(record.get("engine", HELM)), str(record.get("behind", "")), {}, {}), ""
    try:
        return plan.release.choose_method(plan.module.spec.method, plan.marked_after), ""
    except ModuleError as problem:
        return UpdateMethod(HELM, str(problem), {}, {}), str(problem)


def _check(plan: FailoverPlan, method_problem: str) -> list[Finding]:
    """Collect the facts for a planned failover and return its refusals, including the accepted risks.

    The list is empty if no context would be marked. A line is displayed for each database that only lacks Pods, and so
    is not refused for its quorum. ``method_problem`` says why the operator cannot be updated, which is a refusal too,
    or is "".
    """
    if not plan.marked_after:
        return []
    may_be_control_plane = Contexts(plan.module.spec).may_be_control_plane
    facts = make_facts(plan.state, plan.health, plan.marked_after, method_problem, may_be_control_plane)
    restored = list_restored_by_mark(plan.health, plan.clients, plan.marked_after)
    plan.module.display(*(f"{key} only lacks Pods, which the operator creates after the mark" for key in restored))
    facts = replace(facts, restored_by_mark=restored)
    # Check mode creates no Pod in the control plane, and lists that as unverified.
    if plan.module.check_mode and plan.module.spec.in_cluster == "always":
        facts = replace(facts, has_control_plane_view=True)
    return check_mark(plan.marked_after, facts, plan.module.spec.purpose)


def _require_accepted(plan: FailoverPlan, refusals: Sequence[Finding], result: Mapping[str, Any]) -> None:
    """Raise ModuleError with the module's result if there is a refusal that the user has not accepted."""
    refused = select_blocking(refusals, plan.module.spec.accept)
    if refused:
        names = ", ".join(plan.to_mark or plan.marked_after)
        raise ModuleError(
            f"{names}: not marked, and nothing was written:\n{report_refusals(plan.module, refused)}", **result
        )


def _plan_update(plan: FailoverPlan) -> _Update:
    """Plan the stand-in Services, the admission policy and the patches of InstanceSets that the marks need.

    Nothing is written. ``is_needed`` of the result is also True if only the operator or the record of marks is out of
    date, and is always False if no context would be marked.
    """
    client = plan.control_plane
    marked = plan.marked_after
    reachable = select_reachable(plan.clients, [name for name in plan.state.contexts if name not in marked])
    stand_ins = plan_stand_ins(reachable, plan.health.databases, marked, plan.health.members)
    is_supported = admission_policy.is_supported(client)
    affected = plan.get_affected_clusters(marked)
    policy_steps: Sequence[Change | Removal] = []
    if marked and is_supported:
        policy_steps = admission_policy.plan_policy(client, marked, affected, plan.get_former_clusters(marked))
    pod_order = plan_pod_order(plan.module, client, affected)
    unrecorded = [name for name in marked if plan.state.marks.get(name, {}).get("state") != MarkState.MARKED]
    has_changes = unrecorded or stand_ins.steps or policy_steps or pod_order or not plan.state.is_applied(marked)
    return _Update(stand_ins, policy_steps, is_supported, pod_order, is_needed=bool(marked and has_changes))


def _describe_update(plan: FailoverPlan, update: _Update, result: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keys ``changed``, ``stand_ins``, ``unverified`` and ``diff`` of the module's result.

    ``changed`` says whether the update is needed, and is False in a simulation. ``unverified`` is that of ``result``
    with the problems of the stand-in Services and a lack of support for admission policies. ``diff`` has the marked
    contexts before and after.
    """
    unsupported = [] if update.is_policy_supported else [_NO_POLICY]
    return {
        "changed": update.is_needed and not plan.module.spec.simulate,
        "stand_ins": list(update.stand_ins.listed),
        "unverified": [*result["unverified"], *update.stand_ins.missing, *unsupported],
        "diff": {"before": {"marked": plan.state.marked}, "after": {"marked": list(plan.marked_after)}},
    }


def _apply(plan: FailoverPlan, method: UpdateMethod, update: _Update, marks: Marks) -> None:
    """Write the record of marks, the admission policy and the stand-in Services, and then update the operator.

    If one of these steps fails, or a context to mark responds again, the state from before this run is restored and the
    error is raised. Afterwards the order of Pod creation is patched. This function does not wait for the operator.
    """
    # With very many databases these objects can be too large. Then nothing must be written.
    write_marks(plan.control_plane, plan.release.namespace, marks, dry_run=True)
    admission_policy.apply_steps(plan.control_plane, update.policy_steps, dry_run=True)
    with roll_back_on_error(plan):
        write_marks(plan.control_plane, plan.release.namespace, marks)
        admission_policy.apply_steps(plan.control_plane, update.policy_steps)
        apply_stand_ins(plan.clients, update.stand_ins.steps, plan.state.recorded_uids)
        if not plan.state.is_applied(plan.marked_after):
            _require_unreachable(plan)
            plan.release.set_disabled_contexts(method, plan.marked_after)
    apply_pod_order(plan.module, plan.control_plane, update.pod_order)


def _require_unreachable(plan: FailoverPlan) -> None:
    """Raise ModuleError if a context to mark responds again, after it did not during the health check.

    A context may have returned since then, because Helm's dry run and the stand-in Services can take minutes. Nothing
    is checked for maintenance.
    """
    if plan.module.spec.purpose == MAINTENANCE:
        return
    unreachable = [name for name in plan.to_mark if name in plan.health.unreachable_from_host]
    responding = set[str]()
    query_all(unreachable, lambda name: note_response(plan.clients[name], name, responding), _QUERY_TIMEOUT)
    if responding:
        raise ModuleError(
            f"{', '.join(sorted(responding))}: cannot mark this context: its API server responds again, "
            "and did not during the health check. Run again if it fails again."
        )


def _wait_and_record(plan: FailoverPlan, marks: Marks) -> dict[str, Any]:
    """Wait until the operator works, record the marks as complete, and return the report of the rollout.

    ``marks`` is the record to write, in which the marked contexts get the state ``MARKED``. If the operator does not
    work, the marks of this run are as a rule removed, and ModuleError is raised.
    """
    rollout = wait_for_operator(plan, plan.marked_after)
    if not rollout.succeeded:
        undo_failed_rollout(plan, rollout, _ADVICE)
    completed = {name: {**marks[name], "state": MarkState.MARKED} for name in plan.marked_after}
    write_marks(plan.control_plane, plan.release.namespace, marks | completed)
    return report_rollout(plan, rollout)


def _report(plan: FailoverPlan, refusals: Sequence[Finding], method: UpdateMethod) -> dict[str, Any]:
    """Display the verdicts, each database's remaining quorum and the refusals, and return them as a module result.

    The result also names the ``marked`` and ``newly_marked`` contexts, the ``method`` and the ``blockers``, and has the
    displayed lines as ``table``. ``refused`` says whether a refusal is not accepted, and ``changed`` is False.
    """
    health = plan.health
    marked = plan.marked_after
    quorums = {key: state.as_dict() for key in health.members if (state := health.quorum_without(key, marked))}
    lines = format_verdicts(health.verdicts)
    lines += [f"{key} with {', '.join(marked) or 'nothing'} marked: {quorums[key]['message']}" for key in quorums]
    former = find_former_pods(plan.clients, plan.state.marks, health.databases.clusters or {})
    lines += [str(finding) for finding in make_findings(former, {})]
    lines += describe_refusals(plan.module, refusals)
    lines += [f"method: {method.name}{f' ({method.reason})' if method.reason else ''}"] if plan.to_mark else []
    plan.module.display(*lines)
    return {
        "changed": False,
        "marked": list(marked),
        "newly_marked": list(plan.to_mark),
        "undecided": list_undecided(plan),
        "verdicts": {context: asdict(verdict) for context, verdict in health.verdicts.items()},
        "quorums": quorums,
        "refusals": [refusal.as_dict() for refusal in refusals],
        "refused": bool(select_blocking(refusals, plan.module.spec.accept)),
        "method": method.name,
        "why_not_helm": method.reason,
        "blockers": _list_blockers(plan, refusals, quorums, method),
        "unverified": list_unverified(health, marked),
        "table": lines,
    }


def _list_blockers(
    plan: FailoverPlan, refusals: Sequence[Finding], quorums: Mapping[str, Mapping[str, Any]], method: UpdateMethod
) -> list[str]:
    """Return a line for each thing that would get in the way of a real failover, or could not be checked.

    These are all refusals, also accepted ones, each quorum that is not ``SAFE``, the reason why Helm is not used, and
    what the health check could not verify. ``quorums`` maps each database to its QuorumState as a dictionary.
    """
    lines = [str(refusal) for refusal in refusals]
    lines += [f"{key}: {quorum['message']}" for key, quorum in quorums.items() if quorum["verdict"] != Safety.SAFE]
    lines += [f"Helm cannot write the mark: {method.reason}"] if method.reason else []
    return lines + list_unverified(plan.health, plan.marked_after)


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

    The leader may stay if it is in no context that is marked after this run. Check mode only says what would move.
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


def list_restored_by_mark(health: HealthReport, clients: Mapping[str, Client], marked: Sequence[str]) -> list[str]:
    """Return the keys of the databases that cannot write now, and will when these contexts are marked.

    Such a database, or its coordinator, has members with a volume but without a Pod. The operator creates those Pods as
    soon as the marks let it work again.
    """
    databases = {each.key: each for each in health.databases.supported}
    clusters = health.databases.clusters or {}
    restored = []
    for key, database in databases.items():
        state = health.quorum_without(key, marked)
        if state and state.verdict != Safety.LOST:
            continue
        cluster = clusters[f"{database.namespace}/{database.name}"]
        coordinator_key = get_engine(database.definition).get_coordinator(cluster)
        if coordinator_key and coordinator_key not in databases:
            continue
        coordinator = _count_survivors(health, clients, databases[coordinator_key], marked) if coordinator_key else None
        if is_restored_by_mark(_count_survivors(health, clients, database, marked), coordinator):
            restored.append(key)
    return restored


def _count_survivors(
    health: HealthReport, clients: Mapping[str, Client], database: Database, marked: Sequence[str]
) -> Survivors:
    """Count the members of a database that run, or only lack a Pod, in the reachable and unmarked clusters.

    Returns Survivors, which has the two numbers separately, and also says whether the database has a quorum without the
    contexts ``marked``. The Pod and the volume of each member that does not run are read from its cluster.
    """
    views = health.samples[-1]["members"].get(database.key, {})
    away = {*marked, *health.unreachable}
    pods = [pod for pod in database.pods if database.get_context(pod) in clients.keys() - away]
    running = [pod for pod in pods if pod in views and views[pod]["voters"]]
    without_pod = [pod for pod in pods if pod not in running and _lacks_only_pod(clients, database, pod)]
    has_quorum = calculate_quorum(health.members.get(database.key, []), marked).verdict != Safety.LOST
    return Survivors(database.replicas, has_quorum, len(running), len(without_pod))


def _lacks_only_pod(clients: Mapping[str, Client], database: Database, pod: str) -> bool:
    """Return whether a member has an intact volume and no Pod, or False if its cluster does not answer.

    The volume is intact if its claim is Bound and is not being deleted. ``clients`` is keyed by context.
    """
    client = clients[database.get_context(pod)]
    with suppress(ApiError):
        claim = client.get(get_claim_path(database, pod))
        is_intact = claim and claim["status"].get("phase") == "Bound" and "deletionTimestamp" not in claim["metadata"]
        return bool(is_intact) and client.get(get_pod_path(database, pod)) is None
    return False
