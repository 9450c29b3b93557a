# Private to this collection.
"""Provide etcd to the playbooks as a database engine."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from itertools import chain
from typing import Any

from .._findings import commands
from .._findings.finding import Finding, Severity
from .._kube.client import Client
from .._kube.parallel import query_all
from .._kubeblocks.clusters import list_clusters, split_databases
from .._kubeblocks.engine import Body, Clients, Engine, Result
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.engine import Target, Times
from .._kubeblocks.rules.members import MemberSample, MemberState, MemberView
from .._kubeblocks.rules.prometheus import Source
from .._kubeblocks.rules.tls import Copy
from .._kubeblocks.stubs import find_missing_stub
from .._module import Module
from .._spec.operations import RepairSpec, RestoreSpec
from .leader import EtcdLeaderMove
from .members import make_member_command, read_member
from .pod_settings import prepare_takeover
from .ports import inspect_ports
from .reach import time_addresses
from .render import FORMATS
from .repair.database import repair_database
from .repair.given_up import require_finished_restores, set_old_data_aside
from .restore.continue_alone import continue_alone
from .restore.database import RestoredDatabase
from .restore.from_backup import restore_backup
from .role_labels import update_role_labels
from .rules.cluster_object import ETCD
from .rules.configuration import METRICS_PORT
from .rules.members import find_alarms, find_changed_urls, find_member_problems, parse_member_view
from .rules.placement import check_failure_domains, check_replicas
from .rules.services import CLIENT_PORT, PEER_PORT
from .rules.space import find_space_problems
from .tls import list_copies
from .update import is_unfinished

_SECONDS = 30.0


def prepare_return(
    module: Module, control: Client, clients: Mapping[str, Client], returning: Collection[str] = ()
) -> list[str]:
    """Rename the old data of the members that a restore has given up, and keep their etcd from starting.

    This holds the Lease, and returns ``context namespace/pod`` of each such member. It is called before the mesh is
    connected, and again before the marks of the contexts ``returning`` are removed. Raises ModuleError if an
    interrupted restore has to be finished first, or if a member in a ``returning`` context may still start with old
    data.
    """
    require_finished_restores(module, control, clients)
    return set_old_data_aside(module, control, clients, returning=returning)


def finish_return(module: Module, control: Client, clients: Mapping[str, Client]) -> bool:
    """Correct the role labels of all etcds after the lost members have returned, and return whether any was wrong.

    Each working member is asked whether it is the leader or a follower, and its Pod is patched if its label differs.
    ``clients`` has the data planes that are not marked. Raises ModuleError before that if any restore is interrupted.
    """
    require_finished_restores(module, control, clients, have_returned=True)
    return update_role_labels(module, clients, split_databases(list_clusters(control), (ETCD,)).supported)


def restore_etcd(module: Module[RestoreSpec], database: Database, prefixes: Sequence[str]) -> dict[str, Any]:
    """Restore the option ``backup`` into an empty etcd, or else continue an etcd without a quorum from one member.

    That is the member with the latest data, and the others are given up. Both hold the Lease. ``prefixes`` are those of
    the keys that the PostgreSQL databases have in this etcd, which still counts as empty with them. Returns the
    module's result: ``changed``, ``source``, ``revision``, ``given_up`` and ``summary``. Raises ApiError, and
    ModuleError if the restore is refused or fails.
    """
    target = RestoredDatabase.from_module(module, database, prefixes)
    return restore_backup(target) if module.spec.backup else continue_alone(target)


class Etcd(Engine):
    """Implement the interface of a database engine for etcd."""

    name = definition = ETCD
    client_port = CLIENT_PORT
    peer_port = PEER_PORT
    leader_move = EtcdLeaderMove
    formats = FORMATS
    is_addon = True
    metrics = (Source(ETCD, "client", ETCD, number=METRICS_PORT),)

    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Ask the member in a Pod for its IDs, leader, version, quorum, alarm and sizes, and return them.

        Returns None if etcd does not respond yet. ``timeout`` is the seconds for each question. Raises ApiError.
        """
        return read_member(client, namespace, pod, timeout)

    def inspect_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Ask the member in a Pod for its IDs, leader, version, quorum, alarm and sizes, as ``read_member`` does.

        Returns None if etcd does not respond yet. ``timeout`` is the seconds for each question. Raises ApiError.
        """
        return read_member(client, namespace, pod, timeout)

    def inspect(self, clients: Clients, database: Database, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return findings for the data planes that lack the stub of the Cluster, or in which the agent may be open.

        Only data planes with members are asked, and ``samples`` is not used. The findings about KubeBlocks' agent have
        the severity INFO. A data plane that does not respond gets only such a finding, and raises no error.
        """
        places = [name for name in clients if database.members_in(name)]
        missing = query_all(places, lambda name: find_missing_stub(clients[name], database), _SECONDS)[0]
        return [*chain(*missing.values()), *inspect_ports(clients, database)]

    def time_addresses(
        self, client: Client, namespace: str, pod: str, targets: Sequence[Target], seconds: float
    ) -> Times:
        """Measure from the member in a Pod how long a linearizable read through each target takes, in milliseconds.

        The result is by ``host:port``, with None for an address that does not work. ``seconds`` limits the whole
        measurement. Raises ApiError.
        """
        return time_addresses(client, namespace, pod, targets, seconds)

    def list_tls_copies(self, cluster: Body) -> list[Copy]:
        """Return a list with the Copy that describes the Secret with the members' certificates, or none without TLS."""
        return list_copies(cluster)

    def repair(self, module: Module[RepairSpec], database: Database) -> Result:
        """Let the broken members of an etcd join again, under the Lease, after displaying a plan.

        The repair also creates missing objects, replaces the volumes that the options name, and frees space if etcd is
        full or the option ``compact`` is set. Check mode only plans. Returns ``changed``, ``steps``, ``table``,
        ``diff`` and ``left_out``. Raises ApiError, and ModuleError if there is no quorum or some members cannot be
        repaired.
        """
        return repair_database(module, database)

    def prepare_takeover(self, control: Client, clients: Clients, cluster: Body, operator_namespace: str) -> Body:
        """Set an etcd's priority class in the ComponentDefinitions of a new control plane, and return its Cluster.

        The Cluster is returned unchanged, and is not created here. Nothing is written if the etcd has no priority
        class. ``clients`` and ``operator_namespace`` are not used. Raises ApiError.
        """
        return prepare_takeover(control, clients, cluster, operator_namespace)

    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Return a line for each reason why the members do not form one working etcd.

        The reasons are missing members, failed linearizable reads, disagreement about IDs or the leader, and a member
        list that lacks a member or does not have ``replicas`` voters. ``unavailable`` is the number of members in
        marked clusters, which are not expected to answer.
        """
        return find_member_problems(samples, replicas, unavailable)

    def find_alarms(self, key: str, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return a Finding about the etcd ``key`` for each kind of alarm, such as NOSPACE, that any sample shows."""
        return find_alarms(key, samples)

    def find_warnings(self, key: str, samples: Sequence[MemberSample]) -> list[Finding]:
        """Return warnings for members that use at least 80 % of their quota, or have invalid URLs in the member list.

        ``key`` is ``namespace/name`` of the etcd, and is the subject of each Finding.
        """
        return find_space_problems(key, samples) + find_changed_urls(key, samples)

    def find_unfinished_change(
        self, key: str, cluster: Mapping[str, Any], samples: Sequence[MemberSample]
    ) -> list[Finding]:
        """Return a list with one warning if an update of the etcd ``key`` to another version has not finished.

        Otherwise the list is empty. Only an annotation of ``cluster`` is checked, so an update that is still running
        counts too. ``samples`` is not used.
        """
        if not is_unfinished(cluster):
            return []
        message = "an update of etcd to another version was interrupted"
        return [
            Finding(
                "status.unfinished_change", key, message, "", "Run site to continue it", Severity.WARN, commands.SITE
            )
        ]

    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """Return the command with which a member checks which other members and API servers it reaches.

        The command also tries a linearizable read, and prints the member list. ``apis`` has the URL of each API server,
        by context. Nothing is run here.
        """
        return make_member_command(pod, apis)

    def parse_probe(self, text: str) -> MemberView:
        """Parse the output of the command from ``make_probe`` into a MemberView.

        That dictionary says which API servers (``api``) and members (``peers``) the member reaches, whether it
        ``reads`` with a quorum, and which ``voters`` and ``learners`` its member list has. Parts that the output lacks
        are empty or False.
        """
        return parse_member_view(text)

    def check_replicas(self, replicas: int) -> list[Finding]:
        """Return a list with one fatal finding if ``replicas`` is not from 1 to 9, and otherwise an empty list."""
        return check_replicas(replicas)

    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        """Return a list with one finding that says whether the etcd survives the loss of any one failure domain.

        The finding is only information if the etcd does, and otherwise a refusal. ``domains`` has the failure domain of
        each context, and ``data_planes`` has the contexts from which a better placement is suggested.
        """
        return check_failure_domains(replicas, placement, data_planes, domains)

    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Return a Pod spec like that of a member, with the containers ``etcd`` and ``kbagent``, for a dry run.

        Both have ``image``, and only ``etcd`` gets ``resources``. As in a real member, KubeBlocks' agent has limits of
        0 and no requests, and there is no securityContext.
        """
        agent = {"name": "kbagent", "image": image, "resources": {"limits": {"cpu": "0", "memory": "0"}}}
        return {"containers": [{"name": ETCD, "image": image, "resources": resources}, agent]}
