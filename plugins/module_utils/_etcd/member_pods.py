# Private to this collection.
"""Finds the Pods of an etcd's members, and asks each member through etcdctl."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError, get_reason
from .._kube.parallel import query_all
from .._kubeblocks.credentials import Credentials
from .._kubeblocks.members import list_member_pods
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.leader import MARKED
from .._kubeblocks.rules.members import get_pod_phase
from .etcdctl import ETCD_CONTAINER, MemberPod, choose_container
from .rules.etcdctl import find_reason, is_user_missing, parse_output
from .rules.member_status import MemberStatus, parse_alarms, parse_members, parse_status

_LIST_SECONDS = 20.0
STATUS_SECONDS = 2.0
_COMMANDS_SECONDS = 8.0
_MARGIN = 30.0


@dataclass(frozen=True)
class MemberPods:
    """The Pods of a database by name. ``bodies``: those that exist. ``reachable``: where programs can run.
    ``problems``: why they cannot run in the others. ``responding``: contexts whose Pods are known."""

    bodies: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    reachable: Mapping[str, MemberPod] = field(default_factory=dict)
    problems: Mapping[str, str] = field(default_factory=dict)
    responding: Collection[str] = ()


def find_member_pods(
    clients: Mapping[str, Client],
    database: Database,
    marked: Collection[str] = (),
    credentials: Credentials | None = None,
) -> MemberPods:
    """Find the members in all contexts at once. Those in marked contexts are left out, and have a problem."""
    contexts = [context for context in dict.fromkeys(database.placement) if context not in marked]

    def query(context: str) -> dict[str, Any]:
        if context not in clients:
            raise ApiError(context, "list", "Pods", "the inventory or the kubeconfig does not have this context")
        pods = list_member_pods(clients[context], database.namespace, database.name, database.component)
        return {pod["metadata"]["name"]: pod for pod in pods}

    answers, errors = query_all(contexts, query, _LIST_SECONDS)
    bodies, reachable, problems = {}, {}, {}
    for name in database.pods:
        context = database.get_context(name)
        body = answers.get(context, {}).get(name)
        running = choose_container(body) if body else ""
        if body:
            bodies[name] = body
        if body and credentials and not _has_owner(body, database):
            problems[name] = "the operator did not create its Pod, so it gets no password. Find out who did"
        elif running:
            reachable[name] = MemberPod(clients[context], database.namespace, name, running, credentials)
        elif context in marked:
            problems[name] = MARKED
        elif context in errors:
            problems[name] = f"its cluster does not respond: {get_reason(errors[context])}"
        else:
            problems[name] = (
                f"its Pod is not running: {get_pod_phase(body, ETCD_CONTAINER)}" if body else "it has no Pod"
            )
    return MemberPods(bodies, reachable, problems, [*answers])


def _has_owner(pod: Mapping[str, Any], database: Database) -> bool:
    """By name, because the UID changes with the control plane. From KubeBlocks 1.1 on, it can have that of the Pod."""
    owners = {reference.get("name") for reference in pod["metadata"].get("ownerReferences") or []}
    return bool(owners & {database.workload, pod["metadata"]["name"]})


def read_statuses(pods: Mapping[str, MemberPod]) -> tuple[dict[str, MemberStatus], dict[str, str]]:
    """Pod → its status, and Pod → why there is none. Raises ApiError if etcd requires a user."""
    answers, errors = query_all(pods, lambda name: read_status(pods[name]), _COMMANDS_SECONDS + _MARGIN)
    raise_if_user_missing(errors)
    return answers, {name: get_reason(error) for name, error in errors.items()}


def raise_if_user_missing(errors: Mapping[str, Exception]) -> None:
    """Raise the first error with which etcd requires a user, if there is one. All other members would do the same."""
    for error in errors.values():
        if isinstance(error, ApiError) and is_user_missing(error.reason):
            raise error


def read_status(pod: MemberPod) -> MemberStatus:
    """Ask one member. Raises ApiError if it does not respond, or requires a user."""
    (result,) = pod.run_commands("etcdctl", make_status_command(), timeout=_COMMANDS_SECONDS)
    return build_status(pod, *result)


def make_status_command(seconds: float = STATUS_SECONDS, *, alarms: bool = False) -> str:
    """For ``MemberPod.run_commands``. ``seconds``: how long to wait for the member's own status. It comes soon or not
    at all, for example if etcd still waits for the others. The rest needs the quorum, which may be electing a leader.
    """
    parts = [f"ask_etcd {seconds:g} endpoint status", "ask_etcd 5 member list", *(["ask_etcd 5 alarm list"] * alarms)]
    return " && ".join(parts)


def build_status(pod: MemberPod, code: int, output: str) -> MemberStatus:
    """The result of the command. Raises ApiError if the member does not respond, or requires a user."""
    answers = dict(enumerate(map(parse_output, output.splitlines())))
    status = parse_status(answers.get(0))
    if status and not code:
        return replace(status, listed=parse_members(answers.get(1)).members, alarms=parse_alarms(answers.get(2)))
    reason = find_reason(output)
    if status is None or is_user_missing(reason):
        raise pod.make_error("etcdctl", reason)
    return replace(status, refusal=reason)
