# Private to this collection.
"""What the playbooks need from a database engine. CONTRIBUTING.md says how to add one.

Functions with a client or a module raise ApiError or ModuleError.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._module import Module
from .._report import Finding
from .leader import LeaderMove
from .rules.database import Database
from .rules.engine import EngineRules, Target, Times
from .rules.links import Link
from .rules.members import ListedMember, MemberSample, MemberState, Space
from .rules.tls import Copy
from .store import OpenStore, Store

Body = Mapping[str, Any]  # an object of Kubernetes
Clients = Mapping[str, Client]  # by context
Result = dict[str, Any]  # of a module
Part = TypeVar("Part")


@dataclass(frozen=True)
class BackupSource:
    """The member from which a backup is taken. ``client``: of its cluster. ``facts``: fields of the manifest that are
    known before (see Backup in _backup/rules/manifest.py). ``save``: writes the file at a path, and returns the other
    fields, at least ``size`` and ``sha256``."""

    client: Client
    facts: Mapping[str, Any]
    save: Callable[[Path], Mapping[str, Any]]


class Inspection(NamedTuple):
    """Lines for status. With ``failures`` it fails. ``notes`` come last, because they may be true for years.
    ``backups``: their ages, if it takes them itself."""

    failures: Sequence[str] = ()
    advice: Sequence[str] = ()
    notes: Sequence[str] = ()
    backups: str = ""


@dataclass(frozen=True)
class Dependence:
    """Of a database that keeps keys in another one, its coordinator. It is as safe as the weaker of the two.

    ``get_coordinator`` and ``get_key_prefix``: from its Cluster. ``check_version``: whether it can use this version of
    its coordinator. ``delete_remains``: of the Clusters that are gone, and whose keys the last argument accepts.
    Returns their keys. ``list_created``: key → coordinator of those that this collection has created, by the namespace
    of the operator, in which no tenant can write.
    """

    get_coordinator: Callable[[Body], str]
    get_key_prefix: Callable[[Body], str]
    check_version: Callable[[Body, str], list[Finding]]
    delete_remains: Callable[[Module, Client, OpenStore, Callable[[str], bool]], list[str]]
    list_created: Callable[[Client, str], Mapping[str, str]]


@dataclass(frozen=True)
class Returning:
    """For failback, and for all databases of the engine. With clients of the control plane and the data planes.

    ``prepare``: before the mesh is connected, and again before the marks of these contexts are removed. Returns the
    members that it has changed. ``finish``: when they are healthy again. ``read_start_failure``: why this Pod does not
    start: "removed" from the member list, "bootstrapped" before it has lost its data, or empty.
    """

    prepare: Callable[[Module, Client, Clients, Collection[str]], list[str]]
    finish: Callable[[Module, Client, Clients], None]
    read_start_failure: Callable[[Client, Body], str]


@dataclass(frozen=True)
class Takeover:
    """For a new control plane, and a database that needs more than a chart.

    ``check``: why this Cluster must not be created again. ``prepare``: writes what it needs, and returns the Cluster.
    It also gets the namespace of the operator.
    """

    check: Callable[[Body, Clients], list[str]]
    prepare: Callable[[Client, Clients, Body, str], Body]


@dataclass(frozen=True)
class Home:
    """The context in which people want the leader. ``get``: from its Cluster, empty if they do not care.
    ``move_all``: for failback, and for all databases of the engine. Returns whether it has changed anything."""

    get: Callable[[Body], str]
    move_all: Callable[[Module], bool]


@dataclass(frozen=True)
class Parts:
    """What only some engines have.

    ``backup``: chooses a member with the latest writes, by the marked contexts and the recorded UIDs of all.
    ``back_up_itself``: in its place, if the members write to a store. It gets the Cluster.
    ``restore``: also gets the key prefixes of the databases that depend on it. ``open_store``: makes it a coordinator,
    and gets the marked contexts. ``get_config_map_name``: of its configuration in the control plane.
    ``read_member_list``: for a database without a leader. ``read_space``: of a member that does not respond.
    ``time_addresses``: where a TCP connection does not show that an address works, or DNS would distort its time.
    It gets the seconds in which the member must answer.
    ``inspect``: more checks of status
    for a database that can write, with the data planes that respond. ``inspect_member``: status calls it in place of
    ``read_member``, so that one command also finds out what ``inspect`` needs. ``list_tls_copies``: the Secrets with
    certificates that the Pods of this Cluster mount, its own first. Empty if it has no TLS. ``read_links``: of all its
    databases by their keys, from the control plane and the namespace of the operator. ``update_returned``: gives
    marked clusters the Secrets that they have missed, and returns whether there were any. ``list_exporters``: the
    Deployments for a Cluster in one context, with this image. ``dismiss``: lets the member with this namespace and name
    stop at once when its Pod is deleted, if it would otherwise wait for the others.
    """

    backup: Callable[[Module, Database, Collection[str], Mapping[str, str]], BackupSource] | None = None
    back_up_itself: Callable[[Module, Body, Collection[str], Mapping[str, str]], Result] | None = None
    repair: Callable[[Module, Database], Result] | None = None
    restore: Callable[[Module, Database, Sequence[str]], Result] | None = None
    open_store: Callable[[Clients, Database, Collection[str]], Store] | None = None
    dependence: Dependence | None = None
    returning: Returning | None = None
    takeover: Takeover | None = None
    home: Home | None = None
    get_config_map_name: Callable[[str], str] | None = None
    read_member_list: Callable[[Client, str, str, float], Sequence[ListedMember]] | None = None
    read_space: Callable[[Client, str, str], Space] | None = None
    time_addresses: Callable[[Client, str, str, Sequence[Target], float], Times] | None = None
    list_tls_copies: Callable[[Body], list[Copy]] | None = None
    read_links: Callable[[Client, str], Mapping[str, Sequence[Link]]] | None = None
    update_returned: Callable[[Module, Sequence[Client]], bool] | None = None
    list_exporters: Callable[[Body, str, str], list[dict[str, Any]]] | None = None
    inspect_member: Callable[[Client, str, str, float], MemberState | None] | None = None
    inspect: Callable[[Clients, Database, Sequence[MemberSample]], Inspection] | None = None
    dismiss: Callable[[Client, str, str], None] | None = None


class Engine(EngineRules):
    """Each engine answers all of this, and has some of the ``parts``."""

    leader_move: type[LeaderMove]
    parts = Parts()

    @abstractmethod
    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """None if it does not respond yet. Its container runs. ``timeout``: seconds for one command."""

    def get_coordinator(self, cluster: Body) -> str:
        """Its key. Empty without one."""
        return self.parts.dependence.get_coordinator(cluster) if self.parts.dependence else ""

    def get_home(self, cluster: Body) -> str:
        return self.parts.home.get(cluster) if self.parts.home else ""

    def list_tls_copies(self, cluster: Body) -> list[Copy]:
        return self.parts.list_tls_copies(cluster) if self.parts.list_tls_copies else []

    def require(self, part: Part | None, database: Database, verb: str) -> Part:
        """Raises ModuleError if this engine does not have that part."""
        if part is None:
            raise ModuleError(
                f"{database.key}: cannot {verb} it: this collection does not do that for {self.name}. Use its own "
                "tools, or check kubeblocks_database."
            )
        return part
