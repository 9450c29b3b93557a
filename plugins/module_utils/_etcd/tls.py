# Private to this collection.
"""Create and renew the certificates of an etcd.

etcd reads its own certificate for each connection, but the trusted CAs only when it starts.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import partial
from typing import Any

from .._kube.client import Client
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.links import SUFFIX
from .._kubeblocks.rules.tls import CERTIFICATE, KEY, SIGNERS, TRUSTED, Copy, Files, Reader, list_service_names
from .._kubeblocks.services import find_missing_addresses, list_peer_services
from .._kubeblocks.tls import Renewal
from .._module import Module
from .._run_lock import make_lock
from .._spec.shared import DatabaseSpec
from .etcdctl import ETCD_CONTAINER
from .rules.cluster_object import ETCD, has_tls
from .rules.configuration import TLS_FOLDER
from .rules.services import PEER_PORT
from .running import RunningEtcd

# Lists the Secrets with certificates of all databases. It gets the control plane and the namespace of the operator.
ListCopies = Callable[[Client, str], list[Copy]]


def list_copies(cluster: Mapping[str, Any]) -> list[Copy]:
    """Describe the Secret with certificates that the members of an etcd mount, in a list that is empty without TLS.

    The operator only writes a Secret of this name in the control plane, so the data planes need a copy of it.
    """
    database = parse_database(cluster, ETCD)
    keys = {TRUSTED: SIGNERS, CERTIFICATE: CERTIFICATE, KEY: KEY}
    reader = Reader(ETCD_CONTAINER, database.labels)
    copy = Copy(database.key, database, f"{database.workload}-tls-certs", keys, TLS_FOLDER, [reader])
    return [copy] if has_tls(cluster) else []


def list_names(database: Database) -> list[str]:
    """List the names that the certificate of an etcd must have.

    These are the DNS names of its Services and Pods and of the Service that the playbook ``endpoints`` renders, and
    ``localhost`` and ``127.0.0.1``. The addresses of load balancers are not included.
    """
    suffixes = ["", "-client", *([SUFFIX] if database.has_unique_services else [])]
    services = [
        *(pod + suffix for suffix in suffixes for pod in database.pods),
        f"{database.workload}-any",
        database.name,
    ]
    of_pods = f"*.{database.workload}-headless.{database.namespace}.svc.cluster.local"
    return [*list_service_names(database.namespace, services), of_pods]


def create_certificates(
    module: Module[DatabaseSpec], list_all: ListCopies, cluster: Mapping[str, Any]
) -> dict[str, Any]:
    """Create the certificates for an etcd whose Cluster is not written yet, and a CA if it has none.

    They are saved in Secrets in the control plane and in the data planes that are not marked. ``list_all`` lists the
    Secrets with certificates of all databases, so that those that use this etcd are written too. Returns ``changed``,
    ``objects`` and, after a change, ``diff``. Raises ModuleError.
    """
    return _make_renewal(module, list_all, cluster, bool).create()


def update_certificates(module: Module[DatabaseSpec], list_all: ListCopies) -> dict[str, Any]:
    """Renew the certificates of the etcd in the module's options, if it has TLS and they need that.

    It first waits for the addresses of the members' load balancers, and restarts the members if they must trust other
    CAs. ``list_all`` lists the Secrets with certificates of all databases, so that those that use this etcd are updated
    too. Changes are made under the Lease. Returns ``changed`` and, for an etcd with TLS, ``objects`` and any ``diff``.
    Raises ModuleError.
    """
    cluster = module.client().get(cluster_path(module.spec.namespace, module.spec.name))
    if cluster is None or not has_tls(cluster):
        return {"changed": False}
    database = parse_database(cluster, ETCD)
    if database.has_unique_services and not module.check_mode:
        _await_peer_addresses(module, database)
    with ExitStack() as stack:
        return _make_renewal(module, list_all, cluster, make_lock(module, stack)).update()


def _make_renewal(
    module: Module[DatabaseSpec], list_all: ListCopies, cluster: Mapping[str, Any], lock: Callable[[], object]
) -> Renewal:
    """Return the Renewal of an etcd's certificates, which also updates the Secrets of databases that use it.

    ``list_all`` gets the control plane and the operator's namespace, and lists the Secrets of all databases. Nothing is
    renewed yet. The Renewal leaves out marked clusters, and calls ``lock`` to get the Lease.
    """
    database = parse_database(cluster, ETCD)
    clients = connect_unmarked(module)
    copies = list_copies(cluster)
    of_all = list_all(module.client(), module.spec.operator_namespace)
    copies += [each for each in of_all if each.source == database.key != each.database.key]
    with_members = {context: client for context, client in clients.items() if database.members_in(context)}
    restart = partial(restart_members, RunningEtcd(module, module.client(), with_members, database))
    return Renewal(module, clients, database, list_names(database), copies, PEER_PORT, True, restart, lock)


def _await_peer_addresses(module: Module, database: Database) -> None:
    """Wait until the load balancers of the members have addresses, which the certificate must contain.

    A timeout is no error here, because the later check of the members reports what is still missing. Marked clusters
    are skipped.
    """
    clients = [client for context, client in connect_unmarked(module).items() if database.members_in(context)]

    def find_missing() -> list[str]:
        lines = []
        for client in clients:
            services = list_peer_services(client, database, PEER_PORT)
            is_whole = len(services) >= len(database.members_in(client.context))
            lines += find_missing_addresses(client, services) if is_whole else [f"{client.context}: no peer Service"]
        return lines

    wait_until(find_missing, module.spec.wait_timeout, module.display, subject=database.key)


def restart_members(etcd: RunningEtcd, _files: Files, is_down: bool) -> None:
    """Restart all members one after the other, so that they load the trusted CAs again.

    The members that do not work come first, and the leader comes last. It waits for a healthy etcd before it restarts a
    working member, and at the end, unless ``is_down`` says that the etcd cannot work until its members have restarted.
    Members in clusters for which ``etcd`` has no client are skipped. An etcd with fewer than three members is restarted
    too, although that stops writes. ``_files`` is not used. Raises ApiError and ModuleError.
    """
    timeout = etcd.module.spec.wait_timeout
    working = etcd.list_working_members()
    pods = etcd.sort_for_restart([pod for pod in etcd.database.pods if etcd.database.get_context(pod) in etcd.clients])
    for pod in sorted(pods, key=lambda each: each in working):
        if pod in working and not is_down:
            etcd.await_member(pod, etcd.find_problems, timeout)
        etcd.restart_member(pod, timeout)
    if pods and not is_down:
        etcd.await_member(pods[-1], etcd.find_problems, timeout)
