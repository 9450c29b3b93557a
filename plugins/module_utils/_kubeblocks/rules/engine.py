# Private to this collection.
"""What the playbooks need to know from a database engine. CONTRIBUTING.md says how to add one."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from ..._kube.errors import ModuleError
from ..._report import Finding
from .database import Database
from .members import ListedMember, MemberSample, MemberState, MemberView, Space
from .quorum import Member, QuorumState

Target = Mapping[str, Any]  # an address with host, port and scheme
Times = dict[str, "float | None"]  # address → milliseconds, None if it was not reached
if TYPE_CHECKING:  # rules get an engine as an argument, and stay without a client
    from ..._kube.client import Client
    from ..._module import Module
    from ..leader import LeaderMove
    from ..store import OpenStore, Store


@dataclass(frozen=True)
class RenderSettings:
    """Names of a database: Cluster, namespace and DNS zone (``serial``: of its SOA record), and the address on which a
    proxy listens."""

    name: str
    namespace: str
    zone: str
    serial: int
    bind: str


# Makes a file for clients. Each endpoint has member, context, leader, host, port, scheme and reached.
Render = Callable[[Sequence[Mapping[str, Any]], RenderSettings], str]


@dataclass(frozen=True)
class BackupSource:
    """The member from which a backup is taken. ``client``: of its cluster. ``facts``: fields of the manifest that are
    known before (see Backup in _backup/rules/manifest.py). ``save``: writes the file at a path, and returns the other
    fields, at least ``size`` and ``sha256``."""

    client: Client
    facts: Mapping[str, Any]
    save: Callable[[Path], Mapping[str, Any]]


class Engine(ABC):
    """A kind of database. It has no state, and is called from several threads at once. What a member returns is input
    from a data plane: check it. Methods with a client or a module raise ApiError or ModuleError."""

    name: str  # in messages, of its component in a Cluster, and of the container of a member
    definition: str  # prefix of its ComponentDefinitions
    client_port: int
    peer_port: int  # by which the Services between members are recognized
    leader_move: type[LeaderMove]
    formats: Mapping[str, Render] = MappingProxyType({})  # by their names in endpoints_render
    shown_format = ""  # the one that endpoints always prints
    is_addon = False  # whether its ComponentDefinition comes from a chart, in which users can rename it
    has_backups = False
    fills_empty_volumes = False  # whether a member without data copies that of the others by itself

    # How to ask a member: status, endpoints and site

    @abstractmethod
    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """None if it does not respond yet. Its container runs. ``timeout``: seconds for one command."""

    def read_member_list(self, client: Client, namespace: str, pod: str, timeout: float) -> Sequence[ListedMember]:
        """As this member knows it, if ``read_member`` has returned none for any member. Empty if that is unknown."""
        return []

    @abstractmethod
    def find_problems(self, samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
        """Why the members do not form one working database yet, a line each. ``samples``: also of Pods with an
        ``error``. ``unavailable``: how many of the ``replicas`` are in marked contexts, and have no sample."""

    def find_alarms(self, samples: Sequence[MemberSample]) -> list[str]:
        """Problems that do not end by themselves, so that nobody waits for that."""
        return []

    def find_warnings(self, samples: Sequence[MemberSample]) -> list[str]:
        """What a person should know although the database works."""
        return []

    def find_failures(
        self, clients: Mapping[str, Client], database: Database, samples: Sequence[MemberSample]
    ) -> list[str]:
        """Why status fails although the members can write. ``clients``: of the data planes that respond, and are not
        marked."""
        return []

    def suggest_cure(self, pod: str, *, is_volume: bool) -> str:
        """What to do for a member that does not work. ``is_volume``: whether its volume is full or may be lost."""
        return "check the log of its Pod"

    def read_space(self, client: Client, namespace: str, pod: str) -> Space:
        """Of a member that does not respond. Empty if that is unknown."""
        return {}

    def time_addresses(self, client: Client, namespace: str, pod: str, targets: Sequence[Target]) -> Times:
        """How fast they answer this member. Empty if a TCP connection is enough to know that."""
        return {}

    def has_unfinished_update(self, cluster: Mapping[str, Any]) -> bool:
        """Whether site was interrupted while it changed the version of this Cluster."""
        return False

    # What survives the loss of a cluster: failover and failback

    @abstractmethod
    def make_probe(self, pod: str, apis: Mapping[str, str]) -> list[str]:
        """The command with which a member checks, within 4 s, whom it reaches. ``apis``: context → URL of an API server
        to try. Without these answers, fewer vantages can confirm that a cluster is dead."""

    @abstractmethod
    def parse_probe(self, text: str) -> MemberView:
        """The output of that command, which may be incomplete."""

    @abstractmethod
    def predict(self, members: Sequence[Member], lost: Collection[str], domains: Mapping[str, str]) -> QuorumState:
        """Whether its own members can write without the ``lost`` contexts. ``domains``: context → failure domain, if it
        has one. ``calculate_quorum`` does this for a majority."""

    def get_coordinator(self, cluster: Mapping[str, Any]) -> str:
        """The ``key`` of the database that elects the leader of this one. Empty if its members do that themselves.

        A database is as safe as the weaker of its own members and its coordinator.
        """
        return ""

    # If it is a coordinator, or has one: site and restore

    def open_store(self, clients: Mapping[str, Client], database: Database, marked: Collection[str]) -> Store:
        raise self._refuse(database, "keep the keys of another database in")

    def get_key_prefix(self, cluster: Mapping[str, Any]) -> str:
        """Of its keys in its coordinator, whatever they say after a restore of that."""
        return ""

    def delete_remains(
        self, module: Module, control: Client, open_store: OpenStore, is_meant: Callable[[str], bool]
    ) -> list[str]:
        """Delete what its module has created for Clusters that are gone. Returns them. Both as namespace/name."""
        return []

    # Whether a placement is good: preflight

    @abstractmethod
    def check_replicas(self, replicas: int) -> list[Finding]:
        """A number of members that cannot work."""

    @abstractmethod
    def check_placement(
        self, replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
    ) -> list[Finding]:
        """What the loss of a failure domain would cause. ``placement`` has at least one context, and only valid
        ones."""

    def make_pod_spec(self, image: str, resources: Mapping[str, Any]) -> dict[str, Any]:
        """Like that of a member, for a dry run. Empty if it is like that of etcd."""
        return {}

    # What must happen before a returned member may answer: failback

    def prepare_return(
        self, module: Module, control: Client, clients: Mapping[str, Client], returning: Collection[str]
    ) -> list[str]:
        """For all databases of this engine, before the mesh is connected and again before the marks of ``returning``
        are removed. Returns the members that it has changed, or would in check mode."""
        return []

    def finish_return(self, module: Module, control: Client, clients: Mapping[str, Client]) -> None:
        """After the returned members are healthy again."""
        return

    def read_start_failure(self, client: Client, pod: Mapping[str, Any]) -> str:
        """Why a returned member does not start: "removed" from the member list, or it has lost its data and the others
        know it as "bootstrapped". Empty if that is unknown."""
        return ""

    # Whether a new control plane may take it over: replace_control_plane

    def check_takeover(self, cluster: Mapping[str, Any], clients: Mapping[str, Client]) -> list[str]:
        """Why this Cluster must not be created again with a new UID, although most members are where it expects
        them."""
        return []

    def make_definition(self, cluster: Mapping[str, Any]) -> dict[str, Any] | None:
        """Its ComponentDefinition. None if a chart has it."""
        return None

    def get_config_map_name(self, database: Database) -> str:
        """Of its own configuration in the control plane, which is created again with the Cluster. Empty without one."""
        return ""

    # These get the options of the modules database_backup, database_repair and database_restore

    def choose_backup_source(
        self, module: Module, database: Database, marked: Collection[str], uids: Mapping[str, str]
    ) -> BackupSource:
        """A member with the latest writes. ``uids``: context → the cluster that it must lead to, if that is known."""
        raise self._refuse(database, "back up")

    def repair(self, module: Module, database: Database) -> dict[str, Any]:
        """The result of the module."""
        raise self._refuse(database, "repair")

    def restore(self, module: Module, database: Database, prefixes: Sequence[str]) -> dict[str, Any]:
        """The result of the module. ``prefixes``: of the keys of the databases whose coordinator it is."""
        raise self._refuse(database, "restore")

    def _refuse(self, database: Database, verb: str) -> ModuleError:
        return ModuleError(
            f"{database.key}: cannot {verb} it: this collection does not do that for {self.name}. Use its own tools, "
            "or check kubeblocks_database."
        )
