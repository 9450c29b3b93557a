# Private to this collection.
"""etcd as a database engine."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from .._kube.client import Client
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.engine import BackupSource, Engine, Target, Times
from .._kubeblocks.rules.members import ListedMember, MemberSample, MemberState, MemberView, Space
from .._kubeblocks.rules.quorum import Member, QuorumState, calculate_quorum
from .._kubeblocks.store import Store
from .._module import Module
from .._report import Finding
from .last_log import read_start_failure
from .leader import EtcdLeaderMove
from .members import read_member, read_member_list, read_space
from .probe import make_member_command
from .reach import time_addresses
from .render import FORMATS
from .repair.database import repair_database
from .repair.given_up import require_finished_restores, set_old_data_aside
from .restore.continue_alone import continue_alone
from .restore.database import RestoredDatabase
from .restore.from_backup import restore_backup
from .rules.cluster_object import ETCD
from .rules.configuration import get_config_map_name
from .rules.members import find_alarms, find_changed_urls, find_member_problems
from .rules.placement import check_failure_domains, check_replicas
from .rules.probe import parse_member_view
from .rules.services import CLIENT_PORT, PEER_PORT
from .rules.space import find_space_problems
from .snapshot import choose_backup_source
from .store import EtcdStore
from .update import is_unfinished


class Etcd(Engine):
    name = definition = ETCD
    client_port, peer_port = CLIENT_PORT, PEER_PORT
    leader_move = EtcdLeaderMove
    formats = FORMATS
    is_addon = has_backups = True

    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        return read_member(client, namespace, pod, timeout)

    def read_member_list(self, client: Client, namespace: str, pod: str, timeout: float) -> Sequence[ListedMember]:
        return read_member_list(client, namespace, pod, timeout)

    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        return find_member_problems(samples, replicas, unavailable)

    def find_alarms(self, samples: Sequence[MemberSample]) -> list[str]:
        return find_alarms(samples)

    def find_warnings(self, samples: Sequence[MemberSample]) -> list[str]:
        return find_space_problems(samples) + find_changed_urls(samples)

    def suggest_cure(self, pod: str, *, is_volume: bool) -> str:
        return f"run repair -e repair_new_volumes={pod}" if is_volume else "run repair"

    def read_space(self, client: Client, namespace: str, pod: str) -> Space:
        return read_space(client, namespace, pod)

    def time_addresses(self, client: Client, namespace: str, pod: str, targets: Sequence[Target]) -> Times:
        return time_addresses(client, namespace, pod, targets)

    def open_store(self, clients: Mapping[str, Client], database: Database, marked: Collection[str]) -> Store:
        return EtcdStore(clients, database, marked)

    def has_unfinished_update(self, cluster: Mapping[str, Any]) -> bool:
        return is_unfinished(cluster)

    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        return make_member_command(pod, apis)

    def parse_probe(self, text: str) -> MemberView:
        return parse_member_view(text)

    def predict(self, members: Sequence[Member], lost: Collection[str], domains: Mapping[str, str]) -> QuorumState:
        return calculate_quorum(members, lost, domains)

    def check_replicas(self, replicas: int) -> list[Finding]:
        return check_replicas(replicas)

    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        return check_failure_domains(replicas, placement, data_planes, domains)

    def prepare_return(
        self, module: Module, control: Client, clients: Mapping[str, Client], returning: Collection[str]
    ) -> list[str]:
        require_finished_restores(module, control, clients)
        return set_old_data_aside(module, control, clients, returning=returning)

    def finish_return(self, module: Module, control: Client, clients: Mapping[str, Client]) -> None:
        require_finished_restores(module, control, clients, have_returned=True)

    def read_start_failure(self, client: Client, pod: Mapping[str, Any]) -> str:
        return read_start_failure(client, pod)

    def get_config_map_name(self, database: Database) -> str:
        return get_config_map_name(database.name)

    def choose_backup_source(
        self, module: Module, database: Database, marked: Collection[str], uids: Mapping[str, str]
    ) -> BackupSource:
        return choose_backup_source(module, database, marked, uids)

    def repair(self, module: Module, database: Database) -> dict[str, Any]:
        return repair_database(module, database)

    def restore(self, module: Module, database: Database, prefixes: Sequence[str]) -> dict[str, Any]:
        target = RestoredDatabase.from_module(module, database, prefixes)
        return restore_backup(target) if module.params["backup"] else continue_alone(target)
