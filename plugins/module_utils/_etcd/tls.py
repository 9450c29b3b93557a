# Private to this collection.
"""The certificates of an etcd. It reads its own for each connection, but the trusted CAs only when it starts."""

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
from .etcdctl import ETCD_CONTAINER
from .rules.cluster_object import ETCD, has_tls
from .rules.configuration import TLS_FOLDER
from .rules.services import PEER_PORT
from .running import RunningEtcd

ListCopies = Callable[[Client, str], list[Copy]]  # of all databases, by control plane and namespace of the operator


def list_copies(cluster: Mapping[str, Any]) -> list[Copy]:
    """The Pods mount a Secret with this name, which the operator only writes in the control plane."""
    database = parse_database(cluster, ETCD)
    keys = {TRUSTED: SIGNERS, CERTIFICATE: CERTIFICATE, KEY: KEY}
    reader = Reader(ETCD_CONTAINER, database.labels)
    copy = Copy(database.key, database, f"{database.workload}-tls-certs", keys, TLS_FOLDER, [reader])
    return [copy] if has_tls(cluster) else []


def list_names(database: Database) -> list[str]:
    """Those of its Services, and of the one that endpoints renders."""
    suffixes = ["", "-client", *([SUFFIX] if database.has_unique_services else [])]
    services = [
        *(pod + suffix for suffix in suffixes for pod in database.pods),
        f"{database.workload}-any",
        database.name,
    ]
    of_pods = f"*.{database.workload}-headless.{database.namespace}.svc.cluster.local"
    return [*list_service_names(database.namespace, services), of_pods]


def create_certificates(module: Module, list_all: ListCopies, cluster: Mapping[str, Any]) -> dict[str, Any]:
    """Before this Cluster exists. Raises ModuleError."""
    return _make_renewal(module, list_all, cluster, bool).create()


def update_certificates(module: Module, list_all: ListCopies) -> dict[str, Any]:
    """Of the etcd of the module's options, if it has any. Raises ModuleError."""
    cluster = module.client().get(cluster_path(module.params["namespace"], module.params["name"]))
    if cluster is None or not has_tls(cluster):
        return {"changed": False}
    database = parse_database(cluster, ETCD)
    if database.has_unique_services and not module.check_mode:
        _await_peer_addresses(module, database)
    with ExitStack() as stack:
        return _make_renewal(module, list_all, cluster, make_lock(module, stack)).update()


def _make_renewal(
    module: Module, list_all: ListCopies, cluster: Mapping[str, Any], lock: Callable[[], object]
) -> Renewal:
    database, clients, copies = parse_database(cluster, ETCD), connect_unmarked(module), list_copies(cluster)
    of_all = list_all(module.client(), module.params["operator_namespace"])
    copies += [each for each in of_all if each.source == database.key != each.database.key]
    with_members = {context: client for context, client in clients.items() if database.members_in(context)}
    restart = partial(restart_members, RunningEtcd(module, module.client(), with_members, database))
    return Renewal(module, clients, database, list_names(database), copies, PEER_PORT, True, restart, lock)


def _await_peer_addresses(module: Module, database: Database) -> None:
    """The members need them in their certificate. What is still missing in the end is reported with the members."""
    clients = [client for context, client in connect_unmarked(module).items() if database.members_in(context)]

    def find_missing() -> list[str]:
        lines = []
        for client in clients:
            services = list_peer_services(client, database, PEER_PORT)
            is_whole = len(services) >= len(database.members_in(client.context))
            lines += find_missing_addresses(client, services) if is_whole else [f"{client.context}: no peer Service"]
        return lines

    wait_until(find_missing, module.params["wait_timeout"], module.display, subject=database.key)


def restart_members(etcd: RunningEtcd, _files: Files, is_down: bool) -> None:
    """One after the other: first those that do not work, and the leader last. Raises ModuleError."""
    timeout = etcd.module.params["wait_timeout"]
    working = etcd.list_working_members()
    pods = etcd.sort_for_restart([pod for pod in etcd.database.pods if etcd.database.get_context(pod) in etcd.clients])
    for pod in sorted(pods, key=lambda each: each in working):
        if pod in working and not is_down:
            etcd.await_member(pod, etcd.find_problems, timeout)
        etcd.restart_member(pod, timeout)
    if pods and not is_down:
        etcd.await_member(pods[-1], etcd.find_problems, timeout)
