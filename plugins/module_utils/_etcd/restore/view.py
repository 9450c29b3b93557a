# Private to this collection.
"""Find out which members of an etcd respond, and whether they have a quorum."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace

from ..._kube.client import Client
from ..._kube.errors import ApiError, get_reason
from ..._kube.parallel import query_all
from ..._kubeblocks.rules.database import Database
from ..etcdctl import MemberPod
from ..member_pods import MemberPods, find_member_pods
from ..repair.disks import read_disks
from ..repair.observe import get_agent_pods
from .member_state import RestoredMember, read_revision, read_state
from .rules.quorum_loss import MemberCondition, Voter, give_up_others

_DEADLINE = 660.0  # requests have shorter timeouts, except for copies of large databases


@dataclass(frozen=True)
class MembersView:
    """Describe the members of an etcd at one moment, for a restore."""

    voters: list[Voter]  # all members, also learners and lost members
    pods: Mapping[str, MemberPod]  # the Pods in which programs can run
    responding: Collection[str]  # the contexts whose API servers have answered


@dataclass(frozen=True)
class _ContextView:
    """Hold what the members in one cluster have answered."""

    found: MemberPods
    answers: Mapping[str, tuple[RestoredMember, int]]  # the state and the revision of each member whose etcd runs
    errors: Mapping[str, Exception]
    stoppable: Collection[str]  # the other members whose data can be set aside now


def read_view(clients: Mapping[str, Client], database: Database, marked: Collection[str]) -> MembersView:
    """Ask all members of an etcd whether they have a quorum, and up to which revision they have the writes.

    Members in ``marked`` contexts are asked too, because they may have returned. A member that does not answer gets the
    state LOST, and so does a member with the data of another etcd than the survivor. If a member does not tell its
    revision, that is read from a temporary copy of its database file in its volume, which can take minutes.
    """
    contexts = dict.fromkeys(database.placement)

    def read(context: str) -> _ContextView:
        """Ask the members in one context alone, so that a context that does not respond delays no others."""
        found = find_member_pods(clients, database, contexts.keys() - {context})
        answers, errors = query_all(found.reachable, lambda name: _read_member(found.reachable[name]), _DEADLINE)
        agents = get_agent_pods(found)
        disks, _unreadable = read_disks({name: agents[name] for name in errors})
        return _ContextView(found, answers, errors, disks.keys())

    views, _late = query_all(contexts, read, 2 * _DEADLINE)
    voters = []
    pods = dict[str, MemberPod]()
    for pod in database.pods:
        context = database.get_context(pod)
        view = views.get(context, _ContextView(MemberPods(), {}, {}, ()))
        pods |= view.found.reachable
        if pod in view.answers:
            state, revision = view.answers[pod]
            voters.append(Voter(pod, context, state.state, state.reason, revision, state.cluster_id, state.voters))
            continue
        reason = get_reason(view.errors[pod]) if pod in view.errors else view.found.problems.get(pod, "no answer")
        is_marked = context in marked
        responds = context in view.found.responding
        may_start = responds and not is_marked and pod not in view.stoppable
        voters.append(
            Voter(pod, context, MemberCondition.LOST, reason, is_cut_off=is_marked or responds, may_start=may_start)
        )
    responding = [context for context, view in views.items() if context in view.found.responding]
    return MembersView(give_up_others(voters), pods, responding)


def _read_member(pod: MemberPod) -> tuple[RestoredMember, int]:
    """Return the state of a member, and the revision up to which it has all writes, or 0 if that is unknown.

    If a member without a quorum does not tell its revision, that is read from a temporary copy of its database file. If
    this fails, the state becomes UNCLEAR. Raises ApiError if etcd does not run.
    """
    state = read_state(pod)
    if state.status or state.state != MemberCondition.ALONE:
        return state, state.status.revision if state.status else 0
    try:
        return state, read_revision(pod)
    except ApiError as problem:
        return replace(state, state=MemberCondition.UNCLEAR, reason=problem.reason), 0
