# Private to this collection.
"""Read and empty the disks of etcd members, and start members by hand, with scripts in their Pods."""

from __future__ import annotations

import shlex
import time
from collections.abc import Mapping, Sequence
from typing import Any

from ..._kube.errors import ModuleError, get_reason
from ..._kube.parallel import query_all
from ..._kube.wait import wait_until
from ..._kubeblocks.rules.members import ListedMember
from ..etcdctl import ADDRESSES, ETCD_CONTAINER, MemberPod, choose_container
from .rules.disk import Disk, parse_disk

_READ_SECONDS = 10.0
_TRIES = 4
_PAUSE = 1.0
_EMPTY_SECONDS = 120.0
_START_SECONDS = 120.0
READ_SCRIPT = r"""
shopt -s nullglob
while read -r key value; do
  case $key in
    data-dir:) data=$value ;;
    initial-advertise-peer-urls: | initial-cluster: | initial-cluster-state: | wal-dir:) echo "$key $value" ;;
  esac
done <"$FOLDER/etcd.conf"
[ -n "$data" ] && cd "${data%/*}" || exit 1
echo "data-dir: $data"
files=("$data"/member/wal/*.wal)
if [ ${#files[@]} -gt 0 ]; then
  echo "wal: $(head -c 1024 "${files[-1]}" | base64 | tr -d '\n')"
fi
echo "end: yes"
"""
# Sets initial-cluster-state, the only line of etcd.conf that the addon's start script keeps. That script may be running
# right now and write an older version of the file, so the line is checked again after a second.
SET_STATE = r"""
set -e
has_state() { grep -q "^initial-cluster-state: $STATE\$" "$FOLDER/etcd.conf"; }
for try in 1 2 3 4 5; do
  has_state && sleep 1 && has_state && break
  sed -i "s/^initial-cluster-state:.*/initial-cluster-state: $STATE/" "$FOLDER/etcd.conf"
done
has_state
"""
_NEW = "new"
EXISTING = "existing"
# etcd cannot start while there is a file in place of its data folder.
_BLOCK_SCRIPT = r"""
shopt -s nullglob
for try in 1 2 3 4 5; do
  files=("$DATA"/member/wal/*.wal)
  [ ${#files[@]} -eq 0 ] || { echo "it has data now"; exit 1; }
  [ ! -f "$DATA" ] || exit 0
  rm -rf "$DATA"
  touch "$DATA"
done
exit 1
"""
_UNBLOCK_SCRIPT = (
    SET_STATE
    + r"""
[ ! -f "$DATA" ] || rm "$DATA"
"""
)
# Renaming takes effect at once. A folder that is deleted file by file could be half there if this is killed.
_EMPTY_SCRIPT = (
    SET_STATE
    + r"""
rm -rf "$DATA.replaced"
[ ! -e "$DATA" ] || mv "$DATA" "$DATA.replaced"
rm -rf "$DATA.replaced"
"""
)
_KEEP_SCRIPT = (
    SET_STATE
    + r"""
kept=$DATA.before-$(date -u +%Y%m%dT%H%M%SZ)
while [ -e "$kept" ]; do kept+=x; done
[ ! -e "$DATA" ] || mv "$DATA" "$kept"
echo "$kept"
"""
)
# The addon starts etcd with all members of the Cluster, and etcd only joins if the member list is as long. If it is
# shorter, etcd is started here with the members that are listed. It runs until it has applied what the others had,
# because it knows them only then when it starts again. The addon's container cannot use the ports meanwhile, and tries
# again.
_START_SCRIPT = (
    ADDRESSES
    + _UNBLOCK_SCRIPT
    + r"""
while IFS= read -r line; do
  [[ $line != initial-cluster:* ]] || line="initial-cluster: $PEERS"
  printf '%s\n' "$line"
done <"$FOLDER/etcd.conf" >"$FOLDER/join.conf"
has_joined() {
  local status
  status=$(etcdctl "$own" --command-timeout=1s endpoint status -w json 2>/dev/null)
  [[ $status =~ \"raftAppliedIndex\":([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$INDEX" ]
}
end=$((SECONDS + LIMIT))
while [ "$SECONDS" -lt "$end" ]; do
  etcd --config-file "$FOLDER/join.conf" >"$FOLDER/join.log" 2>&1 &
  while sleep 1 && [ "$SECONDS" -lt "$end" ] && kill -0 $! 2>/dev/null; do
    if has_joined; then
      kill $!
      wait $! || true
      rm -f "$FOLDER/join.conf" "$FOLDER/join.log"
      exit 0
    fi
  done
  kill $! 2>/dev/null || true
  wait $! || true
done
tail -n 1 "$FOLDER/join.log"
exit 1
"""
)


