# Private to this collection.
"""Find out whose data a running etcd uses, from the WAL file that it has open.

That can be other data than on its disk: when the files are renamed, etcd goes on with them until it is restarted. The
check needs no user, and also works if etcd answers no clients because it was started without a quorum.
"""

from __future__ import annotations

import base64
from dataclasses import dataclass, replace

from ..etcdctl import ETCD_CONTAINER, MemberPod
from .rules.disk import read_wal_identity

_SECONDS = 10.0
# For MemberPod.run_commands in the container of etcd, where etcd is process 1, and keeps files of its WAL open.
OPEN_LOG_COMMAND = r"""
while read -r key value; do [ "$key" != data-dir: ] || data=${value//[\"\']/}; done <"$FOLDER/etcd.conf"
for file in /proc/1/fd/*; do
  path=$(readlink "$file")
  if [[ $path == *.wal* ]]; then
    [ "$file" -ef "$data/member/wal/${path##*/}" ] && echo current || echo replaced
    echo "$(head -c 1024 "$file" | base64 | tr -d '\n')"
    break
  fi
done
"""


@dataclass(frozen=True)
class OpenLog:
    """Describe the data that a running etcd uses, according to the WAL file that it has open."""

    member_id: str
    cluster_id: str
    is_current: bool  # whether that data is still in the data folder, and has not been renamed


def parse_open_log(pod: MemberPod, output: str) -> OpenLog | None:
    """Parse the IDs of the data that etcd has open from the output of OPEN_LOG_COMMAND.

    The first line of ``output`` says whether that data is still in its folder, and the second is the beginning of the
    WAL in Base64. ``pod`` is only used for the error. Returns None if etcd does not run, or has no data yet. Raises
    ApiError if etcd is just creating its WAL.
    """
    lines = output.splitlines()
    if len(lines) < 2:
        return None
    try:
        return OpenLog(*read_wal_identity(base64.b64decode(lines[1])), is_current=lines[0] == "current")
    except (ValueError, LookupError) as problem:
        raise pod.make_error("a check of etcd", "its log is not complete yet") from problem


def read_open_log(pod: MemberPod) -> OpenLog | None:
    """Read the member ID and the cluster ID from the WAL file that the etcd in a Pod has open.

    Returns None if etcd does not run, or has no data yet. Raises ApiError, also if its container does not run.
    """
    etcd = replace(pod, container=ETCD_CONTAINER)
    ((_code, output),) = etcd.run_commands("a check of etcd", OPEN_LOG_COMMAND, timeout=_SECONDS)
    return parse_open_log(pod, output)
