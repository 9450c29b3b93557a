# Private to this collection.
"""Find the reasons for which a new PostgreSQL would be refused, before the operator and its etcd exist."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding
from .._guard.election.election import MEMBERS
from .._kube.client import Client
from .._kube.cluster_info import is_ready
from .._kube.errors import ApiError, ModuleError
from .._kube.exposure import INTERNET, LOAD_BALANCER, check_database_ports
from .._kube.objects import collection_path
from .._kube.probe_pod import ProbeError
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.quorum import QuorumMember, calculate_quorum
from .._module import Module
from .._spec.postgresql import PlannedEtcd, PostgresqlSpec
from .backups import check_store, read_store_settings
from .cluster import check_request, make_setup, refuse
from .rules.checks import check_etcd_layout, check_etcd_version, check_home, get_etcd_version, has_tls
from .rules.settings import POSTGRESQL
from .rules.setup import Setup
from .trial import try_in_new_pod
from .volumes import check_claims


def check_new_database(
    module: Module[PostgresqlSpec], planned: PlannedEtcd, etcd_cluster: Mapping[str, Any] | None
) -> None:
    """Raise ModuleError with the reasons for which ``site`` would refuse to create this PostgreSQL.

    ``etcd_cluster`` is the Cluster of the coordinator. If it is None, the etcd that ``planned`` describes is checked.
    If ``planned.in_cluster`` is set, temporary Pods also try the image and the store, except in check mode. A Pod that
    cannot run only causes a warning, unless its image is the cause.
    """
    spec = module.spec
    contexts = Contexts(spec)
    etcd = parse_database(etcd_cluster, "etcd") if etcd_cluster else _plan_etcd(spec, planned, contexts)
    placement = spec.placement or etcd.placement[:MEMBERS]
    database = Database(spec.namespace, spec.name, POSTGRESQL, placement, MEMBERS)
    setup = make_setup(spec, None, placement)
    members = [QuorumMember(name=pod, domain=etcd.get_context(pod), voter=True, healthy=True) for pod in etcd.pods]
    state = calculate_quorum(members, (), contexts.failure_domains)
    is_secure = has_tls(etcd_cluster) if etcd_cluster else planned.tls
    findings = check_request(module, setup) + check_home(database.key, setup.primary, placement)
    findings += check_etcd_layout(etcd, state, placement, is_secure=is_secure)
    if (planned.peer_exposure, planned.peer_scope) == (LOAD_BALANCER, INTERNET):
        findings += check_database_ports(database.key)
    settings, of_store = read_store_settings(module, database, setup)
    refuse(module, findings + of_store + check_claims(contexts.clients(), database, setup), "create")
    if planned.in_cluster and not module.check_mode:
        try:
            findings = _try_in_pods(
                module, database, setup, settings, get_etcd_version(etcd_cluster) or planned.version
            )
        except (ApiError, ModuleError) as problem:
            if isinstance(problem.__cause__, ProbeError) and problem.__cause__.kind == "image":
                raise
            module.warn(f"{database.key} is only tried when site has made its namespace: {problem}")
        else:
            refuse(module, findings, "create")


def _plan_etcd(spec: PostgresqlSpec, planned: PlannedEtcd, contexts: Contexts) -> Database:
    """Return the coordinator that ``site`` would create, as the option ``preflight`` describes it.

    Its name is from the option ``etcd``. Without a planned placement, it is in all data planes. No cluster is asked.
    """
    namespace, _slash, name = spec.etcd.partition("/")
    return Database(namespace, name, "etcd", planned.placement or contexts.data, planned.replicas)


def _try_in_pods(
    module: Module[PostgresqlSpec], database: Database, setup: Setup, settings: str, etcd_version: str
) -> list[Finding]:
    """Try the image, the parameters and the store in temporary Pods, and return the findings.

    Marked clusters are skipped. So are clusters without a ready node, because no node is ready without a network, which
    ``site`` may have to install first. Earlier backups of the same name are no finding here, because ``restore`` needs
    what ``site`` installs.
    """
    available = connect_unmarked(module)
    placed = {name: available[name] for name in database.placement if name in available}
    clients = {name: client for name, client in placed.items() if _has_ready_node(client)}
    if not clients:
        return []
    first = next(iter(clients.values()))
    exists = first.get(f"{collection_path('v1', 'Namespace')}/{database.namespace}")
    tried, findings = try_in_new_pod(
        module, first, database if exists else replace(database, namespace="default"), setup
    )
    findings += check_etcd_version(tried, etcd_version)
    return findings + (check_store(module, clients, database, setup, settings, is_empty=False) if settings else [])


def _has_ready_node(client: Client) -> bool:
    """Return whether at least one node of the cluster is ready."""
    return any(map(is_ready, client.list("/api/v1/nodes")))
