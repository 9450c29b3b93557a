# Private to this collection.
"""PostgreSQL with Patroni as a database engine."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from types import MappingProxyType
from typing import Any

from .._kube.client import Client
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.engine import Engine
from .._kubeblocks.rules.members import MemberSample, MemberState, MemberView
from .._kubeblocks.rules.quorum import Member, QuorumState, calculate_quorum, quorum
from .._kubeblocks.store import OpenStore
from .._module import Module
from .._report import Finding
from .addresses import find_closed_addresses
from .alone import restore
from .leader import Switchover
from .patroni import make_probe, read_member, read_reports
from .pod.election import MEMBERS
from .pod.places import API_PORT, PORT
from .remains import delete_remains
from .rules.checks import check_domains
from .rules.members import find_dangers, find_member_problems, find_member_warnings, parse_view
from .rules.objects import DEFINITION, POD_SECURITY, get_setup, make_container, make_definition
from .rules.proxy import render_urls
from .rules.settings import POSTGRESQL

_ANY_VERSION = 18  # a dry run starts nothing


class PostgreSQL(Engine):
    name, definition = POSTGRESQL, DEFINITION
    client_port, peer_port = PORT, API_PORT
    leader_move = Switchover
    formats = MappingProxyType({"env": render_urls})
    shown_format = "env"
    fills_empty_volumes = True

    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        return read_member(client, namespace, pod, timeout)

    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        return find_member_problems(samples, replicas, unavailable)

    def find_alarms(self, samples: Sequence[MemberSample]) -> list[str]:
        return [alarm for sample in samples if (alarm := sample.get("alarm"))]

    def find_warnings(self, samples: Sequence[MemberSample]) -> list[str]:
        return find_member_warnings(samples)

    def find_failures(
        self, clients: Mapping[str, Client], database: Database, samples: Sequence[MemberSample]
    ) -> list[str]:
        return find_dangers(samples) + find_closed_addresses(clients, database)

    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        return make_probe(pod, apis)

    def parse_probe(self, text: str) -> MemberView:
        return parse_view(text)

    def predict(self, members: Sequence[Member], lost: Collection[str], domains: Mapping[str, str]) -> QuorumState:
        return calculate_quorum(members, lost, domains)  # a commit needs the primary and one of two replicas

    def get_coordinator(self, cluster: Mapping[str, Any]) -> str:
        return get_setup(cluster).etcd

    def check_replicas(self, replicas: int) -> list[Finding]:
        return []  # nobody can choose their number

    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        return check_domains(placement, domains)

    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        return {
            "securityContext": POD_SECURITY,
            "containers": [make_container(image, _ANY_VERSION) | {"resources": resources, "volumeMounts": []}],
        }

    def suggest_cure(self, pod: str, *, is_volume: bool) -> str:
        return "see docs/how-to/recover.md#a-member-of-postgresql-is-broken"

    def check_takeover(self, cluster: Mapping[str, Any], clients: Mapping[str, Client]) -> list[str]:
        scope, reports = get_setup(cluster).scope, read_reports(clients, parse_database(cluster, POSTGRESQL))
        scopes = {pod: report.scope for pod, report in reports.items() if report.scope}
        others = [f"{pod} has {other}" for pod, other in scopes.items() if other != scope]
        if not others or len(scopes) - len(others) >= quorum(MEMBERS):
            return []
        return [f"its Cluster has the scope {scope}, but {', '.join(others)}. A new Pod could become a second primary"]

    def make_definition(self, cluster: Mapping[str, Any]) -> dict[str, Any]:
        return make_definition(get_setup(cluster))

    def get_key_prefix(self, cluster: Mapping[str, Any]) -> str:
        return get_setup(cluster).prefix

    def restore(self, module: Module, database: Database, prefixes: Sequence[str]) -> dict[str, Any]:
        return restore(module, database)

    def delete_remains(
        self, module: Module, control: Client, open_store: OpenStore, is_meant: Callable[[str], bool]
    ) -> list[str]:
        return delete_remains(module, control, open_store, is_meant)
