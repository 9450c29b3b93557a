# Private to this collection.
"""Read all that ``site`` and ``repair`` need to know about the members, with one command in each member."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from .._guard.report import MemberReport
from .._kube.client import Client
from .._kube.errors import ModuleError, get_reason
from .._kube.parallel import query_all
from .._kubeblocks.context_record import read_record
from .._kubeblocks.members import query_member
from .._kubeblocks.roll import get_pod_path
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import MemberState
from .._kubeblocks.volumes import get_claim_path
from .._module import Module
from .patroni import describe_member
from .rules.accounts import parse_roles
from .rules.changes import Members, ObservedMember, parse_settings
from .rules.members import get_reports, parse_state
from .rules.settings import POSTGRESQL

_COMMAND_SECONDS = 4.0
_SECONDS = 60.0


def read_members(clients: Mapping[str, Client], database: Database) -> Members:
    """Read the Pod, the volume claim and the state of all members at the same time, and return them.

    ``clients`` are those of the clusters that are not marked, and the other members are left out. A cluster that does
    not respond raises no error, but gets a line in ``unreachable``. Its member then looks like one without a Pod.
    """
    pods = [pod for pod in database.pods if database.get_context(pod) in clients]
    found, errors = query_all(pods, lambda pod: _read(clients[database.get_context(pod)], database, pod), _SECONDS)
    unreachable = [f"{database.get_context(pod)}: {get_reason(error)}" for pod, error in errors.items()]
    marked = [context for context in database.placement if context not in clients]
    return Members({pod: found.get(pod) or ObservedMember(pod) for pod in pods}, unreachable, marked)


def read_cluster_uids(module: Module, database: Database) -> dict[str, str]:
    """Return the identity of each context with a member, from the control plane's record of contexts.

    The result is by context, and leaves out a context that the record lacks. No data plane is asked. Raises ApiError.
    """
    record = read_record(module.client(), module.spec.operator_namespace) or {}
    return {context: record[context]["uid"] for context in database.placement if context in record}


def _read(client: Client, database: Database, pod: str) -> ObservedMember:
    """Read the Pod and the volume claim of one member, and ask the member for its state if its container runs."""
    member = ObservedMember(pod, client.get(get_pod_path(database, pod)), client.get(get_claim_path(database, pod)))
    if member.body is None:
        return member
    answer = MemberReport()

    def ask(_client: Client, namespace: str, _pod: str, timeout: float) -> MemberState | None:
        nonlocal answer
        answer = describe_member(client, namespace, pod, timeout)
        return parse_state(pod, answer)

    sample = query_member(client, member.body, POSTGRESQL, ask, _COMMAND_SECONDS)
    return replace(
        member,
        sample=sample,
        report=get_reports([sample]).get(pod),
        settings=parse_settings(answer),
        roles=parse_roles(answer),
        is_kept_stopped=answer.is_stopped,
        is_refused=answer.is_refused,
        segment=answer.segment,
    )


def require_members(database: Database, pods: Sequence[str], variable: str) -> None:
    """Raise ModuleError if a person has named a Pod that is no member of the database.

    ``variable`` is the Ansible variable that the message asks to correct.
    """
    if unknown := ", ".join(pod for pod in pods if pod not in database.pods):
        members = ", ".join(database.pods)
        raise ModuleError(f"{database.key}: it has no member {unknown}, but {members}. Correct {variable}.")
