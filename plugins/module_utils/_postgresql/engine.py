# Private to this collection.
"""Provide PostgreSQL with Patroni as a database engine for the playbooks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from types import MappingProxyType
from typing import Any

from .._findings.finding import Finding
from .._guard.election.election import MEMBERS
from .._guard.places import API_PORT, GUARD_PORT, POOL_PORT, PORT, get_database_name
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.engine import Dependence, Engine, Home, Inspection, Parts, Takeover
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import MemberSample, MemberState, MemberView, parse_expiry
from .._kubeblocks.rules.prometheus import Source
from .._kubeblocks.rules.quorum import quorum
from .addresses import find_closed_addresses
from .alone import restore
from .backups import back_up
from .cluster import prepare_takeover
from .home import move_all_home
from .leader import Switchover
from .links import read_links
from .passwords import find_changed_passwords
from .patroni import dismiss, inspect_member, make_probe, parse_state, read_member, read_reports, time_addresses
from .remains import delete_remains, list_etcds
from .repair import repair
from .rotation import update_returned
from .rules.accounts import parse_roles
from .rules.backups import Archiving, check_backups, parse_archiving
from .rules.checks import check_domains, check_etcd_version
from .rules.exporter import EXPORTER_LABEL, EXPORTER_PORT, list_exporters
from .rules.members import (
    find_alarms,
    find_dangers,
    find_foreign_settings,
    find_foreign_slots,
    find_member_problems,
    find_member_warnings,
    find_missing_slots,
    find_other_parameters,
    find_outdated,
    find_read_only,
    parse_closed_ports,
    parse_view,
)
from .rules.objects import CONTAINER_PORTS, CONTAINER_SECURITY, LABEL, POD_SECURITY
from .rules.pools import PROXIES
from .rules.proxy import render_urls
from .rules.proxy_files import READ_PORT
from .rules.settings import POSTGRESQL
from .rules.setup import DEFINITION, get_setup
from .rules.tls import list_copies


def _inspect_member(client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
    """Return the state of one member with the details that ``status`` needs, or None if it does not respond.

    The details include closed ports of the proxy, the state of archiving and, for the primary, changed passwords.
    """
    output = inspect_member(client, namespace, pod, timeout)
    state, verifiers, advice = parse_state(pod, output), parse_roles(output), list[str]()
    if state is None:
        return None
    if state["linearizable"] and state["details"]["is_primary"] and verifiers:
        with suppress(ApiError):  # the credential may not read the Secret
            advice = find_changed_passwords(client, Database(namespace, get_database_name(pod), POSTGRESQL), verifiers)
    more = {"advice": advice, "closed_ports": parse_closed_ports(output), "archiving": parse_archiving(output)}
    return {**state, **parse_expiry(output), "details": {**state["details"], **more}}


def _inspect(clients: Mapping[str, Client], database: Database, samples: Sequence[MemberSample]) -> Inspection:
    """Return the failures, advice and notes that ``status`` shows for a PostgreSQL, and the ages of its backups.

    The local address is tried again in each cluster in which no member has reached the primary through it.
    """
    details = {each["context"]: each["details"] for each in samples if not each["error"]}
    doubtful = {name: each for name, each in clients.items() if name not in details or details[name]["closed_ports"]}
    failures = find_dangers(samples) + find_read_only(samples)
    if not any(each.get("alarm") for each in samples):  # then the proxies are right to let nobody in
        failures += find_closed_addresses(doubtful, database)
    failures += find_foreign_settings(samples)
    archiving = {each["pod"]: each["details"]["archiving"] for each in samples if each["linearizable"]}
    of_backups, lines = check_backups({pod: Archiving(**each) for pod, each in archiving.items() if each})
    ages, *problems = lines or ["it has no backups. See postgresql_backup_key_file"]
    advice = [*(line for each in details.values() for line in each["advice"]), *problems, *find_missing_slots(samples)]
    return Inspection(failures + of_backups, advice, find_foreign_slots(samples), ages)


def _check_takeover(cluster: Mapping[str, Any], clients: Mapping[str, Client]) -> list[str]:
    """Return the reasons why a new control plane must not create this Cluster again.

    Members that run with another Patroni scope are a reason, unless a majority has the scope of the Cluster.
    """
    scope, reports = get_setup(cluster).scope, read_reports(clients, parse_database(cluster, POSTGRESQL))
    scopes = {pod: report.scope for pod, report in reports.items() if report.scope}
    others = [f"{pod} has {other}" for pod, other in scopes.items() if other != scope]
    if not others or len(scopes) - len(others) >= quorum(MEMBERS):
        return []
    return [f"its Cluster has the scope {scope}, but {', '.join(others)}. A new Pod could become a second primary"]


class PostgreSQL(Engine):
    """Give the playbooks the ports, checks and operations of a PostgreSQL with Patroni."""

    name, definition = POSTGRESQL, DEFINITION
    client_port, peer_port = PORT, API_PORT
    proxy_ports = MappingProxyType({"ingress": (PORT, READ_PORT, POOL_PORT), "egress": (PORT, GUARD_PORT)})
    leader_move = Switchover
    formats = MappingProxyType({"env": render_urls})
    shown_format, protocol = "env", "tls"
    fills_empty_volumes = shows_commit_times = True
    metrics = (
        *(Source(port, port, POSTGRESQL, has_tls=True) for port in ("guard", "patroni")),
        Source("exporter", "metrics", label=EXPORTER_LABEL, number=EXPORTER_PORT),
        Source("haproxy", "metrics", label=LABEL),
    )
    parts = Parts(
        back_up_itself=back_up,
        repair=repair,
        restore=lambda module, database, _prefixes: restore(module, database),
        dependence=Dependence(
            get_coordinator=lambda cluster: get_setup(cluster).etcd,
            get_key_prefix=lambda cluster: get_setup(cluster).prefix,
            check_version=lambda cluster, version: check_etcd_version(get_setup(cluster), version),
            delete_remains=delete_remains,
            list_created=list_etcds,
        ),
        takeover=Takeover(_check_takeover, prepare_takeover),
        home=Home(lambda cluster: get_setup(cluster).primary, move_all_home),
        list_tls_copies=list_copies,
        time_addresses=time_addresses,
        read_links=read_links,
        update_returned=update_returned,
        list_exporters=list_exporters,
        inspect_member=_inspect_member,
        inspect=_inspect,
        dismiss=dismiss,
    )

    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Return the state of one member, or None if neither its Patroni nor its guard responds.

        ``timeout`` is the seconds for one answer. Raises ApiError.
        """
        return read_member(client, namespace, pod, timeout)

    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Return a line for each reason why the members are not one primary with replicas that could replace it.

        ``replicas`` is the number of all members, and ``unavailable`` is the number of those in marked clusters.
        """
        return find_member_problems(samples, replicas, unavailable)

    def find_alarms(self, samples: Sequence[MemberSample]) -> list[str]:
        """Return a line for each primary that completes no commit."""
        return find_alarms(samples)

    def find_warnings(self, samples: Sequence[MemberSample]) -> list[str]:
        """Return a line for each problem of the members that does not stop writes yet, such as a pending restart."""
        return find_member_warnings(samples)

    def find_unfinished_change(self, cluster: Mapping[str, Any], samples: Sequence[MemberSample]) -> list[str]:
        """Return lines if the Pods of the members, or the parameters in Patroni, differ from what the Cluster says."""
        outdated = find_outdated(samples, parse_database(cluster, POSTGRESQL).definition)
        return outdated + find_other_parameters(samples, get_setup(cluster).settings)

    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """Return the command with which a member reports its state, and which members and API servers it reaches.

        ``apis`` maps contexts to the URLs of their API servers.
        """
        return make_probe(apis)

    def parse_probe(self, text: str) -> MemberView:
        """Return what a member sees of the other members and the API servers, from the output of its probe."""
        return parse_view(text)

    def check_replicas(self, replicas: int) -> list[Finding]:
        """Return no finding about the number of members, because a PostgreSQL always has three."""
        return []  # nobody can choose their number

    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        """Return a refusal unless the placement has three data planes in three different failure domains."""
        return check_domains(placement, domains)

    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Return a Pod spec with the ports, resources and security settings of a member, for ``preflight``."""
        container = {"name": POSTGRESQL, "image": image, "ports": CONTAINER_PORTS, "resources": resources}
        return {"securityContext": POD_SECURITY, "containers": [container | {"securityContext": CONTAINER_SECURITY}]}

    def make_proxy_templates(self, name: str, image: str, resources: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Return a reduced Pod template for each proxy in one data plane, for the checks of ``preflight``."""
        container = {"image": image, "resources": resources, "securityContext": CONTAINER_SECURITY}
        containers = [container | {"name": each} for each in ("haproxy", "pgbouncer")]
        spec = {"securityContext": POD_SECURITY, "containers": containers}
        return PROXIES * [{"metadata": {"labels": {LABEL: name}}, "spec": spec}]
