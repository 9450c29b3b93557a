# Private to this collection.
"""Provide etcd to the playbooks as a database engine."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from itertools import chain
from typing import Any

from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.parallel import query_all
from .._kubeblocks.clusters import list_clusters, split_databases
from .._kubeblocks.engine import Engine, Inspection, Parts, Returning, Takeover
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import MemberSample, MemberState, MemberView
from .._kubeblocks.rules.prometheus import Source
from .._kubeblocks.stubs import find_missing_stub
from .._module import Module
from .last_log import read_start_failure
from .leader import EtcdLeaderMove
from .members import read_member, read_member_list, read_space
from .pod_settings import prepare_takeover
from .ports import inspect_ports
from .probe import make_member_command
from .reach import time_addresses
from .render import FORMATS
from .repair.database import repair_database
from .repair.given_up import require_finished_restores, set_old_data_aside
from .restore.continue_alone import continue_alone
from .restore.database import RestoredDatabase
from .restore.from_backup import restore_backup
from .role_labels import update_role_labels
from .rules.cluster_object import ETCD
from .rules.configuration import METRICS_PORT, get_config_map_name
from .rules.members import find_alarms, find_changed_urls, find_member_problems
from .rules.placement import check_failure_domains, check_replicas
from .rules.probe import parse_member_view
from .rules.services import CLIENT_PORT, PEER_PORT
from .rules.space import find_space_problems
from .snapshot import choose_backup_source
from .store import EtcdStore
from .tls import list_copies
from .update import is_unfinished

_SECONDS = 30.0


def _prepare_return(
    module: Module, control: Client, clients: Mapping[str, Client], returning: Collection[str]
) -> list[str]:
    """Set the old data of given-up members aside before their clusters return, and list these members.

    Raises ModuleError if an interrupted restore has to be finished first.
    """
    require_finished_restores(module, control, clients)
    return set_old_data_aside(module, control, clients, returning=returning)


def _finish_return(module: Module, control: Client, clients: Mapping[str, Client]) -> bool:
    """Correct the role labels of all etcds after the lost members have returned, and return whether any was wrong.

    Raises ModuleError if an interrupted restore is left.
    """
    require_finished_restores(module, control, clients, have_returned=True)
    return update_role_labels(module, clients, split_databases(list_clusters(control), (ETCD,)).supported)


def _inspect(clients: Mapping[str, Client], database: Database, samples: Sequence[MemberSample]) -> Inspection:
    """Return the lines for ``status`` about open ports of an etcd, and about missing stubs."""
    places = [name for name in clients if database.members_in(name)]
    missing = query_all(places, lambda name: find_missing_stub(clients[name], database), _SECONDS)[0]
    return inspect_ports(clients, database, samples)._replace(advice=[*chain(*missing.values())])


def _restore(module: Module, database: Database, prefixes: Sequence[str]) -> dict[str, Any]:
    """Restore the backup that the options name, or else continue the etcd from its one best member."""
    target = RestoredDatabase.from_module(module, database, prefixes)
    return restore_backup(target) if module.params["backup"] else continue_alone(target)


class Etcd(Engine):
    """Implement the interface of a database engine for etcd."""

    name = definition = ETCD
    client_port, peer_port = CLIENT_PORT, PEER_PORT
    leader_move = EtcdLeaderMove
    formats = FORMATS
    is_addon = True
    metrics = (Source(ETCD, "client", ETCD, number=METRICS_PORT),)
    parts = Parts(
        backup=choose_backup_source,
        repair=repair_database,
        restore=_restore,
        open_store=EtcdStore,
        returning=Returning(_prepare_return, _finish_return, read_start_failure),
        takeover=Takeover(lambda _cluster, _clients: [], prepare_takeover),
        get_config_map_name=get_config_map_name,
        read_member_list=read_member_list,
        read_space=read_space,
        inspect=_inspect,
        list_tls_copies=list_copies,
        time_addresses=time_addresses,
    )

    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Return the state of the member in a Pod, or None if etcd does not respond yet. Raises ApiError."""
        return read_member(client, namespace, pod, timeout)

    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Return a line for each reason why the members do not form one working etcd.

        ``unavailable`` is the number of members in marked clusters, which are not expected to answer.
        """
        return find_member_problems(samples, replicas, unavailable)

    def find_alarms(self, samples: Sequence[MemberSample]) -> list[str]:
        """Return a line for each active alarm of etcd, such as ``NOSPACE``."""
        return find_alarms(samples)

    def find_warnings(self, samples: Sequence[MemberSample]) -> list[str]:
        """Return a line for each member that has almost reached its quota, or is listed with an invalid URL."""
        return find_space_problems(samples) + find_changed_urls(samples)

    def find_unfinished_change(self, cluster: Mapping[str, Any], samples: Sequence[MemberSample]) -> list[str]:
        """Return a line if the Cluster shows that an update to another version of etcd has not finished."""
        line = "an update of etcd to another version was interrupted. Run site to continue it"
        return [line] if is_unfinished(cluster) else []

    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """Return the command with which a member checks which other members and API servers it reaches."""
        return make_member_command(pod, apis)

    def parse_probe(self, text: str) -> MemberView:
        """Parse the output of the command from ``make_probe`` into what the member has reached."""
        return parse_member_view(text)

    def check_replicas(self, replicas: int) -> list[Finding]:
        """Return a fatal finding if an etcd cannot have this number of members."""
        return check_replicas(replicas)

    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        """Return one finding that says whether the etcd survives the loss of any one failure domain."""
        return check_failure_domains(replicas, placement, data_planes, domains)

    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Return a Pod spec like that of a member, for a dry run.

        KubeBlocks adds a container without requests to each member, and the addon sets no securityContext.
        """
        agent = {"name": "kbagent", "image": image, "resources": {"limits": {"cpu": "0", "memory": "0"}}}
        return {"containers": [{"name": ETCD, "image": image, "resources": resources}, agent]}
