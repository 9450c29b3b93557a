# Private to this collection.
"""Remove the marks of contexts that have returned, for the playbook ``failback``.

A run checks that the contexts have returned, handles orphans, updates the operator, and waits until all members vote.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any, NamedTuple

from .._contexts import Contexts
from .._engines import dismiss_member
from .._etcd.engine import finish_return, prepare_return
from .._findings.finding import Finding, select_blocking
from .._health.control_plane_probe import ControlPlaneProbe
from .._health.observe import format_verdicts
from .._health.rules.member_probe import merge_member_views
from .._health.sample import HealthSampler
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.wait import wait_until
from .._kubeblocks.clusters import Databases
from .._kubeblocks.former_members import stop_former_members
from .._kubeblocks.keepers import delete_keeper, list_keepers
from .._kubeblocks.marks import read_unavailable_contexts, write_marks
from .._kubeblocks.rules.marks import MarkState
from .._module import Module
from .._postgresql.home import move_all_home
from .._spec.failover import FailoverSpec
from .admission_policy import update_policy
from .member_states import describe_changes_while_marked, remove_ended_pods
from .operator_state import select_reachable
from .operator_update import UpdateMethod
from .orphans import adopt_orphans, delete_orphans, list_kubeblocks_objects, read_clusters
from .plan import (
    FailoverPlan,
    collect_health,
    describe_refusals,
    list_unverified,
    make_control_plane_client,
    make_event,
    open_plan,
    report_refusals,
    report_rollout,
    require_valid_options,
    wait_for_operator,
)
from .pod_order import plan_pod_order, update_pod_order
from .returning import describe_returning, reconnect
from .rollback import roll_back_on_error, undo_failed_rollout
from .rules.orphans import Orphan, find_orphans
from .rules.unmark import ADOPT, DELETE, check_unmark, remove_kind
from .stand_in_services import StandInPlan, apply_stand_ins, plan_stand_ins
from .tokens import create_new_tokens, store_new_tokens

_PAUSE = 2.0
_ANSWER_SECONDS = 20.0
_NO_ANSWER = " (unknown, because it has not answered)"
_ADVICE = "Check the operator's log, and whether Pods of the control plane can reach the clusters that have returned."
# After a long cut, TCP only tries the old connections of the members again every two minutes.
_RECONNECT_SECONDS = 150
OrphansByContext = Mapping[str, Sequence[Orphan]]


class _AbsentVoter(NamedTuple):
    """Describe a member that does not vote in a quorum of its database."""

    name: str  # its database and its Pod, such as "etcd/one one-etcd-1"
    has_answered: bool  # it runs, and has no quorum
    is_unknown: bool  # its cluster has not answered


def unmark_contexts(module: Module[FailoverSpec]) -> dict[str, Any]:
    """Remove the marks of the requested contexts, or of all marked contexts if none is named.

    Before any check, this stops former members and prepares the returning members, so even a refused run may write to
    clusters. It then renews the operator's tokens that are overdue or revoked, handles orphans, updates the operator,
    waits until the members vote, and moves leaders back to their homes. Returns the result of the module
    ``context_mark``.

    Raises ModuleError with all refusals that were not accepted, or if the operator does not work or members do not vote
    afterwards.
    """
    require_valid_options(module)
    control_plane = make_control_plane_client(module)
    names = module.spec.names
    # Former members are stopped before anything else, because they may give old data to clients of the new ones.
    clients = Contexts(module.spec).clients()
    stopped = stop_former_members(module, control_plane, clients, dismiss_member, names)
    returning = names or read_unavailable_contexts(control_plane, module.spec.operator_namespace)
    set_aside = prepare_return(module, control_plane, clients, returning)
    is_reconnected = reconnect(module, control_plane, clients, returning)
    if returning and not module.check_mode:
        _await_running_members(module, returning)
    health = collect_health(module)
    with open_plan(module, health) as plan:
        if plan.to_unmark:  # again, for contexts that did not respond the first time
            stopped += stop_former_members(module, control_plane, plan.clients, dismiss_member, plan.to_unmark)
        stopped = list(dict.fromkeys(stopped))
        reachable = select_reachable(plan.clients, list(plan.state.servers))
        orphans = {name: _find_orphans(plan, name) for name in plan.to_unmark if name in reachable}
        new_tokens = create_new_tokens(plan)
        refusals = _check(plan, reachable, orphans, new_tokens)
        result = _report(plan, refusals, orphans)
        result.update(changed=bool(stopped or set_aside or is_reconnected), stopped=stopped)
        _require_accepted(plan, refusals, result)
        result["changed"] |= store_new_tokens(plan, new_tokens)
        stand_ins = _plan_stand_ins(plan, reachable)
        is_recorded = {*plan.state.marks} & {*plan.to_unmark}
        is_needed = is_recorded or stand_ins.steps or not plan.state.is_applied(plan.marked_after)
        if is_needed or plan_pod_order(module, control_plane, plan.get_affected_clusters(plan.marked_after)):
            method = plan.release.choose_method(module.spec.method, plan.marked_after)
            result |= {"changed": True, "method": method.name, "why_not_helm": method.reason}
            result["diff"] = {"before": {"marked": plan.state.marked}, "after": {"marked": list(plan.marked_after)}}
            result |= {} if module.check_mode else _apply(plan, method, stand_ins, orphans)
    if not module.check_mode:
        _require_voting_members(plan)
    unmarked = {name: client for name, client in clients.items() if name not in plan.marked_after}
    result["changed"] |= finish_return(module, control_plane, unmarked)
    result["changed"] |= move_all_home(module)
    return result


def _find_orphans(plan: FailoverPlan, context: str) -> list[Orphan]:
    """Read the objects of KubeBlocks in a context, and return those that their Clusters no longer have."""
    objects = list_kubeblocks_objects(plan.clients[context])
    return find_orphans(objects, read_clusters(plan.control_plane), context)


def _check(
    plan: FailoverPlan, reachable: Mapping[str, Client], orphans: OrphansByContext, new_tokens: Mapping[str, str]
) -> list[Finding]:
    """Collect the facts about the contexts to unmark and return the refusals, including the accepted risks.

    ``new_tokens`` has the tokens, by context, that the operator gets if nothing is refused.
    """
    all_answered = set(plan.state.contexts) - set(plan.marked_after) <= set(reachable)
    changing = (*plan.marked_after, *plan.to_unmark)
    others = [name for name in plan.health.verdicts if name in plan.state.contexts and name not in changing]
    return check_unmark(
        {
            name: describe_returning(plan, name, orphans.get(name, []), new_tokens.get(name), all_answered=all_answered)
            for name in plan.to_unmark
        },
        other_verdicts={name: plan.health.verdicts[name].verdict for name in others},
        not_responding=[name for name in plan.health.not_responding if name not in reachable],
        orphan_action=plan.module.spec.orphans,
        delete_claims=plan.module.spec.delete_claims,
    )


def _require_accepted(plan: FailoverPlan, refusals: Sequence[Finding], result: Mapping[str, Any]) -> None:
    """Raise ModuleError if a refusal is not accepted, and say in the message what was already written.

    ``result`` is the module's result so far, which is attached to the error. Its ``changed`` and ``stopped`` say what
    was written. The command to run next is displayed.
    """
    refused = select_blocking(refusals, plan.module.spec.accept)
    if refused:
        written = (
            "only its members were prepared"
            if result["changed"] and not plan.module.check_mode
            else "nothing was written"
        )
        if result["stopped"] and not plan.module.check_mode:
            written = f"only these Pods were stopped: {', '.join(result['stopped'])}"
        raise ModuleError(
            f"{', '.join(plan.to_unmark)}: not unmarked, and {written}:\n{report_refusals(plan.module, refused)}",
            **result,
        )


def _plan_stand_ins(plan: FailoverPlan, reachable: Mapping[str, Client]) -> StandInPlan:
    """Plan the stand-in Services for the contexts that stay marked, and the deletion of all other stand-ins.

    Only the data planes in ``reachable`` that will be unmarked are read. Nothing is written.
    """
    excluded = (*plan.marked_after, plan.control_plane.context)
    available = {name: client for name, client in reachable.items() if name not in excluded}
    return plan_stand_ins(available, plan.health.databases, plan.marked_after, plan.health.members)


def _apply(
    plan: FailoverPlan, method: UpdateMethod, stand_ins: StandInPlan, orphans: OrphansByContext
) -> dict[str, Any]:
    """Remove the marks: handle orphans, update the operator, wait for it, and then lift the protections.

    Before the update, Pods of members that have ended are deleted, and so are the stand-in Services that are no longer
    needed. The order of Pod creation, the admission policy and the record of marks follow when the operator works.

    Returns the report of the rollout. If the update fails or the operator does not work, the previous marks are as a
    rule restored, and the error is raised. Orphans that were deleted are not restored.
    """
    client = plan.control_plane
    release = plan.release
    marks = dict(plan.state.marks)
    marked = plan.marked_after
    unmarking = {name: {**marks.get(name, {}), "state": MarkState.UNMARKING} for name in plan.to_unmark}
    with roll_back_on_error(plan):
        write_marks(client, release.namespace, marks | unmarking)
        _handle_orphans(plan, orphans)
        for name in plan.to_unmark:
            remove_ended_pods(plan, name)
        apply_stand_ins(plan.clients, stand_ins.steps, plan.state.recorded_uids)
        if not plan.state.is_applied(marked):
            release.set_disabled_contexts(method, marked)
    rollout = wait_for_operator(plan, marked)
    if not rollout.succeeded:
        undo_failed_rollout(plan, rollout, _ADVICE)
    affected = plan.get_affected_clusters(marked)
    update_pod_order(plan.module, client, affected)
    update_policy(client, marked, affected, plan.get_former_clusters(marked))
    remaining = {name: entry for name, entry in marks.items() if name not in plan.to_unmark}
    write_marks(client, release.namespace, remaining, [make_event(plan.module, "unmarked", plan.to_unmark)])
    return report_rollout(plan, rollout)


def _handle_orphans(plan: FailoverPlan, orphans: OrphansByContext) -> None:
    """Delete or adopt the orphans as the option ``orphans`` says, and always delete keepers without a database.

    With ``report``, the orphans stay as they are. A PersistentVolumeClaim is only deleted if the option
    ``delete_claims`` names it. A keeper is deleted if its Cluster no longer exists, or no longer has the keeper's
    context in its placement.
    """
    spec = plan.module.spec
    clusters = read_clusters(plan.control_plane)
    for context, context_orphans in orphans.items():
        for kept in list_keepers(plan.clients[context]):
            cluster = clusters.get(f"{kept.namespace}/{kept.name}")
            if cluster is None or context not in cluster.placement:
                delete_keeper(plan.clients[context], kept)
        if context_orphans and spec.orphans == DELETE:
            delete_orphans(plan.clients[context], context_orphans, [*map(remove_kind, spec.delete_claims)])
        elif context_orphans and spec.orphans == ADOPT:
            adopt_orphans(plan.clients[context], context_orphans)


def _await_running_members(module: Module[FailoverSpec], contexts: Sequence[str]) -> None:
    """Wait until the members that run in these contexts vote in a quorum again.

    Members that do not answer are not awaited. The wait ends after 150 seconds, or after ``members_timeout`` if that is
    shorter. A timeout is no error, because the checks decide afterwards.
    """
    sampler = _make_patient_sampler(module)
    databases = sampler.read_databases()

    def list_waiting() -> list[str]:
        return [each.name for each in _find_absent_voters(sampler, databases, contexts) if each.has_answered]

    _await_members(module, list_waiting, min(_RECONNECT_SECONDS, module.spec.members_timeout))


def _require_voting_members(plan: FailoverPlan) -> None:
    """Wait until every member in the returned contexts votes, or raise ModuleError after ``members_timeout``."""
    timeout = plan.module.spec.members_timeout
    sampler = _make_patient_sampler(plan.module)
    absent = list[_AbsentVoter]()

    def list_waiting() -> list[str]:
        absent[:] = _find_absent_voters(sampler, plan.health.databases, plan.to_unmark)
        return [each.name + (_NO_ANSWER if each.is_unknown else "") for each in absent]

    if waiting := _await_members(plan.module, list_waiting, timeout):
        is_known = not all(each.is_unknown for each in absent)
        cure = "If one has lost its disk, run repair" if is_known else "Check the load of their nodes, and run status"
        raise ModuleError(
            f"{', '.join(plan.to_unmark)}: unmarked, but after {timeout} s these members are not seen to vote in a "
            f"quorum: {', '.join(waiting)}. Check the logs of their Pods. {cure}."
        )


def _make_patient_sampler(module: Module[FailoverSpec]) -> HealthSampler:
    """Return a sampler for members that are catching up, and whose nodes are therefore busy.

    Queries that time out would go on running on those nodes, and delay the next queries. So this sampler does not let
    members check the API servers, and has a ``request_timeout`` of at least 20 seconds.
    """
    patient = replace(module.spec, request_timeout=max(module.spec.request_timeout, _ANSWER_SECONDS))
    return replace(HealthSampler.of(patient), checks_api_servers=False)


def _await_members(module: Module, list_waiting: Callable[[], list[str]], timeout: float) -> list[str]:
    """Wait until ``list_waiting`` names no member, and return the members that it still names at the timeout.

    The list is empty on success, and a timeout raises no error. ``timeout`` is in seconds. The awaited members are
    displayed.
    """
    return wait_until(list_waiting, timeout, module.display, subject="waiting for members", pause=_PAUSE, back_off=True)


def _find_absent_voters(sampler: HealthSampler, databases: Databases, contexts: Sequence[str]) -> list[_AbsentVoter]:
    """Ask all members once, and return those in these contexts that do not vote in a quorum.

    Each has its ``name`` as ``database pod``, whether it ``has_answered``, and ``is_unknown`` if its cluster has failed
    to. A member that does not answer is in the result too. Databases without an engine in this collection are skipped.
    """
    sample = sampler.sample(0.0, databases, ControlPlaneProbe("not needed"))
    absent = []
    for database in databases.supported:
        views = sample["members"].get(database.key, {})
        voting = {each["name"] for each in merge_member_views(views, database) if each["voter"] and each["healthy"]}
        for pod in database.pods:
            context = database.get_context(pod)
            if context in contexts and pod not in voting:
                is_unknown = pod not in views and context in sample["problems"]
                absent.append(_AbsentVoter(f"{database.key} {pod}", has_answered=pod in views, is_unknown=is_unknown))
    return absent


def _report(plan: FailoverPlan, refusals: Sequence[Finding], orphans: OrphansByContext) -> dict[str, Any]:
    """Display the verdicts, the Clusters that changed during the marks, the orphans and the refusals, and return them.

    The result is the module's, with ``changed`` False. It also names the contexts that stay ``marked`` and those to be
    ``unmarked``, and has the displayed lines as ``table``. ``refused`` says whether a refusal is not accepted.
    """
    changes = [line for name in plan.to_unmark for line in describe_changes_while_marked(plan, name)]
    lines = format_verdicts(plan.health.verdicts) + changes
    lines += [f"orphan in {context}: {orphan}: {orphan.reason}" for context in orphans for orphan in orphans[context]]
    lines += describe_refusals(plan.module, refusals)
    plan.module.display(*lines)
    return {
        "changed": False,
        "marked": list(plan.marked_after),
        "unmarked": list(plan.to_unmark),
        "verdicts": {context: asdict(verdict) for context, verdict in plan.health.verdicts.items()},
        "refusals": [refusal.as_dict() for refusal in refusals],
        "refused": bool(select_blocking(refusals, plan.module.spec.accept)),
        "orphans": {context: [asdict(orphan) for orphan in orphans[context]] for context in orphans},
        "changes_while_marked": changes,
        "unverified": list_unverified(plan.health, plan.to_unmark),
        "table": lines,
    }
