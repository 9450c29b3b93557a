# Private to this collection.
"""Make the Bash script with which a member checks which other members and API servers it reaches.

``rules/probe.py`` parses its output.
"""

from __future__ import annotations

from collections.abc import Mapping

from .member_script import MEMBER_FUNCTIONS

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


def make_member_command(pod: str, apis: Mapping[str, str]) -> list[str]:
    """Return the command with which the member in ``pod`` checks its quorum, its peers and the API servers.

    ``apis`` has the address of the API server of each context, except for the Pod's own context.
    """
    targets = " ".join(f"{context},{server}" for context, server in apis.items())
    return ["env", f"APIS={targets}", f"HOSTNAME={pod}", "bash", "-c", MEMBER_FUNCTIONS + _SCRIPT]
