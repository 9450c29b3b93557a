# Private to this collection.
"""Define Bash functions that check the etcd member in whose container they run.

The functions need no user. With authentication enabled, a user could only log in while there is a quorum.
"""

from __future__ import annotations

from .._kube.probe_pod import TIMEOUT_FUNCTION
from .etcdctl import ADDRESSES

MEMBER_FUNCTIONS = (
    TIMEOUT_FUNCTION
    + ADDRESSES
    + r"""
# ask PORT PATH GREP-ARGUMENT...: the matching lines of this member's response.
ask() { exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET %s HTTP/1.0\r\n\r\n' "$2" >&3 && exec grep "${@:3}" <&3; }
# reads SECONDS: whether the quorum answers a linearizable read. etcd checks the user of such a read only after that, so
# a refusal shows that there is a quorum. Other requests are also refused without a quorum.
reads() {
  local answer
  answer=$(etcdctl "$own" --dial-timeout="$1s" --command-timeout="$1s" get kubeblocks.multicluster/nothing 2>&1) &&
    return
  case $answer in
    *"etcdserver: user name is empty"* | *"etcdserver: permission denied"* | *"etcdserver: authentication failed"*) ;;
    *) return 1 ;;
  esac
}
# member_list SECONDS: as this member has it, in one line. After a linearizable read it is the list of the quorum. Newer
# versions refuse it to clients without a user, but not to peers. The peer port may keep the connection open, so grep
# stops after two lines.
member_list() {
  local lines
  lines=$(limited "$1" ask "$peer_port" /members -m 2 -e ^X-Etcd-Cluster-Id -e '^\[')
  echo "${lines//$'\r\n'/ }"
}
# space SECONDS: the size of its database and its quota.
space() { limited "$1" ask "$client_port" /metrics -E '^etcd_(mvcc_db_total_size_in|server_quota_backend)_bytes '; }
"""
)
