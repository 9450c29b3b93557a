# Private to this collection.
"""Replace the data of an etcd member by restored data, and keep its own data in another folder of its volume."""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace
from pathlib import Path

from ..._kube.errors import ApiError
from ..etcdctl import AGENT_CONTAINER, SHORT_GRACE, MemberPod, choose_container
from ..repair.disks import EXISTING, SET_STATE, prevent_empty_start, read_disks
from ..repair.rules.disk import find_data
from ..rules.etcdctl import find_reason
from .rules.progress import NONE, OUTDATED, PREPARED, REPLACED, USED

# Added to the revision, so that it never goes back. Clients that watch keys then notice that they have to read again.
_REVISION_BUMP = 1_000_000_000
_PART_BYTES = 64 * 1024  # how much of a snapshot is sent in one message
_QUIET_SECONDS = 120.0
_FUNCTIONS = r"""
# setting KEY: its value in the configuration that the addon has written.
setting() {
  local key value
  while read -r key value; do [ "$key" != "$1:" ] || echo "${value//[\"\']/}"; done <"$FOLDER/etcd.conf"
}
work=$FOLDER/kubeblocks-multicluster-restore data=$(setting data-dir)
[ "$data" ] || exit 1
# mark: identifies the present state of the member's database. Any write changes it.
mark() { stat -c '%i %s %y' "$data/member/snap/db" 2>/dev/null; }
# keep: give the member's data another name, unless there is none.
keep() {
  if [ -d "$data/member/wal" ]; then mv "$data" "$data.before-$(date -u +%Y%m%dT%H%M%SZ)"; else rm -rf "$data"; fi
}
# put FOLDER: make it the member's data. An etcd that starts just before that creates a folder without a log there.
put() {
  for try in 1 2 3 4 5; do
    mv -T "$1" "$data" && return
    keep
  done
  return 1
}
"""
# Prints an empty line every ten seconds. Load balancers close connections on which nothing is sent, and etcdutl can
# work for minutes.
_SEND_LINES = r"""
exec 9<> <(:) # open, and never with anything to read
{ while :; do read -r -t 10 -u 9; echo; done >&2; } &
lines=$!
trap 'kill "$lines"' EXIT
"""
# What an earlier restore has left is outdated if etcd has written something since. Without a log, etcd has no data.
# There is a snapshot or a partial folder until the restored data is complete. With a token, data of other runs is
# outdated too.
_PROGRESS_SCRIPT = (
    _FUNCTIONS
    + f"""
if [ ! -e "$work" ]; then echo {NONE}
elif [ "$TOKEN" ] && [ "$(cat "$work/token" 2>/dev/null)" != "$TOKEN" ]; then echo {OUTDATED}
elif [ -d "$work/data" ] && [ ! -d "$data/member/wal" ]; then echo {PREPARED}
elif [ -e "$work/snapshot" ] || [ -e "$work/partial" ]; then echo {OUTDATED}
elif [ ! -e "$work/mark" ]; then echo {OUTDATED}
elif [ "$(mark)" != "$(cat "$work/mark")" ]; then [ -d "$work/data" ] && echo {OUTDATED} || echo {USED}
elif [ -d "$work/data" ]; then echo {PREPARED}
else echo {REPLACED}; fi
"""
)
# The state of the database file is noted before the file is copied, because lost members can return at any moment, and
# then etcd writes.
_COPY_SCRIPT = (
    _FUNCTIONS
    + _SEND_LINES
    + r"""
rm -rf "$work" && mkdir "$work" && chmod 700 "$work" && touch "$work/snapshot" && mark >"$work/mark" || exit
cp "$data/member/snap/db" "$work/snapshot" && cmp "$data/member/snap/db" "$work/snapshot"
"""
)
_RECEIVE_SCRIPT = (
    _FUNCTIONS
    + _SEND_LINES
    + r"""
rm -rf "$work" && mkdir "$work" && chmod 700 "$work" && head -c "$SIZE" >"$work/snapshot" || exit
read -r sum rest < <(sha256sum "$work/snapshot")
[ "$sum" = "$SHA256" ] || { echo "Error: the snapshot was altered on its way" >&2; exit 1; }
"""
)
_PREPARE_SCRIPT = (
    _FUNCTIONS
    + _SEND_LINES
    + r"""
name=$(setting name) url=$(setting initial-advertise-peer-urls) members=$(setting initial-cluster)
[ -z "$IS_ALONE" ] || members=$name=$url
rm -rf "$work/partial"
etcdutl snapshot restore "$work/snapshot" --data-dir "$work/partial" --name "$name" --initial-cluster "$members" \
  --initial-advertise-peer-urls "$url" --initial-cluster-token "$TOKEN" --bump-revision "$BUMP" --mark-compacted \
  ${IS_ALONE:+--skip-hash-check} || exit
[ -e "$work/mark" ] || mark >"$work/mark"
echo "$TOKEN" >"$work/token"
rm "$work/snapshot" && mv "$work/partial" "$work/data"
"""
)
# If it is interrupted, it can be repeated. A member that starts without data meanwhile must not found another etcd.
_REPLACE_SCRIPT = (
    _FUNCTIONS
    + SET_STATE
    + r"""
[ -d "$work/data" ] || exit 0
if [ "$IS_ALONE" ] && [ -d "$data/member/wal" ] && [ "$(mark)" != "$(cat "$work/mark")" ]; then
  echo "Error: etcd has written since its data was copied. Run again to copy it again" >&2
  exit 1
fi
keep && put "$work/data" && mark >"$work/mark" && sync -f "$data"
"""
)
# Prints a line for each folder with earlier data: the beginning of its WAL, which has the ID of its etcd, and its path.
_LIST_SCRIPT = (
    _FUNCTIONS
    + r"""
shopt -s nullglob
for folder in "$data".before-*; do
  files=("$folder"/member/wal/*.wal)
  [ ${#files[@]} -eq 0 ] || echo "$(head -c 1024 "${files[-1]}" | base64 | tr -d '\n') $folder"
done
"""
)
# The process of etcd has the same files open under both names. If this is interrupted, it can be repeated.
_UNDO_SCRIPT = (
    _FUNCTIONS
    + r"""
[ ! -d "$data/member/wal" ] || { mkdir -p "$work" && mv "$data" "$work/unused"; } || exit
put "$OWN" && sync -f "$data"
"""
)
_CLEAN_SCRIPT = _FUNCTIONS + 'rm -rf "$work"'


