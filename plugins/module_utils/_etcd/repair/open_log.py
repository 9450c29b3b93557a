# Private to this collection.
"""Finds out whose data a running etcd uses.

That can be other data than on its disk: when the files are renamed, etcd goes on with them until it is restarted. It is
known without a user, and also if etcd answers no clients, because it was started without a quorum.
"""

from __future__ import annotations

import base64
from dataclasses import dataclass, replace

from ..etcdctl import ETCD_CONTAINER, MemberPod
from .rules.disk import read_wal_identity

_SECONDS = 10.0
# For MemberPod.run_commands in the container of etcd, where etcd is the first process. It keeps files of its log open.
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
    """``member_id`` and ``cluster_id``: of the data that is used. ``is_current``: whether it is still in its place."""

    member_id: str
    cluster_id: str
    is_current: bool


def parse_open_log(pod: MemberPod, output: str) -> OpenLog | None:
    """None if etcd does not run, or has no data yet. Raises ApiError if it is just creating its log."""
    lines = output.splitlines()
    if len(lines) < 2:
        return None
    try:
        return OpenLog(*read_wal_identity(base64.b64decode(lines[1])), is_current=lines[0] == "current")
    except (ValueError, LookupError) as problem:
        raise pod.make_error("a check of etcd", "its log is not complete yet") from problem


def read_open_log(pod: MemberPod) -> OpenLog | None:
    """None if etcd does not run, or has no data yet. Raises ApiError."""
    etcd = replace(pod, container=ETCD_CONTAINER)
    ((_code, output),) = etcd.run_commands("a check of etcd", OPEN_LOG_COMMAND, timeout=_SECONDS)
    return parse_open_log(pod, output)
