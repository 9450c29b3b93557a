# Private to this collection.
"""Query the members of an etcd without a user, each through the API server of its own cluster."""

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
    # etcd reads cert.pem for each connection, so the file shows the certificate that is in use.
    + f'[ -z "$secure" ] || echo certificates $(cat {TLS_FOLDER}/cert.pem {TLS_FOLDER}/ca.pem)\n'
)


def read_member(client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
    """Return the state of the member in a Pod, or None if etcd does not respond yet.

    The state includes the size and the quota of its database, the space in its volume, and when its certificates
    expire. ``timeout`` is the seconds for each question to etcd. Raises ApiError.
    """
    output = _run_script(client, namespace, pod, _STATE_SCRIPT, timeout)
    state = parse_member_state(output)
    if state:
        state["size"], state["quota"] = parse_space(output)
    return {**state, **parse_sizes(output), **parse_expiry(output)} if state else None


def read_space(client: Client, namespace: str, pod: str) -> Space:
    """Return the ``free`` bytes and the ``capacity`` of a member's volume.

    They are read in the container of KubeBlocks' agent, which also runs while etcd does not. Raises ApiError.
    """
    return parse_sizes(
        MemberPod(client, namespace, pod, AGENT_CONTAINER).run_script("df", make_free_script(MEMBER_FOLDER))
    )


def read_member_list(client: Client, namespace: str, pod: str, timeout: float) -> Sequence[ListedMember]:
    """Return etcd's member list as one member has it, or an empty list if that member does not respond.

    The list needs no quorum, and so may be outdated. ``timeout`` is in seconds.
    """
    try:
        output = _run_script(client, namespace, pod, _LIST_SCRIPT, timeout)
    except ApiError:
        return []
    return parse_member_list(output).members


def _run_script(client: Client, namespace: str, pod: str, script: str, timeout: float) -> str:
    """Run a script in the container of etcd, and return its output whatever its exit code. Raises ApiError."""
    command = ["env", f"LIMIT={timeout:g}", "bash", "-c", script]
    return client.execute(namespace, pod, ETCD_CONTAINER, command, 3 * timeout)[1]