def read_progress(pod: MemberPod, token: str = "") -> str:
    """Return what a restore has left in a member's volume: NONE, OUTDATED, PREPARED, REPLACED or USED.

    Restored data is PREPARED while it is next to the member's own, REPLACED when it is in its place, and USED when etcd
    has written to it. It is OUTDATED if it is incomplete, is from before the member's last write, or has another
    cluster token than ``token``, if that is given. Raises ApiError.
    """
    return pod.run_script("a check of its volume", _PROGRESS_SCRIPT, TOKEN=token).strip()


def copy_own_data(pod: MemberPod, timeout: float) -> None:
    """Copy a member's database file into the working folder in its volume, as the snapshot to restore.

    Without a quorum nothing is written to that file, so it can be copied. etcdctl is not used, because etcd would need
    a quorum to check the user who asks for a snapshot. ``timeout`` is in seconds. Whatever an earlier restore has left
    in the working folder is deleted. Raises ApiError.
    """
    pod.run_script("a copy of its data", _COPY_SCRIPT, timeout)


def send_snapshot(pod: MemberPod, path: Path, sha256: str) -> None:
    """Copy a snapshot from this host into the working folder in a member's volume, and check its SHA-256 there.

    Whatever an earlier restore has left in that folder is deleted. Raises ApiError.
    """
    size = path.stat().st_size
    with closing(
        pod.open_script(_RECEIVE_SCRIPT, _QUIET_SECONDS, has_input=True, SIZE=str(size), SHA256=sha256)
    ) as stream:
        with path.open("rb") as file:
            while part := file.read(_PART_BYTES):
                stream.write(part)
        while stream.read():
            pass
        if stream.exit_code:
            target = f"Pod {pod.namespace}/{pod.name}"
            raise ApiError(pod.client.context, "copy the snapshot to", target, find_reason(stream.log))


