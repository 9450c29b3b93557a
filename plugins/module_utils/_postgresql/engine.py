# Private to this collection.
"""Provide PostgreSQL with Patroni as a database engine for the playbooks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from .._findings.finding import Finding
from .._guard.election.election import MEMBERS
from .._guard.places import API_PORT, GUARD_PORT, POOL_PORT, PORT
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.engine import Body, Clients, Engine, Result
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.engine import Target, Times
from .._kubeblocks.rules.formats import check_format
from .._kubeblocks.rules.members import MemberSample, MemberState, MemberView
from .._kubeblocks.rules.prometheus import Source
from .._kubeblocks.rules.quorum import quorum
from .._kubeblocks.rules.tls import Copy
from .._module import Module
from .._spec.operations import RepairSpec
from .addresses import find_closed_addresses
from .cluster import prepare_takeover
from .leader import Switchover
from .passwords import find_changed_passwords
from .patroni import inspect_member, make_probe, read_member, read_reports, time_addresses
from .repair import repair
from .rules.backups import Archiving, check_backups
from .rules.checks import check_domains
from .rules.exporter import EXPORTER_LABEL, EXPORTER_PORT
from .rules.members import find_member_problems, get_reports, parse_view
from .rules.objects import CONTAINER_PORTS, CONTAINER_SECURITY, LABEL, POD_SECURITY
from .rules.pools import PROXIES
from .rules.proxy import render_urls
from .rules.proxy_files import READ_PORT
from .rules.settings import POSTGRESQL
from .rules.setup import DEFINITION, get_setup
from .rules.status import (
    find_alarms,
    find_dangers,
    find_foreign_settings,
    find_foreign_slots,
    find_member_warnings,
    find_missing_slots,
    find_other_parameters,
    find_outdated,
    find_read_only,
)
from .rules.tls import list_copies


def list_archiving(samples: Sequence[MemberSample]) -> dict[str, Archiving]:
    """Return the state of the backups of each healthy member by Pod, which is empty for a database without backups.

    Nothing is listed in the store: the states are taken from the reports in ``samples``.
    """
    return {pod: each.archiving for pod, each in get_reports(samples).items() if each.is_healthy and each.archiving}


def check_takeover(cluster: Mapping[str, Any], clients: Mapping[str, Client]) -> list[str]:
    """Return the reasons why a new control plane must not create this Cluster again.

    The reasons are a setup in another format, and members that run with another Patroni scope, unless a majority has
    the scope of the Cluster. Each reason is a text, and the list is empty if the Cluster may be created. The members
    are asked through ``clients``, and those that do not respond are skipped.
    """
    setup = get_setup(cluster)
    if findings := check_format("its Cluster", setup.format):
        return [findings[0].advice]
    scope = setup.scope
    reports = read_reports(clients, parse_database(cluster, POSTGRESQL))
    scopes = {pod: report.scope for pod, report in reports.items() if report.scope}
    others = [f"{pod} has {other}" for pod, other in scopes.items() if other != scope]
    if not others or len(scopes) - len(others) >= quorum(MEMBERS):
        return []
    return [f"its Cluster has the scope {scope}, but {', '.join(others)}. A new Pod could become a second primary"]


class PostgreSQL(Engine):
    """Give the playbooks the ports, checks and operations of a PostgreSQL with Patroni."""

    name = POSTGRESQL
    definition = DEFINITION
    client_port = PORT
    peer_port = API_PORT
    proxy_ports = frozendict({"ingress": (PORT, READ_PORT, POOL_PORT), "egress": (PORT, GUARD_PORT)})
    leader_move = Switchover
    formats = frozendict({"env": render_urls})
    shown_format = "env"
    protocol = "tls"
    fills_empty_volumes = shows_commit_times = True
    metrics = (
        *(Source(port, port, POSTGRESQL, has_tls=True) for port in ("guard", "patroni")),
        Source("exporter", "metrics", label=EXPORTER_LABEL, number=EXPORTER_PORT),
        Source("haproxy", "metrics", label=LABEL),
    )

    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Return the state of one member, or None if neither its Patroni nor its guard responds.

        ``timeout`` is the seconds for one answer. Raises ApiError.
        """
        return read_member(client, namespace, pod, timeout)

    def inspect_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Ask one member for its state, with the verifiers of our roles, its backups and the ports of its proxies.

        Returns None if neither its Patroni nor its guard responds. ``timeout`` is the seconds for one answer. Raises
        ApiError.
        """
        return inspect_member(client, namespace, pod, timeout)

    def inspect(self, clients: Clients, database: Database, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return findings about the safety of commits, the addresses for clients, the passwords and the backups.

        There are also findings about a read-only primary, foreign settings of Patroni, and missing or foreign slots.
        The passwords are skipped if no healthy primary has named its roles, or if their Secret cannot be read. The
        local address is tried again in each cluster in which no member has reached the primary through it.
        """
        key = database.key
        reports = get_reports(samples)
        by_context = {each["context"]: reports[each["pod"]] for each in samples if each["pod"] in reports}
        doubtful = {
            name: each for name, each in clients.items() if name not in by_context or by_context[name].closed_ports
        }
        findings = find_dangers(key, samples) + find_read_only(key, samples)
        findings += find_closed_addresses(doubtful, database)
        findings += find_foreign_settings(key, samples)
        for context, report in by_context.items():
            if report.is_healthy and report.is_primary and report.verifiers:
                with suppress(ApiError):  # the credential may not read the Secret
                    findings += find_changed_passwords(clients[context], database, report.verifiers)
        findings += check_backups(key, list_archiving(samples))
        return findings + find_missing_slots(key, samples) + find_foreign_slots(key, samples)

    def time_addresses(
        self, client: Client, namespace: str, pod: str, targets: Sequence[Target], seconds: float
    ) -> Times:
        """Measure from the member in a Pod how long a TCP connection to each target takes, in milliseconds.

        Returns the median by ``host:port``, with None for a target that was not reached. The result is empty if the
        command fails. ``seconds`` is the timeout. Raises ApiError.
        """
        return time_addresses(client, namespace, pod, targets, seconds)

    def list_tls_copies(self, cluster: Body) -> list[Copy]:
        """Return descriptions of the two Secrets with certificates that are kept beside each member.

        No Secret is read. The first Secret has the certificate of the PostgreSQL, and the second has its client
        certificate for the coordinator.
        """
        return list_copies(cluster)

    def repair(self, module: Module[RepairSpec], database: Database) -> Result:
        """Repair the broken members of a PostgreSQL, and return the result of ``database_repair``.

        A broken member gets a new Pod, a new copy of the data or, if the options name it, a new volume. The result has
        ``changed``, ``steps``, ``left_out`` and ``table``. Check mode only lists the steps. Otherwise this raises
        ModuleError unless all members outside marked clusters work in the end.
        """
        return repair(module, database)

    def prepare_takeover(self, control: Client, clients: Clients, cluster: Body, operator_namespace: str) -> Body:
        """Write what the Cluster of a PostgreSQL needs in a new control plane, and return the Cluster to create.

        ``cluster`` is the saved copy, and the result is that copy with a newly rendered spec. The ComponentDefinition
        and the record of setups go to the control plane, and the ConfigMaps to the data planes. No Pod changes.
        """
        return prepare_takeover(control, clients, cluster, operator_namespace)

    def get_coordinator(self, cluster: Body) -> str:
        """Return the ``namespace/name`` of the etcd in which the members of a Cluster keep their leader key."""
        return get_setup(cluster).etcd

    def get_home(self, cluster: Body) -> str:
        """Return the context in which people want the primary of a Cluster, or "" if they have named none."""
        return get_setup(cluster).primary

    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Return a line for each reason why the members are not one primary with replicas that could replace it.

        ``replicas`` is the number of all members, and ``unavailable`` is the number of those in marked clusters.
        """
        return find_member_problems(samples, replicas, unavailable)

    def find_alarms(self, key: str, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return a finding for each primary that completes no commit.

        Members that have not answered are skipped, so an empty list does not show that writes work.
        """
        return find_alarms(key, samples)

    def find_warnings(self, key: str, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return a warning for each problem of the members that does not stop writes, such as a pending restart."""
        return find_member_warnings(key, samples)

    def find_unfinished_change(
        self, key: str, cluster: Mapping[str, Any], samples: Sequence[MemberSample]
    ) -> list[Finding]:
        """Return warnings if the members' Pods, or the parameters in Patroni, differ from what the Cluster says.

        Members that have not answered are skipped.
        """
        outdated = find_outdated(key, samples, parse_database(cluster, POSTGRESQL).definition)
        return outdated + find_other_parameters(key, samples, get_setup(cluster).settings)

    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """Return the command with which a member reports its state, and which members and API servers it reaches.

        ``apis`` maps contexts to the URLs of their API servers. The command is the same for each ``pod``.
        """
        return make_probe(apis)

    def parse_probe(self, text: str) -> MemberView:
        """Return what a member sees of the other members and the API servers, from the output of its probe.

        The key ``api`` says by context whether the API server responds, ``peers`` says that by member, and ``reads``
        says whether the member itself works. An unreadable ``text`` gives empty or false values, and no error.
        """
        return parse_view(text)

    def check_replicas(self, replicas: int) -> list[Finding]:
        """Return an empty list for any value of ``replicas``, because a PostgreSQL always has three members."""
        return []  # nobody can choose their number

    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        """Return a refusal unless the placement has three data planes in three different failure domains.

        ``domains`` maps contexts to their failure domains. ``replicas`` and ``data_planes`` are ignored.
        """
        return check_domains(placement, domains)

    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Return a Pod spec with the ports, resources and security settings of a member, for ``preflight``."""
        container = {"name": POSTGRESQL, "image": image, "ports": CONTAINER_PORTS, "resources": resources}
        return {"securityContext": POD_SECURITY, "containers": [container | {"securityContext": CONTAINER_SECURITY}]}

    def make_proxy_templates(self, name: str, image: str, resources: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Return a reduced Pod template for each proxy in one data plane, for the checks of ``preflight``.

        These are two equal templates, in which both containers, haproxy and pgbouncer, have this image and these
        resources. ``name`` is that of the database, and becomes a label.
        """
        container = {"image": image, "resources": resources, "securityContext": CONTAINER_SECURITY}
        containers = [container | {"name": each} for each in ("haproxy", "pgbouncer")]
        spec = {"securityContext": POD_SECURITY, "containers": containers}
        return PROXIES * [{"metadata": {"labels": {LABEL: name}}, "spec": spec}]
