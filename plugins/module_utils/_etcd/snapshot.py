# Private to this collection.
"""Save a snapshot of etcd in the Pod of a member, check it there, and copy it to this host."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.cluster_info import require_cluster_uid
from .._kube.errors import ApiError, ModuleError
from .._kube.exec_stream import ExecStream
from .._kube.probe_pod import TIMEOUT_FUNCTION
from .._kubeblocks.credentials import read_credentials
from .._kubeblocks.rules.database import Database
from .._module import Module
from .._spec.operations import BackupSpec
from .etcdctl import MemberPod
from .member_pods import find_member_pods, read_statuses
from .rules import backup_source as source_rules
from .rules.etcdctl import explain_exit, suggest_cure
from .volume import read_sizes

# The Pod writes a line every few seconds, so a longer pause means that the connection is lost.
_QUIET_SECONDS = 60.0
_BEAT_SECONDS = 10
_MAX_HEADER = 4096
# The files of each run are in a folder that is named after its process ID.
_DELETE_OLD_FILES = r"""
all=$FOLDER/kubeblocks-multicluster-backup.$CONTAINER
for old in "$all"/*; do
  kill -0 "${old##*/}" 2>/dev/null || rm -rf "$old"
done
"""

# Prints a line of JSON, and then the snapshot. Its files are deleted at its end, also if the connection is lost. If
# that was not possible, the next run deletes them.
# The script only ends when it has read a line. Once a command has ended, Kubernetes drops the megabytes that a slow
# reader has not fetched yet, and still reports success.
_SAVE_SCRIPT = (
    TIMEOUT_FUNCTION
    + _DELETE_OLD_FILES
    + r"""
