#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Create, change or restore a PostgreSQL over three data planes."""

from __future__ import annotations

DOCUMENTATION = r"""
module: postgresql_cluster
short_description: Create or change a PostgreSQL over three data planes
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Creates three members with Patroni, of which two have each commit, and a proxy in each data plane. Waits until they
    work.
  - Before any member gets an image or parameters, an empty PostgreSQL is started with them in a temporary Pod.
  - Changes an existing one. Members that need it get new Pods one after the other, the primary last, and then the
    proxies. An interrupted run is continued.
  - Larger volumes grow in place. If their StorageClass cannot do that, they are replaced after the risk that the
    message names is accepted. So must be fewer days of backups, another store, and the drop of a database with tables.
  - Refuses another O(version), O(placement) or O(storage_class), and smaller volumes.
  - Makes O(users), O(databases) and O(slots) last. A restore leaves them as they were in the backup.
  - With O(backup), it does not create an empty database while the bucket has backups of that name.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.postgresql_cluster
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Create a PostgreSQL
  kubeblocks.multicluster.postgresql_cluster:
    namespace: postgresql
    name: db
    etcd: etcd/etcd
    image: ghcr.io/zalando/spilo-18:4.1-p2
    proxy_image: docker.io/library/haproxy:3.2.21-alpine
"""

RETURN = r"""
succeeded:
  description: The databases that are as requested now, as namespace/name. The other results are those of the last one.
  returned: with O(entries)
  type: list
  elements: str
unfinished:
  description: The databases that have failed. The task then fails too.
  returned: with O(entries)
  type: list
  elements: str
objects:
  description: The objects that were written, with C(kind), C(namespace) and C(name).
  returned: success
  type: list
  elements: dict
summary:
  description: From which archive it was restored, up to when, and with which databases.
  returned: after a restore
  type: str
exists:
  description: Whether the database exists.
  returned: if it only lists times
  type: bool
restarted:
  description: The members that were restarted, in that order.
  returned: if it exists, or was created
  type: list
  elements: str
"""

from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import open_coordinator
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.members import (
    read_members_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import release_series
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import cluster_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.coordinator import OpenCoordinator
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import connect_unmarked
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import (
    parse_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.formats import check_format
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import list_voters
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumState,
    calculate_quorum,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module, join_results
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.change import change, complete, serve
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.cluster import (
    check_request,
    create,
    make_setup,
    plan_new_cluster,
    refuse,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.from_backup import (
    check_restore,
    continue_restore,
    finish_restore,
    show_times,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.preflight import check_new_database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import SetupRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import get_setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import remember_secrets
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import hold_lock, make_lock
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import MembersSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import derive
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec


def run(module: Module[PostgresqlSpec]) -> dict[str, Any]:
    """Create or restore the PostgreSQL that the options describe, or change it if its Cluster exists.

    Changes are made under the Lease. Returns ``changed``, the ``objects`` that were written, the members that were
    ``restarted``, and after a restore a ``summary``. Raises ModuleError if the request is refused, or if the database
    does not work in time.

    With the option ``preflight``, this only checks that the database could be created. In check mode, a ``restore``
    that names neither a backup nor a time only displays the times that can be reached.
    """
    spec = module.spec
    control = module.client()
    remember_secrets(user["password"] for user in spec.users if user["password"])
    control.series.require(spec.key, release_series.POSTGRESQL)
    observed = control.get(cluster_path(spec.namespace, spec.name))
    if observed:
        refuse(module, check_format(spec.key, get_setup(observed).format), "change")
    restore = spec.restore
    opener = partial(open_coordinator, module, control)
    if spec.preflight:
        if not observed:
            check_new_database(module, spec.preflight, control.get(cluster_path(*spec.etcd.split("/"))))
        return {"changed": False}
    if restore and module.check_mode and not (restore.backup or restore.target_time):
        show_times(module)
        return {"changed": False, "exists": bool(observed)}
    check_restore(module, observed)
    with ExitStack() as stack:
        lock = make_lock(module, stack)
        if observed:
            return (continue_restore if restore else change)(module, observed, lock, opener)
        return _create(module, lock, opener)


def _create(module: Module[PostgresqlSpec], lock: Callable[[], object], opener: OpenCoordinator) -> dict[str, Any]:
    """Create a PostgreSQL that has no Cluster yet, empty or from a backup, and wait until it serves clients.

    Returns the result of the module. ``lock`` takes the Lease for the rest of the task, and ``opener`` opens the
    coordinator. The Lease is held while the Cluster is created. Check mode only plans, and does not wait. Raises
    ModuleError if the request is refused, if another run has just created the Cluster, or if the database does not work
    in time.
    """
    spec = module.spec
    control = module.client()
    path = cluster_path(spec.namespace, spec.name)
    restore = spec.restore
    etcd, state = _read_etcd(module, control)
    if module.check_mode and etcd is None and not restore:  # a real run would have created the etcd by now
        refuse(module, check_request(module, make_setup(spec, None, ())), "create")
        return {"changed": True, "objects": []}
    rendering, settings = plan_new_cluster(module, etcd, state)
    if module.check_mode:
        return create(module, rendering, settings, opener)
    with hold_lock(module, control, spec.operator_namespace, []):
        if control.get(path):  # another run's Cluster would have another scope and other passwords
            raise ModuleError(f"{spec.key}: another run has just created it. Run again.")
        created = create(module, rendering, settings, opener)
    if restore:
        return join_results(created, finish_restore(module, rendering.cluster, lock, opener))
    roll = SetupRoll(module, connect_unmarked(module), rendering.cluster, lock)
    return join_results(complete(roll, is_new=True), serve(roll, opener), created)


def _read_etcd(module: Module[PostgresqlSpec], control: Client) -> tuple[dict[str, Any] | None, QuorumState | None]:
    """Return the Cluster and the quorum of the PostgreSQL's coordinator, or twice None if it does not exist.

    Raises ModuleError if a data plane or a member does not respond, so that the quorum is unknown.
    """
    namespace, _slash, name = module.spec.etcd.partition("/")
    cluster = control.get(cluster_path(namespace, name)) if name else None
    if cluster is None:
        return None, None
    etcd = parse_database(cluster, "etcd")
    state = read_members_state(
        derive(
            MembersSpec,
            module.spec,
            namespace=etcd.namespace,
            name=etcd.name,
            component=etcd.component,
            replicas=etcd.replicas,
        )
    )
    if state.unanswered:  # site repeats this task after a timeout
        reasons = "; ".join(each.rstrip(".") for each in state.unanswered)
        raise ModuleError(f"{etcd.key}: cannot tell whether all its members work: {reasons}. Run again.")
    return cluster, calculate_quorum(list_voters(etcd, state.samples), (), Contexts(module.spec).failure_domains)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(PostgresqlSpec, run)


if __name__ == "__main__":
    main()
