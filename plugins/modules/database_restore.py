#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Continue a database that has lost its quorum, or restore a backup into a new database."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_restore
short_description: Restore a database that has lost its quorum, or a backup
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Finds the engine of the database from its Cluster.
  - If two members of a PostgreSQL are lost for good, the last one becomes the primary, if you accept that. What follows
    describes etcd.
  - If most members of an etcd are lost, the others do not accept writes. This module continues with the one that has
    the latest data. It becomes an etcd with a single member, and the playbook repair adds the others again.
  - This is refused while the members could still have a quorum, or could get one by themselves. It first waits for the
    lost members, unless you name them in O(give_up).
  - With O(backup), a backup is restored into a new and empty etcd, which may have another name and run in other
    clusters.
  - Nothing is deleted. The earlier data of each member is kept in its volume. The revision is increased by one billion,
    so that clients that watch keys notice that they have to read again.
  - An interrupted run is continued by the next one.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_restore
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Continue etcd with the member that is left
  kubeblocks.multicluster.database_restore:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
    give_up: [etcd-etcd-1, etcd-etcd-2]

- name: Restore a backup into a new etcd
  kubeblocks.multicluster.database_restore:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: restored
    folder: /var/backups/etcd
    backup: etcd_etcd_etcd_20261219T181700Z_3f9a01bc
"""

RETURN = r"""
source:
  description: The member or backup with the data.
  returned: success
  type: str
revision:
  description: All writes up to this revision of the former etcd are there. V(0) if nothing was restored.
  returned: success
  type: int
given_up:
  description: The members that were given up.
  returned: success
  type: list
  elements: str
summary:
  description: The result in one sentence.
  returned: success
  type: str
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.backups import list_backups, open_store
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.record import (
    describe_age,
    describe_last_backups,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.manifest import (
    is_usable,
    make_database_key,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import list_dependents
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    POSTGRESQL,
    choose_database,
    get_engine,
    read_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.engine import restore_etcd
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.release_series import RESTORE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import cluster_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import alone
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import get_setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import format_size, format_table
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import RestoreSpec

_IN_USE = "restore.in_use"


def run(module: Module[RestoreSpec]) -> dict[str, Any]:
    """Restore the option ``backup`` into an etcd, or without it let a database continue with the member that is left.

    Without ``backup``, the database can be an etcd or a PostgreSQL. The backups of a PostgreSQL are restored by the
    module ``postgresql_cluster``, and are refused here. In check mode, with ``folder`` and without ``backup``, the
    available backups are displayed first. There is a warning if a backup was restored into the coordinator of a
    PostgreSQL.

    Returns ``changed``, ``source``, ``revision``, ``given_up``, ``summary`` and ``diff``. Raises ModuleError if the
    options do not fit together, or if the restore is refused.
    """
    spec = module.spec
    if spec.backup and spec.give_up:
        raise ModuleError("give_up: cannot be used with backup, because all members get the data of the backup.")
    if spec.backup and not spec.folder:
        raise ModuleError("folder: is required with backup. Set it to the folder with the backups.")
    control = module.client()
    key = spec.key
    control.series.require(key, RESTORE)
    if spec.backup:
        _require_unused_origin(module, control, key)
    elif module.check_mode and spec.folder:
        _show_backups(module, control)
    database = read_database(control, spec)
    if get_engine(database.definition) is POSTGRESQL:
        dependents = []
        result = alone.restore(module, database)
    else:
        dependents = list_dependents(control, key)
        result = restore_etcd(module, database, [get_setup(cluster).prefix for cluster in dependents])
    if dependents and spec.backup and result["changed"]:
        names = ", ".join(cluster["metadata"]["name"] for cluster in dependents)
        module.warn(f"{key}: the backup also has the parameters that {names} had then. Run site for the present ones.")
    after = {"source": result["source"]} if result["changed"] else {}
    return {**result, "diff": {"before": {}, "after": after}}


def _require_unused_origin(module: Module[RestoreSpec], control: Client, target: str) -> None:
    """Raise ModuleError if the backup comes from another etcd than ``target``, and a PostgreSQL uses that etcd.

    The PostgreSQL would keep its coordinator, and not move to ``target``. The risk ``restore.in_use`` overrides this.
    The origin is read from the name of the backup, so ``latest`` always passes. ``target`` is ``namespace/name``.
    """
    origin = "/".join(module.spec.backup.split("_")[:2])
    users = [cluster["metadata"]["name"] for cluster in list_dependents(control, origin)]
    if users and origin != target and _IN_USE not in module.spec.accept:
        finding = Finding(
            _IN_USE,
            origin,
            f"{', '.join(users)} elects its leader in this etcd",
            f"it stays there, and does not move to {target}",
            f"If you only need a copy, and keep {origin}, add this to kubeblocks_accept_once",
        )
        raise ModuleError(f"{target}: not restored, and nothing was changed.\n  {finding}")


def _show_backups(module: Module[RestoreSpec], control: Client) -> None:
    """Display the usable backups of the database that this user can see, and the last backup that anybody made.

    The table has the name, age and size of each backup in the folder or store, with the newest first. If they cannot be
    listed, there is only a warning. The last backup comes from the record of backups in the control plane. The database
    may have been deleted.
    """
    spec = module.spec
    database = choose_database(control.get(cluster_path(spec.namespace, spec.name)), spec)
    key = make_database_key(database.namespace, database.name, database.component)
    try:
        store = open_store(spec)
        backups, sizes = list_backups(store, key)
        rows = [(each.name, describe_age(each), format_size(each.size)) for each in backups if is_usable(each, sizes)]
        module.display(
            *format_table([("BACKUP", "AGE", "SIZE"), *reversed(rows)]) if rows else [f"no backup in {store.location}"]
        )
    except ModuleError as problem:
        module.warn(str(problem))
    if note := describe_last_backups(control, spec.operator_namespace).get(key):
        module.display(note)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(RestoreSpec, run)


if __name__ == "__main__":
    main()
