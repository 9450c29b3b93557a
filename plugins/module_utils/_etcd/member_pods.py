# Private to this collection.
"""Find the Pods of an etcd's members, and ask each member for its status through etcdctl."""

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
    """Hold the Pods of an etcd's members by name, and say in which of them programs can run."""

    bodies: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)  # the Pods that exist
    reachable: Mapping[str, MemberPod] = field(default_factory=dict)  # the Pods in which programs can run
    problems: Mapping[str, str] = field(default_factory=dict)  # why programs cannot run in each other Pod
    responding: Collection[str] = ()  # the contexts whose Pods could be listed


def find_member_pods(
    clients: Mapping[str, Client],
    database: Database,
    marked: Collection[str] = (),
    credentials: Credentials | None = None,
) -> MemberPods:
    """Find the Pods of an etcd's members in all its clusters at once, and a running container in each.

    By Pod name, the result has the ``bodies`` of the Pods, a MemberPod for each ``reachable`` member, and the reason
    for each other member in ``problems``, for example that its cluster does not respond. The ``marked`` contexts are
    not asked, so their members are problems. With ``credentials``, a Pod that the operator does not own is a problem
    too, so that it gets no password.
    """
    contexts = [context for context in dict.fromkeys(database.placement) if context not in marked]

    def query(context: str) -> dict[str, Any]:
        if context not in clients:
            raise ApiError(context, "list", "Pods", "the inventory or the kubeconfig does not have this context")
        pods = list_member_pods(clients[context], database.namespace, database.name, database.component)
        return {pod["metadata"]["name"]: pod for pod in pods}

    answers, errors = query_all(contexts, query, _LIST_SECONDS)
    bodies = {}
    reachable = {}
    problems = {}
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
    """Check that an owner reference of a Pod has the name of the database's workload, or the name of the Pod itself.

    The operator gives its members such an owner, the latter from KubeBlocks 1.1 on. Names are compared, because the UID
    changes with the control plane.
    """
    owners = {reference.get("name") for reference in pod["metadata"].get("ownerReferences") or []}
    return bool(owners & {database.workload, pod["metadata"]["name"]})


def read_statuses(pods: Mapping[str, MemberPod]) -> tuple[dict[str, MemberStatus], dict[str, str]]:
    """Ask the members in these Pods for their status, all at once.

    Returns two dictionaries by Pod: the statuses, and why the other members have given none. Raises ApiError if etcd
    requires a user.
    """
    answers, errors = query_all(pods, lambda name: read_status(pods[name]), _COMMANDS_SECONDS + _MARGIN)
    raise_if_user_missing(errors)
    return answers, {name: get_reason(error) for name, error in errors.items()}


def raise_if_user_missing(errors: Mapping[str, Exception]) -> None:
    """Raise the first of these errors that says that etcd requires a user, if there is one.

    All other members would refuse in the same way.
    """
    for error in errors.values():
        if isinstance(error, ApiError) and is_user_missing(error.reason):
            raise error


def read_status(pod: MemberPod) -> MemberStatus:
    """Ask one member for its status and for the member list.

    Without a quorum, the member list in the result is empty, and ``refusal`` says why. The alarms are not read. Raises
    ApiError if the member does not respond, or requires a user.
    """
    (result,) = pod.run_commands("etcdctl", make_status_command(), timeout=_COMMANDS_SECONDS)
    return build_status(pod, *result)


def make_status_command(seconds: float = STATUS_SECONDS, *, alarms: bool = False) -> str:
    """Return the Bash command that asks a member for its status, the member list and, if set, the ``alarms``.

    The command is for ``MemberPod.run_commands``. It waits ``seconds`` for the member's own status, which comes soon or
    not at all, for example if etcd still waits for the others. The other questions get more time, because they need the
    quorum, which may be electing a leader.
    """
    parts = [f"ask_etcd {seconds:g} endpoint status", "ask_etcd 5 member list", *(["ask_etcd 5 alarm list"] * alarms)]
    return " && ".join(parts)


def build_status(pod: MemberPod, code: int, output: str) -> MemberStatus:
    """Return a member's status from the exit code and the output of the command of ``make_status_command``.

    ``output`` has a line of JSON each for the status, the member list and any alarms. ``pod`` is only used for the
    error. If the member has only given its own status, ``refusal`` says why the member list is missing. Raises ApiError
    if the member does not respond, or requires a user.
    """
    answers = dict(enumerate(map(parse_output, output.splitlines())))
    status = parse_status(answers.get(0))
    if status and not code:
        return replace(status, listed=parse_members(answers.get(1)).members, alarms=parse_alarms(answers.get(2)))
    reason = find_reason(output)
    if status is None or is_user_missing(reason):
        raise pod.make_error("etcdctl", reason)
    return replace(status, refusal=reason)
