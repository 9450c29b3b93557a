# Private to this collection.
"""Query the members of an etcd without a user, each through the API server of its own cluster.

A member reports its state, and which other members and API servers it reaches. ``rules/members.py`` parses both. If it
has ended, its log says why.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.rules.members import (
    ListedMember,
    MemberState,
    Space,
    get_pod_phase,
    make_free_script,
    parse_expiry,
    parse_sizes,
)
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
# etcd ends with the first message if its member was removed from the member list, and the second if it lost its disk.
_REMOVED = "the member has been permanently removed from the cluster"
_BOOTSTRAPPED = "has already been bootstrapped"
# All checks run at once, each with its own time limit. etcdctl speaks TLS and HTTP/2, so it can tell an API server that
# responds from one that only accepts connections.
_SCRIPT = r"""
limits="--dial-timeout=2s --command-timeout=2s"
# If clients cannot reach a member, its peer port still responds, with any message.
# With TLS, that is the alert for a record that is too long.
talks() {
  local request='GET /version HTTP/1.0\r\n\r\n'
  [ -z "$secure" ] || request='\26\3\1\377\377'
  exec 3<>"/dev/tcp/${1%:*}/${1##*:}" && printf "$request" >&3 && read -r -n 1 <&3
}
peer() {
  local status
  limited 2 talks "${3##*/}" >/dev/null &
  status=$(etcdctl $limits "${secure[@]}" --endpoints="$2" endpoint status 2>&1) ||
    [[ $status == *"etcdserver: "* ]] || wait $! && echo "peer $1 yes" || echo "peer $1 no"
  wait
}
api() {
  case $(etcdctl $limits --endpoints="$2" --insecure-transport=false --insecure-skip-tls-verify endpoint status 2>&1) in
    *"HTTP status code"*) echo "api $1 yes" ;;
    *) echo "api $1 no" ;;
  esac
}
quorum() { reads 2 && echo "read yes" && echo "quorum $(member_list 2)" || echo "read no"; }
for target in $APIS; do api "${target%%,*}" "${target#*,}" & done
quorum &
limited 2 ask "$client_port" /metrics ^etcd_network_active_peers &
listed=$(member_list 2)
echo "own $listed"
# Who was added and never started has no name and no client URL, and cannot be asked.
pattern='"peerURLs":\["([^"]*)"[^]]*\][^}]*"name":"([^"]+)","clientURLs":\["([^"]*)"'
while [[ $listed =~ $pattern ]]; do
  listed=${listed#*"${BASH_REMATCH[0]}"}
  [ "${BASH_REMATCH[2]}" = "$HOSTNAME" ] || peer "${BASH_REMATCH[2]}" "${BASH_REMATCH[3]}" "${BASH_REMATCH[1]}" &
done
wait
"""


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

    They are read in the container of KubeBlocks' agent, which also runs while etcd does not. A size that the Pod does
    not report is missing from the dictionary. Raises ApiError.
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
    """Run a Bash script in the container of etcd, and return its output whatever its exit code.

    The script gets ``timeout`` as the variable ``LIMIT``, and may take three times as many seconds. Raises ApiError.
    """
    command = ["env", f"LIMIT={timeout:g}", "bash", "-c", script]
    return client.execute(namespace, pod, ETCD_CONTAINER, command, 3 * timeout)[1]


def read_last_log(client: Client, pod: Mapping[str, Any]) -> str:
    """Return the last 200 lines of etcd's log in a Pod, or "" if they cannot be read.

    Unless the Pod is running, the last lines of the previous container are appended.
    """
    path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"
    # While this container runs, the log of the previous one is out of date.
    instances = (0,) if get_pod_phase(pod, ETCD_CONTAINER) == "Running" else (0, 1)
    return "".join(
        _read_log(client, f"{path}/log?container={ETCD_CONTAINER}&tailLines=200", last) for last in instances
    )


def _read_log(client: Client, path: str, last: int) -> str:
    """Return the log at an API path, from the previous container if ``last`` is 1, or "" after an ApiError.

    ``path`` must already have a query, as in ``.../log?container=etcd``.
    """
    try:
        return client.get_text(path + ("&previous=true" if last else ""))
    except ApiError:
        return ""  # there is no previous container, or it never started


def read_start_failure(client: Client, pod: Mapping[str, Any]) -> str:
    """Return why etcd does not start in a Pod, according to its log.

    The result is "removed" if the member was removed from the member list, "bootstrapped" if it has lost its data, and
    otherwise "".
    """
    text = read_last_log(client, pod)
    return "removed" if _REMOVED in text else "bootstrapped" if _BOOTSTRAPPED in text else ""


def make_member_command(pod: str, apis: Mapping[str, str]) -> list[str]:
    """Return the command with which the member in ``pod`` checks its quorum, its peers and the API servers.

    Nothing is run here. ``apis`` has the URL of the API server of each context, except for the Pod's own context.
    """
    targets = " ".join(f"{context},{server}" for context, server in apis.items())
    return ["env", f"APIS={targets}", f"HOSTNAME={pod}", "bash", "-c", MEMBER_FUNCTIONS + _SCRIPT]