def read_disks(pods: Mapping[str, MemberPod]) -> tuple[dict[str, Disk], dict[str, str]]:
    """Read the configuration and the IDs of the data on the disks of these members, all at once.

    Returns two dictionaries by Pod: the disks, and why the other disks cannot be read.
    """

    def read(name: str) -> Disk:
        for _try in range(_TRIES):  # the configuration is incomplete for a moment whenever the container starts
            output = pods[name].run_script("a script that reads the disk", READ_SCRIPT, _READ_SECONDS)
            if disk := parse_disk(output, name):
                return disk
            time.sleep(_PAUSE)
        raise ModuleError("its content is unknown")

    disks, errors = query_all(pods, read, (_TRIES + 1) * _READ_SECONDS)
    return disks, {name: get_reason(error) for name, error in errors.items()}


def prevent_start(pod: MemberPod, disk: Disk) -> None:
    """Keep etcd from starting with an empty disk, by putting a file in place of its data folder.

    ``start_member`` removes the file when the member is a learner. While the others list the member, it could otherwise
    start with its old ID, but without the entries that it has acknowledged. When they do not list it any more, it would
    found an etcd of its own with the same IDs. Raises ApiError, also if the member has data by now.
    """
    pod.run_script("a script that keeps etcd from starting", _BLOCK_SCRIPT, DATA=disk.data_dir)


def prevent_empty_start(pod: MemberPod) -> None:
    """Make a voter refuse to start if it loses its data again, as it did before it was repaired.

    This sets ``initial-cluster-state`` back to ``new`` in its etcd.conf. Raises ApiError.
    """
    pod.run_script("a script that protects etcd", SET_STATE, STATE=_NEW)


def empty_disk(pod: MemberPod, disk: Disk, listed: Sequence[ListedMember], *, is_kept: bool = False) -> str:
    """Delete the data of a member that the member list no longer has, or only rename the data if ``is_kept``.

    The caller must then restart etcd. Returns the new path of the data, or "" if it was deleted. This also sets
    ``initial-cluster-state`` to ``existing``, so that etcd founds no new etcd with the empty disk. Raises ApiError, and
    ModuleError if the data belongs to a member in ``listed``.
    """
    if disk.member_id in {entry["id"] for entry in listed}:
        raise ModuleError(
            f"{pod.client.context}: will not empty the disk of {pod.namespace}/{pod.name}: its data belongs to a "
            "member of the database."
        )
    if is_kept:
        return set_aside(pod, disk)
    pod.run_script("a script that empties the disk", _EMPTY_SCRIPT, _EMPTY_SECONDS, DATA=disk.data_dir, STATE=EXISTING)
    return ""


def set_aside(pod: MemberPod, disk: Disk) -> str:
    """Rename a member's data folder to ``FOLDER.before-TIME`` in its volume, and return the new path.

    It also sets ``initial-cluster-state`` to ``existing``, so that etcd founds no new etcd. It neither checks whether
    the data is needed, nor restarts etcd. Raises ApiError.
    """
    output = pod.run_script("a script that renames the data", _KEEP_SCRIPT, DATA=disk.data_dir, STATE=EXISTING)
    return output.strip().rpartition("\n")[2]


