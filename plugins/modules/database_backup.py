#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Back up a database, check the backup, and delete old backups."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_backup
short_description: Back up a database
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Finds the engine of the database from its Cluster.
  - For a PostgreSQL, a replica writes a base backup to the store that M(kubeblocks.multicluster.postgresql_cluster) has
    given it. Only O(restore_test) and O(timeout) count then. What follows describes etcd.
  - Saves a snapshot in the Pod of one member, checks it there, and copies it to this host or to an S3 store. The Pod
    needs room for it in its volume.
  - Uses a member that has the latest writes, and not the leader if there is another.
  - Each backup has a manifest with its checksum, revision, member and cluster ID. A snapshot without a complete
    manifest is not a backup.
  - Old backups are deleted after a new one is complete. Other files are never deleted.
  - Works without the control plane.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_backup
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
attributes:
  diff_mode:
    description: Returns what changes, or would change, when in diff mode.
    support: none
  idempotent:
    description: A second run right after the first changes nothing.
    support: none
    details: Each run saves a new snapshot.
"""

EXAMPLES = r"""
- name: Back up etcd to this host
  kubeblocks.multicluster.database_backup:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
    folder: /var/backups/etcd
    keep_days: 30

- name: Back up etcd to an S3 store
  kubeblocks.multicluster.database_backup:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
    folder: /var/tmp/etcd
    s3: {bucket: backups, prefix: etcd/, endpoint_url: "https://s3.example.com"}
"""

RETURN = r"""
backup:
  description: The new backup. In check mode only C(context), C(member), C(cluster_id) and C(version) are known.
  returned: for etcd
  type: dict
  contains:
    name: {description: Name of its files without their endings C(.db) and C(.json)., type: str, returned: always}
    database: {description: "Namespace, name and component, joined by underscores.", type: str, returned: always}
    time: {description: When it began (UTC)., type: str, returned: always}
    state: {description: C(complete)., type: str, returned: always}
    context: {description: Context of the member., type: str, returned: always}
    member: {description: Pod of the member., type: str, returned: always}
    member_id: {description: ID of the member., type: str, returned: always}
    cluster_id: {description: ID of the etcd cluster., type: str, returned: always}
    version: {description: Version of etcd., type: str, returned: always}
    size: {description: Size in bytes., type: int, returned: always}
    sha256: {description: Checksum of the file., type: str, returned: always}
    hash: {description: Hash that etcdutl has calculated., type: int, returned: always}
    revision: {description: Revision of the store. Every write increases it., type: int, returned: always}
    total_keys: {description: Number of keys and their versions., type: int, returned: always}
    restored: {description: Whether it was restored as a test., type: bool, returned: always}
location:
  description: Where the backups are.
  returned: for etcd
  type: str
deleted:
  description: Names of the backups that were deleted, or would be in check mode.
  returned: for etcd
  type: list
  elements: str
damaged:
  description: Names of backups whose snapshot is missing or has another size. They are not counted and not deleted.
  returned: for etcd
  type: list
  elements: str
summary:
  description: The result in one sentence.
  returned: success
  type: str
