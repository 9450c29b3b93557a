# Private to this collection.
"""Queries the members of an etcd, each through the API server of its own cluster."""

from __future__ import annotations

from collections.abc import Sequence

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.rules.members import ListedMember, MemberState, Space, make_free_script, parse_expiry, parse_sizes
from .etcdctl import AGENT_CONTAINER, ETCD_CONTAINER, MEMBER_FOLDER, MemberPod
from .member_script import MEMBER_FUNCTIONS
from .rules.configuration import TLS_FOLDER
from .rules.members import parse_member_list, parse_member_state
from .rules.space import parse_space

_LIST_SCRIPT = f'{MEMBER_FUNCTIONS}member_list "$LIMIT"'
_STATE_SCRIPT = (
    MEMBER_FUNCTIONS
    + make_free_script(MEMBER_FOLDER)
    + r"""
limited "$LIMIT" ask "$client_port" /debug/vars '^"raft.status"' &
limited "$LIMIT" ask "$client_port" /version '^{' &
space "$LIMIT" &
limited "$LIMIT" ask "$client_port" /health '"reason"' &
reads "$LIMIT" && echo "read yes"
member_list "$LIMIT"
wait
"""
    # etcd reads the first for each connection.
    + f'[ -z "$secure" ] || echo certificates $(cat {TLS_FOLDER}/cert.pem {TLS_FOLDER}/ca.pem)\n'
)


def read_member(client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
    """None if etcd does not respond yet. Raises ApiError."""
    output = _run_script(client, namespace, pod, _STATE_SCRIPT, timeout)
    state = parse_member_state(output)
    if state:
        state["size"], state["quota"] = parse_space(output)
    return {**state, **parse_sizes(output), **parse_expiry(output)} if state else None


def read_space(client: Client, namespace: str, pod: str) -> Space:
    """In the container that runs while etcd does not. Raises ApiError."""
    return parse_sizes(
        MemberPod(client, namespace, pod, AGENT_CONTAINER).run_script("df", make_free_script(MEMBER_FOLDER))
    )


def read_member_list(client: Client, namespace: str, pod: str, timeout: float) -> Sequence[ListedMember]:
    """etcd's member list as this member has it, which may be outdated. Empty if it does not respond."""
    try:
        output = _run_script(client, namespace, pod, _LIST_SCRIPT, timeout)
    except ApiError:
        return []
    return parse_member_list(output).members


def _run_script(client: Client, namespace: str, pod: str, script: str, timeout: float) -> str:
    """The output of a script in a member's container. Raises ApiError."""
    command = ["env", f"LIMIT={timeout:g}", "bash", "-c", script]
    return client.execute(namespace, pod, ETCD_CONTAINER, command, 3 * timeout)[1]
