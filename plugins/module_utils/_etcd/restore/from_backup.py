# Private to this collection.
"""Restore a backup into all members of a new etcd, whose clusters may be others than those of the backup."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from ..._backup.backups import BackupStore, find_backup, open_store
from ..._backup.rules.manifest import Backup, make_database_key
from ..._kube.errors import ApiError, ModuleError
from ..._kube.parallel import query_all
from ..._kubeblocks.restores import Restore, read_restore, write_restore
from ..._run import get_author, get_timestamp
from ..etcdctl import MemberPod
from . import member_data
from .database import RestoredDatabase
from .rules.new_database import check_new_database
from .rules.progress import NONE, OUTDATED, USED
from .rules.quorum_loss import MemberCondition
from .view import MembersView

_COUNT = ("--prefix", "--keys-only", "--limit=1")


def restore_backup(target: RestoredDatabase) -> dict[str, Any]:
    """Replace the data of all members of a new, empty etcd by the backup that the option ``backup`` names.

    It holds the Lease, and notes its progress in the record of restores. So an interrupted run is continued, and a
    finished restore is not repeated. Returns ``changed``, the backup's name as ``source``, its ``revision``, an empty
    list ``given_up``, and a ``summary``.

    Raises ModuleError before any change if the backup cannot be used, the etcd has keys, or a member does not work.
    Later failures raise ApiError or ModuleError.
    """
    module = target.module
    database = target.database
    store = open_store(module.spec)
    own_key = make_database_key(database.namespace, database.name, database.component)
    backup = find_backup(store, module.spec.backup, own_key)
    with target.locked():
        view = target.read_view()
        earlier = read_restore(target.control_plane, target.namespace, target.key, target.uid)
        if earlier and earlier["source"] != backup.name:
            earlier = None
        if earlier and earlier["finished"]:
            if not module.check_mode:
                _clean_volumes(target, view.pods)
            return _make_result(backup, f"{target.key} was restored from {backup.name} before", changed=False)
        # Until then the database may have been used, although an earlier run has failed.
        was_begun = earlier is not None and earlier.get("is_replacing", False)
        keys = 0 if was_begun else _count_keys(target, view)
        findings = check_new_database(target.key, view.voters, keys, was_begun=was_begun)
        if findings:
            lines = "\n".join(f"  {finding}" for finding in findings)
            raise ModuleError(f"{target.key}: not restored, and nothing was changed.\n{lines}")
        verb = "would be restored" if module.check_mode else "is restored"
        summary = f"{target.key} {verb} from {backup.name}, with all writes up to revision {backup.revision}"
        module.display(summary)
        if not module.check_mode:
            _restore(target, view, store, backup, earlier)
        return _make_result(backup, summary, changed=True)


def _count_keys(target: RestoredDatabase, view: MembersView) -> int:
    """Count the keys of the etcd, without those of the databases that use it as their coordinator.

    Returns 0 without a quorum, in which case the restore is refused anyway. Raises ModuleError if etcd does not answer
    or refuses the request, as when it requires a user.
    """
    working = [view.pods[voter.pod] for voter in view.voters if voter.state == MemberCondition.QUORUM]
    if not working:
        return 0
    # An etcd that others already use may require a user.
    pod = target.add_credentials(working[0]) if target.prefixes else working[0]
    try:
        everything = pod.etcdctl("get", "", *_COUNT) or {}
        # At the same revision, because their owners are writing.
        used = [
            pod.etcdctl("get", prefix, *_COUNT, f"--rev={int(everything['header']['revision'])}")
            for prefix in target.prefixes
        ]
        return int(everything.get("count", 0)) - sum(int(each.get("count", 0)) for each in used)
    except ApiError as problem:
        raise ModuleError(f"{problem} A new database has no users. Create one for the backup.") from problem


def _restore(
    target: RestoredDatabase, view: MembersView, store: BackupStore, backup: Backup, earlier: Restore | None
) -> None:
    """Restore the snapshot in all members, restart them with it, and note each stage in the record of restores.

    All members get the same data and token, so that they form one etcd when they start. ``earlier`` is the entry of an
    interrupted restore of the same backup, if there is one. The members' earlier data is kept in their volumes. This
    waits until all members have a quorum, and then deletes the working files. Raises ApiError, and ModuleError if a
    member does not run or a step fails.
    """
    missing = [pod for pod in target.database.pods if pod not in view.pods]
    if missing:
        raise ModuleError(
            f"{target.key}: cannot continue to restore it: {', '.join(missing)} do not run. Run again later."
        )
    pods = {name: view.pods[name] for name in target.database.pods}
    target.require_identity(pods.values())
    restore: Restore = earlier or {
        "uid": target.uid,
        "by": get_author(),
        "since": get_timestamp(),
        "source": backup.name,
        "revision": backup.revision,
        "token": f"{target.database.name}-{secrets.token_hex(8)}",
        "finished": False,
    }
    write_restore(target.control_plane, target.namespace, target.key, restore)
    timeout = target.module.spec.timeout

    def replace(name: str) -> None:
        """Put the restored data in place in one member, unless its etcd has already used that data.

        If an interrupted run has done this, clients may have written since.
        """
        if member_data.read_progress(pods[name], restore["token"]) != USED:
            member_data.replace_data(pods[name])

    try:
        _prepare(target, pods, store.fetch(backup.snapshot), backup, restore)
    finally:
        store.discard(backup.snapshot)
    write_restore(target.control_plane, target.namespace, target.key, {**restore, "is_replacing": True})
    _do_for_all(target, pods, replace, timeout)
    target.await_quorum(pods.values())
    # This precedes the cleanup, because a member without traces of the restore looks as if it was not restored yet.
    write_restore(target.control_plane, target.namespace, target.key, {**restore, "finished": True})
    _clean_volumes(target, pods)


def _prepare(
    target: RestoredDatabase, pods: Mapping[str, MemberPod], path: Path, backup: Backup, restore: Restore
) -> None:
    """Send the snapshot to each member and restore it next to the member's data, unless an earlier run has.

    All members are prepared at once, and their data stays in use. ``path`` is the snapshot on this host. Raises
    ApiError, and ModuleError if a member fails, for example because its volume has no room.
    """
    timeout = target.module.spec.timeout
    token = restore["token"]
    lacking = {name: pod for name, pod in pods.items() if member_data.read_progress(pod, token) in (NONE, OUTDATED)}

    def prepare(name: str) -> None:
        target.require_space(pods[name], backup.size)
        member_data.send_snapshot(pods[name], path, backup.sha256)
        member_data.prepare(pods[name], token, timeout, is_alone=False)

    _do_for_all(target, lacking, prepare, timeout)


def _clean_volumes(target: RestoredDatabase, pods: Mapping[str, MemberPod]) -> None:
    """Delete the working files of a restore from the volumes of all these members that have any.

    These members are also forbidden to start with an empty disk again. Their earlier data is kept. Raises ModuleError.
    """

    def clean(name: str) -> None:
        if member_data.read_progress(pods[name]) != NONE:
            member_data.clean_volume(pods[name])

    _do_for_all(target, pods, clean, target.module.spec.timeout)


def _do_for_all(
    target: RestoredDatabase, pods: Mapping[str, MemberPod], work: Callable[[str], None], timeout: float
) -> None:
    """Call ``work`` with the name of each Pod, all at once, and raise ModuleError that names every failure.

    A call that takes more than twice ``timeout`` seconds counts as a failure, but is not stopped.
    """
    _answers, problems = query_all(pods, work, 2 * timeout)
    if problems:
        lines = "\n".join(f"  {name}: {problem}" for name, problem in problems.items())
        raise ModuleError(f"{target.key}: the restore was interrupted. Run again to continue it.\n{lines}")


def _make_result(backup: Backup, summary: str, *, changed: bool) -> dict[str, Any]:
    """Return the module's result for the restore of a backup.

    The keys are ``changed``, the backup's name as ``source``, its ``revision``, an empty list ``given_up``, and
    ``summary``.
    """
    return {
        "changed": changed,
        "source": backup.name,
        "revision": backup.revision,
        "given_up": [],
        "summary": summary,
    }