mine=$all/$$
clean() {
  trap - EXIT
  kill $(jobs -p)
  rm -rf "$mine"
  rmdir "$all"
} 2>/dev/null
# step COMMAND...: its error output is only shown if it fails.
step() {
  "$@" >"$mine/output" 2>"$mine/errors" &
  wait "$!" && return
  cat "$mine/errors" "$mine/output" >&2
  exit 1
}
trap clean EXIT
trap 'exit 1' HUP INT PIPE TERM
mkdir -p "$mine" && chmod 700 "$all" || exit
{
  while [ "$SECONDS" -lt "$LIMIT" ]; do read -r -t "$BEAT" -u 9; echo; done
  echo "Error: not finished within $LIMIT s. Increase backup_timeout"
  kill "$$"
} >&2 &
step ask_etcd snapshot save "$mine/snapshot"
step etcdutl snapshot status "$mine/snapshot" --write-out=json
status=$(cat "$mine/output")
[ -z "$RESTORE" ] || step etcdutl snapshot restore "$mine/snapshot" --data-dir "$mine/restored"
rm -rf "$mine/restored"
step sha256sum "$mine/snapshot"
read -r sum rest <"$mine/output"
echo "{\"status\": $status, \"size\": $(stat -c %s "$mine/snapshot"), \"sha256\": \"$sum\"}"
cat "$mine/snapshot" &
wait "$!" && read -r
"""
)


def delete_old_files(pod: MemberPod) -> None:
    """Delete the files that killed backups have left in a member's volume.

    These files may leave no room for another snapshot. Raises ApiError.
    """
    pod.run_script("a script that deletes old files", _DELETE_OLD_FILES, CONTAINER=pod.container)


def save_snapshot(
    pod: MemberPod, path: Path, limit: int, *, restore: bool, display: Callable[[str], None]
) -> dict[str, Any]:
    """Take a snapshot of etcd in a member's Pod, and copy it to the file ``path`` on this host.

    Returns its ``size`` in bytes and its ``sha256``, and the ``hash``, ``revision`` and ``total_keys`` that etcdutl has
    read from it. ``limit`` is the seconds for all of this. With ``restore``, the snapshot is first restored into a
    temporary folder in the Pod, as a test. ``display`` gets one line of progress when the copy begins. Raises ApiError,
    also if the file arrives altered, and ModuleError if it cannot be written.
    """
    stream = pod.open_script(
        _SAVE_SCRIPT,
        _QUIET_SECONDS,
        has_input=True,
        CONTAINER=pod.container,
        LIMIT=str(limit),
        BEAT=str(_BEAT_SECONDS),
        RESTORE="yes" if restore else "",
    )
    try:
        header, rest = _read_header(stream)
        if header is None:
            reason = explain_exit(stream.exit_code, stream.log) if stream.exit_code else "the Pod reports no result"
            raise _make_error(pod, reason)
        display(f"{pod.client.context}: copying {header['size'] / 1e6:.1f} MB from {pod.name}")
        size, sha256 = _write(path, _read_parts(rest, stream, header["size"]))
        if stream.exit_code:
            raise _make_error(pod, explain_exit(stream.exit_code, stream.log))
        if (size, sha256) != (header["size"], header["sha256"]):
            raise _make_error(pod, f"{size} of {header['size']} bytes were received, or they were altered")
    finally:
        stream.close()
    status = header["status"]
    return {
        "size": size,
        "sha256": sha256,
        "hash": int(status["hash"]),
        "revision": int(status["revision"]),
        "total_keys": int(status["totalKey"]),
    }


def _make_error(pod: MemberPod, reason: str) -> ApiError:
    """Return an ApiError which says why no snapshot could be saved in this Pod, and what to do."""
    target = f"Pod {pod.namespace}/{pod.name} container {pod.container}"
    return ApiError(pod.client.context, "save a snapshot in", target, reason, hint=suggest_cure(reason) or "Run again.")


def _read_header(stream: ExecStream) -> tuple[dict[str, Any] | None, bytes]:
    """Read the line of JSON that precedes the snapshot, and return it with the bytes received after it.

    The header is None if there is no complete line of JSON.
    """
    received = b""
    while b"\n" not in received and len(received) < _MAX_HEADER:
        part = stream.read()
        if not part:
            return None, b""
        received += part
    line, _newline, rest = received.partition(b"\n")
    try:
        return json.loads(line), rest
    except ValueError:
        return None, b""


def _write(path: Path, parts: Iterable[bytes]) -> tuple[int, str]:
    """Write a file part by part, and return its size in bytes and its SHA-256. Raises ModuleError."""
    sha256 = hashlib.sha256()
    size = 0
    try:
        with path.open("wb") as file:
            for part in parts:
                file.write(part)
                sha256.update(part)
                size += len(part)
    except OSError as problem:
        raise ModuleError(f"cannot write {path}: {problem.strerror}. Check the free space on this host.") from problem
    return size, sha256.hexdigest()


def _read_parts(first: bytes, stream: ExecStream, size: int) -> Iterator[bytes]:
    """Yield the parts of a snapshot as bytes: ``first``, and then the rest of the stream's output.

    When ``size`` bytes have arrived, a newline is written to the stream, which lets the script in the Pod end. If the
    output ends earlier, fewer bytes are yielded, without an error.
    """
    yield first
    received = len(first)
    while received < size and (part := stream.read()):
        received += len(part)
        yield part
    if received >= size:
        stream.write(b"\n")
        yield from iter(stream.read, b"")


@dataclass(frozen=True)
class BackupSource:
    """Describe the member from which a backup is taken, and how to save its data."""

    client: Client  # the client of the member's cluster
    # These fields of the manifest are known before the backup. See Backup in _backup/rules/manifest.py.
    facts: Mapping[str, Any]
    # This writes the backup to a path, and returns the other fields, at least ``size`` and ``sha256``.
    save: Callable[[Path], Mapping[str, Any]]


def choose_backup_source(
    module: Module[BackupSpec], database: Database, marked: Collection[str], uids: Mapping[str, str]
) -> BackupSource:
    """Choose a member that has the latest writes as the source of a backup, and check that it has room.

    The result has the member's facts for the manifest, and a function that saves the snapshot. Members in ``marked``
    contexts are not used. ``uids`` has the recorded identity of each context, which the chosen cluster must still have.
    The files of killed backups are deleted from the chosen Pod, except in check mode. Raises ApiError, and ModuleError
    if no member can be used, or the chosen one has no room for a snapshot.
    """
    spec = module.spec
    contexts = Contexts(module.spec)
    credentials = read_credentials(spec.credentials_secret)
    pods = find_member_pods(contexts.clients(), database, marked, credentials)
    statuses, errors = read_statuses(pods.reachable)
    problem = source_rules.find_source_problem(statuses, {**pods.problems, **errors})
    if problem:
        raise ModuleError(
            f"{spec.key}: cannot save a snapshot: {problem}. Repair the members first. If "
            "most of them are lost, use the playbook restore."
        )
    name = source_rules.choose_source(statuses)
    pod = pods.reachable[name]
    client = pods.reachable[name].client
    if client.context in uids:
        require_cluster_uid(client, uids[client.context], "save a snapshot")
    if not module.check_mode:
        delete_old_files(pod)
    space_problem = source_rules.find_space_problem(read_sizes(pod), 2 if spec.restore_test else 1)
    if space_problem:
        raise ModuleError(
            f"{client.context}: cannot save a snapshot in Pod {pod.namespace}/{pod.name}: {space_problem}. Defragment "
            "this etcd, or give it a larger volume."
        )
    status = statuses[name]
    return BackupSource(
        client,
        {"member": pod.name, "member_id": status.member_id, "cluster_id": status.cluster_id, "version": status.version},
        lambda path: save_snapshot(pod, path, spec.timeout, restore=spec.restore_test, display=module.display),
    )