def describe_kept_data(pod: MemberPod, folder: str) -> str:
    """Return the line which says that a member's old data is kept, with the command that deletes that data.

    ``folder`` is the path that the Pod has reported. It is quoted, because a person pastes the command into a shell.
    """
    command = ["kubectl", "--context", pod.client.context, "-n", pod.namespace, "exec", pod.name, "--", "rm", "-r"]
    command.append("".join(filter(str.isprintable, folder)))
    return f"{pod.name}: its old data is kept. When you are sure that nobody needs it: {shlex.join(command)}"


def skip_restart_pause(pod: MemberPod, *, is_restarted: bool = False) -> bool:
    """Delete a member's Pod if Kubernetes would pause before it starts etcd again, and return whether it did so.

    That pause lasts up to five minutes. The operator creates the Pod again with the same volume, and this waits up to
    two minutes until programs can run in it. ``is_restarted`` says that etcd is about to be ended, so that a pause is
    also expected if etcd still runs. The result is True even if the new Pod does not run within that time. Raises
    ApiError.
    """
    path = f"/api/v1/namespaces/{pod.namespace}/pods/{pod.name}"
    body = pod.client.get(path)
    if body is None or not _has_restart_pause(body, is_restarted=is_restarted):
        return False
    uid = body["metadata"]["uid"]
    pod.client.delete(path, uid=uid)

    def find_missing() -> list[str]:
        new = pod.client.get(path)
        return [] if new and new["metadata"]["uid"] != uid and choose_container(new) else ["a new Pod"]

    wait_until(find_missing, _START_SECONDS)
    return True


def _has_restart_pause(body: Mapping[str, Any], *, is_restarted: bool) -> bool:
    """Check whether Kubernetes pauses before the next start of etcd in the Pod ``body``.

    That is so if its container has restarted before, and either does not run now or is about to be ended, which
    ``is_restarted`` says. Kubernetes starts a container at once only when it has ended for the first time.
    """
    statuses = body["status"].get("containerStatuses") or []
    return any(
        status["name"] == ETCD_CONTAINER
        and status.get("restartCount", 0) > 0
        and (is_restarted or "running" not in status.get("state", {}))
        for status in statuses
    )


def start_member(pod: MemberPod, disk: Disk, listed: Sequence[ListedMember], index: int) -> None:
    """Let a learner with an empty disk start and join the other members.

    Usually this only unblocks the data folder, and the addon's own container starts etcd. If the member list ``listed``
    has another length than the addon expects, etcd is run by hand until it has applied ``index``, the last entry of the
    log that the others have applied. Raises ApiError, and ModuleError if that start would need a listed URL that is
    invalid.
    """
    if len(listed) == len(disk.peers):
        pod.run_script("a script that lets etcd join", _UNBLOCK_SCRIPT, STATE=EXISTING, DATA=disk.data_dir)
        return
    changed = [f"{int(entry['id']):x}" for entry in listed if entry.get("has_other_urls")]
    if changed:
        raise ModuleError(
            f"{pod.client.context}: will not start {pod.namespace}/{pod.name}: some URLs of member "
            f"{', '.join(changed)} do not have the form scheme://host:port. Somebody has changed them. Correct "
            "them with etcdctl member update, and find out who it was."
        )
    names = {entry["id"]: entry["name"] or entry["id"] for entry in listed if disk.peer_url not in entry["peer_urls"]}
    peers = [f"{names.get(entry['id'], pod.name)}={url}" for entry in listed for url in entry["peer_urls"]]
    settings = {"PEERS": ",".join(peers), "INDEX": str(index), "LIMIT": f"{_START_SECONDS:.0f}"}
    settings |= {"STATE": EXISTING, "DATA": disk.data_dir}
    pod.run_script("a script that starts etcd", _START_SCRIPT, _START_SECONDS + _READ_SECONDS, **settings)