"""

import datetime
import secrets
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.backups import (
    BackupStore,
    delete_backup,
    list_backups,
    open_store,
    write_manifest,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.record import note_backup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.manifest import (
    COMPLETE,
    TIME_FORMAT,
    Backup,
    is_usable,
    make_backup_name,
    make_database_key,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.retention import (
    find_doubt,
    select_expired,
    select_interrupted,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    POSTGRESQL,
    choose_database,
    get_engine,
    read_cluster,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.snapshot import (
    BackupSource,
    choose_backup_source,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import require_cluster_uid
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import (
    ApiError,
    ModuleError,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import (
    find_copied_cluster,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import read_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_unavailable_contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.backups import back_up
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import get_author
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import BackupSpec


def run(module: Module[BackupSpec]) -> dict[str, Any]:
    """Make a new backup of the database that the options name and delete old ones, also without the control plane.

    A member of a PostgreSQL writes a base backup to the store itself. Of an etcd, a snapshot is saved in a folder or a
    store. Returns ``changed`` and a ``summary``, and for an etcd also ``backup``, ``location``, ``deleted`` and
    ``damaged``. Raises ModuleError or ApiError if no backup could be made.
    """
    cluster, marked, record = _read_control_plane(module, Contexts(module.spec))
    database = choose_database(cluster, module.spec)
    uids = {context: entry["uid"] for context, entry in record.items()}
    if get_engine(database.definition) is POSTGRESQL:  # its members write to the store themselves
        return back_up(module, cluster, marked, uids)
    return _save_snapshot(module, database, marked, uids)


def _save_snapshot(
    module: Module[BackupSpec], database: Database, marked: Sequence[str], uids: Mapping[str, str]
) -> dict[str, Any]:
    """Save a snapshot of an etcd in a folder or a store, delete old backups, and return the result of the module.

    The snapshot comes from a member that has the latest writes, and is not in one of the ``marked`` contexts. ``uids``
    has the recorded identity of each context. This also deletes what interrupted backups have left, writes the new
    backup into the record of backups, displays a summary, and warns of damaged or doubtful backups. Check mode writes
    and deletes nothing.

    The result has ``changed``, which is always true, ``backup``, ``location``, ``summary``, and the names of the
    backups that are ``deleted`` and ``damaged``. Raises ModuleError or ApiError if no backup could be made.
    """
    spec = module.spec
    store = open_store(spec)
    key = make_database_key(database.namespace, database.name, database.component)
    earlier, sizes = list_backups(store, key)  # first, so that a missing permission is found before the snapshot
    source = choose_backup_source(module, database, marked, uids)
    # By the clock of the cluster, because that of this host may be wrong, and backups are ordered and deleted by time.
    now = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=source.client.clock_offset or 0)
    time = now.strftime(TIME_FORMAT)
    oldest = min(now, datetime.datetime.now(datetime.UTC))  # a wrong clock must not make all backups look old
    name = make_backup_name(key, time, secrets.token_hex(4))
    backup = Backup(name, key, time, context=source.client.context, **source.facts)
    if module.check_mode:
        backup = replace(backup, state=COMPLETE)
    else:
        _delete(module, store, select_interrupted(earlier, oldest))  # first, because they may use all the space
        backup = _save(module, store, source, backup)
        _note(module, backup, store.location, uids)
        doubt = find_doubt([*(each for each in earlier if is_usable(each, sizes)), backup])
        if doubt:
            module.warn(
                f"{store.location}: {doubt} To restore a backup, you have to name it. Delete "
                "the files of those that you do not need."
            )
    sizes = {**sizes, backup.snapshot: backup.size}
    expired = select_expired([*earlier, backup], sizes, spec.keep, spec.keep_days, oldest)
    if not module.check_mode:
        expired = _delete(module, store, expired)
    damaged = [each.name for each in earlier if each.state == COMPLETE and not is_usable(each, sizes)]
    if damaged:
        module.warn(
            f"{store.location}: the snapshots of these backups are missing or have another size: {', '.join(damaged)}. "
            "Delete their files if you do not need them."
        )
    summary = _describe(module, store, backup, len(expired))
    module.display(summary)
    return {
        "changed": True,
        "backup": asdict(backup),
        "location": store.location,
        "deleted": [each.name for each in expired],
        "damaged": damaged,
        "summary": summary,
    }


def _note(module: Module[BackupSpec], backup: Backup, location: str, uids: Mapping[str, str]) -> None:
    """Write a finished backup into the record of backups in the control plane, so that ``status`` shows it.

    ``uids`` has the recorded identity of each context. Nothing happens if it lacks the control plane. If the control
    plane has another identity or the write fails, there is only a warning.
    """
    contexts = Contexts(module.spec)
    try:
        if contexts.control in uids:
            control = contexts.client(contexts.control)
            require_cluster_uid(control, uids[contexts.control], "note a backup")
            note_backup(control, module.spec.operator_namespace, backup, location, get_author())
    except (ApiError, ModuleError) as problem:
        module.warn(f"The backup is complete, but status will not show it: {problem}")


def _describe(module: Module[BackupSpec], store: BackupStore, backup: Backup, deleted: int) -> str:
    """Return one line that says where a snapshot was saved, from which member, and its revision, keys and size.

    The line ends with ``deleted``, the number of old backups that were deleted. In check mode it begins with
    ``would save``, and has only the member, the location and that number.
    """
    if module.check_mode:
        return (
            f"would save a snapshot of {backup.context} {backup.member} in {store.location}, and delete {deleted} old"
        )
    return (
        f"{backup.snapshot} saved in {store.location}: revision {backup.revision}, {backup.total_keys} keys, "
        f"{backup.size / 1e6:.1f} MB, from {backup.context} {backup.member}. {deleted} old deleted"
    )


def _read_control_plane(
    module: Module[BackupSpec], contexts: Contexts
) -> tuple[Mapping[str, Any], Sequence[str], Mapping[str, Mapping[str, str]]]:
    """Return the Cluster of the database, the marked contexts, and the record of contexts.

    A backup is possible without the control plane. If the control plane cannot be read or does not have the Cluster,
    there is a warning. The Cluster then comes from its copies in the data planes, and the other two values are empty.
    Raises ModuleError if the data planes do not agree on a copy either.
    """
    namespace = module.spec.operator_namespace
    try:
        if contexts.control:
            client = contexts.client(contexts.control)
            record = read_record(client, namespace) or {}
            return read_cluster(client, module.spec), read_unavailable_contexts(client, namespace), record
    except (ApiError, ModuleError) as problem:  # it may be a new one, after the old one was lost
        module.warn(f"The identity of the clusters is not verified: {problem}")
    spec = module.spec
    cluster = find_copied_cluster(contexts, spec.namespace, spec.name)
    if cluster is None:
        raise ModuleError(
            f"{spec.key}: cannot back it up: the control plane does not know this "
            "Cluster, and no two data planes have the same copy of it, so it is unknown which Pods are its members. "
            "Check its name, or run again when the control plane responds."
        )
    return cluster, [], {}


def _save(module: Module[BackupSpec], store: BackupStore, source: BackupSource, backup: Backup) -> Backup:
    """Take a snapshot from ``source``, save it with its manifest in ``store``, and return the complete backup.

    ``backup`` has the name and the time of the new backup. The result is a copy with the facts of the snapshot, such as
    its size, and the state ``complete``. An incomplete manifest is written first, so that a later run finds and deletes
    what this run leaves if it is killed. After an ApiError or a ModuleError, the files are deleted and it is raised.
    """
    spec = module.spec
    write_manifest(store, backup)
    try:
        path = store.prepare(backup.snapshot)
        facts = source.save(path)
        store.add(path, backup.snapshot)
        complete = replace(backup, **facts, state=COMPLETE, restored=spec.restore_test)
        write_manifest(store, complete)
    except ApiError, ModuleError:
        _delete(module, store, [backup])
        raise
    return complete


def _delete(module: Module[BackupSpec], store: BackupStore, backups: Iterable[Backup]) -> list[Backup]:
    """Delete the files of these backups from the folder or store, and return the backups that were deleted.

    A ModuleError only causes a warning, and the next backup is tried. Check mode is not considered.
    """
    deleted = []
    for backup in backups:
        try:
            delete_backup(store, backup)
            deleted.append(backup)
        except ModuleError as problem:
            module.warn(f"An old or incomplete backup remains: {problem}")
    return deleted


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(BackupSpec, run)


if __name__ == "__main__":
    main()