def prepare(pod: MemberPod, token: str, timeout: float, *, is_alone: bool) -> None:
    """Restore the snapshot in a member's working folder into a new data folder, next to the data in use.

    All members of the new etcd need the same cluster ``token``. The revision is raised by a billion, so that it never
    goes back for clients. With ``is_alone``, the new etcd has only this member, and the snapshot is a copy of the
    member's own database file, which has no checksum at its end. ``timeout`` is in seconds. Raises ApiError.
    """
    options = {"IS_ALONE": "yes" if is_alone else ""}
    pod.run_script(
        "etcdutl snapshot restore", _PREPARE_SCRIPT, timeout, TOKEN=token, BUMP=str(_REVISION_BUMP), **options
    )


def replace_data(pod: MemberPod, *, is_alone: bool = False) -> None:
    """Put the restored data in place of a member's own data, which is kept under another name, and restart etcd.

    ``is_alone`` says that the restored data is a copy of the member's own data. This also sets
    ``initial-cluster-state`` to ``existing``, and does not wait for the new process. If no restored data is prepared,
    the member's data stays, and etcd is still restarted. Raises ApiError, and with ``is_alone`` also if etcd has
    written something since the data was copied.
    """
    environment = {"STATE": EXISTING, "IS_ALONE": "yes" if is_alone else ""}
    _choose_lasting_container(pod).run_script("a replacement of its data", _REPLACE_SCRIPT, 60, **environment)
    pod.restart_etcd(SHORT_GRACE)


def undo_unused_replacement(pod: MemberPod, cluster_id: str) -> None:
    """Put a member's own data back if its data folder does not hold the etcd with this cluster ID.

    That happens if restored data was put in place, but etcd still works with the member's own data. The next start
    would then found another etcd. ``cluster_id`` is that of the etcd that works. Raises ApiError, also unless exactly
    one kept folder has the data of that etcd.
    """
    disks, errors = read_disks({pod.name: pod})
    if errors:
        raise pod.make_error("a check of its data", errors[pod.name])
    if disks[pod.name].cluster_id == cluster_id:
        return
    lines = pod.run_script("a list of its earlier data", _LIST_SCRIPT, 60).splitlines()
    own = find_data([line.partition(" ")[::2] for line in lines], cluster_id)
    if len(own) != 1:
        raise pod.make_error(
            "a search for its own data",
            f"{len(own) or 'no'} folders of its volume have data of etcd {int(cluster_id):x}, which it works with",
        )
    _choose_lasting_container(pod).run_script("a script that puts its own data back", _UNDO_SCRIPT, 60, OWN=own[0])


def undo_half_replacement(pod: MemberPod, cluster_id: str) -> None:
    """Put a member's own data back if a run was killed after renaming it, before the restored data was in place.

    etcd cannot start without data. The restored data is not used instead, because the lost members may have returned.
    ``cluster_id`` is that of the etcd before the restore. Nothing is done if the member has data, if its disk cannot be
    read, or if no restored data is prepared. Raises ApiError.
    """
    lasting = _choose_lasting_container(pod)
    disk = read_disks({pod.name: lasting})[0].get(pod.name)
    if disk and not disk.cluster_id and read_progress(lasting) == PREPARED:
        undo_unused_replacement(lasting, cluster_id)


def clean_volume(pod: MemberPod) -> None:
    """Delete the working folder of a restore in a voter's volume, and forbid a start with an empty disk again.

    The member's earlier data is kept. Raises ApiError.
    """
    prevent_empty_start(pod)
    pod.run_script("a cleanup of its volume", _CLEAN_SCRIPT, 60)


def _choose_lasting_container(pod: MemberPod) -> MemberPod:
    """Return the same Pod with the container of KubeBlocks' agent if that runs, for renaming the folder of etcd.

    etcd looks for old files every 30 seconds, and ends if its folder is gone. All programs in its container end too.
    Raises ApiError if the Pod cannot be read.
    """
    body = pod.client.get(f"/api/v1/namespaces/{pod.namespace}/pods/{pod.name}") or {}
    return replace(pod, container=choose_container(body, AGENT_CONTAINER) or pod.container)
