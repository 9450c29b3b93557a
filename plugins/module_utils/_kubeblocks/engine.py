# Private to this collection.
"""Define the interface through which the playbooks work with a database engine.

CONTRIBUTING.md says how to add an engine. Functions that take a client or a module raise ApiError or ModuleError.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._module import Module
from .leader import LeaderMove
from .rules.database import Database
from .rules.engine import EngineRules, Target, Times
from .rules.links import Link
from .rules.members import ListedMember, MemberSample, MemberState, Space
from .rules.tls import Copy
from .store import OpenStore, Store

Body = Mapping[str, Any]  # an object of Kubernetes
Clients = Mapping[str, Client]  # by context
Result = dict[str, Any]  # the result of an Ansible module
Part = TypeVar("Part")


@dataclass(frozen=True)
class BackupSource:
    """Describe the member from which a backup is taken, and how to save its data."""

    client: Client  # the client of the member's cluster
    # These fields of the manifest are known before the backup. See Backup in _backup/rules/manifest.py.
    facts: Mapping[str, Any]
    # This writes the backup to a path, and returns the other fields, at least ``size`` and ``sha256``.
    save: Callable[[Path], Mapping[str, Any]]


class Inspection(NamedTuple):
    """Hold the lines that an engine's own checks add to the status of a database."""

    failures: Sequence[str] = ()  # these make status fail
    advice: Sequence[str] = ()
    notes: Sequence[str] = ()  # these come last, because they may be true for years
    backups: str = ""  # the ages of the backups in words, if the database takes them itself


@dataclass(frozen=True)
class Dependence:
    """Hold the functions of an engine whose databases keep keys in another database, their coordinator.

    Such a database is as safe as the weaker of the two.
    """

    get_coordinator: Callable[[Body], str]  # Cluster → namespace/name of its coordinator
    get_key_prefix: Callable[[Body], str]  # Cluster → the prefix of its keys in the coordinator
    # This returns findings if a Cluster cannot use this version of its coordinator.
    check_version: Callable[[Body, str], list[Finding]]
    # This deletes the remains of each database whose Cluster is gone and whose namespace/name the last argument
    # accepts. It returns these names.
    delete_remains: Callable[[Module, Client, OpenStore, Callable[[str], bool]], list[str]]
    # This maps each database that this collection has created to its coordinator. It gets the namespace of the operator
    # and reads them there, because no tenant can write to that namespace.
    list_created: Callable[[Client, str], Mapping[str, str]]


@dataclass(frozen=True)
class Returning:
    """Hold the functions that failback calls for all databases of an engine when marked clusters return.

    ``prepare`` and ``finish`` get the clients of the control plane and of the data planes.
    """

    # This is called before the mesh is connected, and again before the marks of these contexts are removed. It returns
    # the members that it has changed.
    prepare: Callable[[Module, Client, Clients, Collection[str]], list[str]]
    # This is called when the clusters that have returned are healthy again, and also in check mode. It only gets the
    # data planes that have no mark after the run, and returns whether it has changed anything.
    finish: Callable[[Module, Client, Clients], bool]
    # This returns why a Pod does not start: "removed" if it was removed from the member list, "bootstrapped" if it had
    # started before and has lost its data, or else "".
    read_start_failure: Callable[[Client, Body], str]


@dataclass(frozen=True)
class Takeover:
    """Hold the functions with which a new control plane takes over a database that needs more than a Helm chart."""

    # This returns the reasons why a Cluster must not be created again.
    check: Callable[[Body, Clients], list[str]]
    # This writes what the Cluster needs, and returns the Cluster to create. Its last argument is the namespace of the
    # operator.
    prepare: Callable[[Client, Clients, Body, str], Body]


@dataclass(frozen=True)
class Home:
    """Hold the functions of an engine whose leader can have a home, the data plane in which people want it."""

    get: Callable[[Body], str]  # Cluster → the context of its home, or "" if it has none
    # failback calls this to move the leaders of all databases of the engine home. It returns whether it has changed
    # anything.
    move_all: Callable[[Module], bool]


@dataclass(frozen=True)
class Parts:
    """Hold the functions that only some engines have. Each is None if the engine lacks it."""

    # This chooses a member with the latest writes as the source of a backup. It gets the marked contexts, and the
    # recorded UIDs of all contexts.
    backup: Callable[[Module, Database, Collection[str], Mapping[str, str]], BackupSource] | None = None
    # This is called in place of ``backup`` if the members themselves write to a store. It gets the Cluster.
    back_up_itself: Callable[[Module, Body, Collection[str], Mapping[str, str]], Result] | None = None
    repair: Callable[[Module, Database], Result] | None = None
    # This restores a database. It also gets the key prefixes of the databases that depend on this database.
    restore: Callable[[Module, Database, Sequence[str]], Result] | None = None
    # This gives access to the users of a database, so that it can be a coordinator. It gets the marked contexts.
    open_store: Callable[[Clients, Database, Collection[str]], Store] | None = None
    dependence: Dependence | None = None
    returning: Returning | None = None
    takeover: Takeover | None = None
    home: Home | None = None
    # This returns the name of the ConfigMap with a database's configuration in the control plane.
    get_config_map_name: Callable[[str], str] | None = None
    # This reads the member list from one member, for a database without a leader.
    read_member_list: Callable[[Client, str, str, float], Sequence[ListedMember]] | None = None
    # This reads how full the volume of a member is that does not respond.
    read_space: Callable[[Client, str, str], Space] | None = None
    # This measures from a member how fast addresses answer. An engine has it if a TCP connection does not show that an
    # address works, or if DNS would distort the time. It gets the seconds in which the member must answer.
    time_addresses: Callable[[Client, str, str, Sequence[Target], float], Times] | None = None
    # This returns the Secrets with certificates that the Pods of a Cluster mount, with the Secret of its own
    # certificates first. The list is empty without TLS.
    list_tls_copies: Callable[[Body], list[Copy]] | None = None
    # This returns the links of all databases of the engine, by the keys of the databases. It gets the client of the
    # control plane and the namespace of the operator.
    read_links: Callable[[Client, str], Mapping[str, Sequence[Link]]] | None = None
    # This gives marked clusters the Secrets that they have missed, and returns whether there were any.
    update_returned: Callable[[Module, Sequence[Client]], bool] | None = None
    # This returns the Deployments of the metrics exporters for a Cluster in one context, with this image.
    list_exporters: Callable[[Body, str, str], list[dict[str, Any]]] | None = None
    # status calls this in place of ``read_member``, so that one command also finds out what ``inspect`` needs.
    inspect_member: Callable[[Client, str, str, float], MemberState | None] | None = None
    # This makes further checks for status, if the database can write. It gets the data planes that respond.
    inspect: Callable[[Clients, Database, Sequence[MemberSample]], Inspection] | None = None
    # This lets the member with this namespace and name stop at once when its Pod is deleted. An engine has it if the
    # member would otherwise wait for its turn.
    dismiss: Callable[[Client, str, str], None] | None = None


class Engine(EngineRules):
    """Define what each engine must provide to the playbooks. Its optional functions are in ``parts``."""

    leader_move: type[LeaderMove]
    parts = Parts()

    @abstractmethod
    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Ask the member in a Pod for its state, and return None if the member does not respond yet.

        The caller ensures that the member's container runs. ``timeout`` is the number of seconds for one command.
        """

    def get_coordinator(self, cluster: Body) -> str:
        """Return the ``namespace/name`` of the coordinator of a Cluster, or "" if this engine needs no coordinator."""
        return self.parts.dependence.get_coordinator(cluster) if self.parts.dependence else ""

    def get_home(self, cluster: Body) -> str:
        """Return the context in which people want the leader of a Cluster, or "" if the Cluster has no home."""
        return self.parts.home.get(cluster) if self.parts.home else ""

    def list_tls_copies(self, cluster: Body) -> list[Copy]:
        """Return the Secrets with certificates that the Pods of a Cluster mount, or an empty list without TLS."""
        return self.parts.list_tls_copies(cluster) if self.parts.list_tls_copies else []

    def require(self, part: Part | None, database: Database, verb: str) -> Part:
        """Return one of the optional ``parts``, or raise ModuleError if it is None because this engine lacks it.

        ``verb`` says in the message what cannot be done to the database, such as "back up".
        """
        if part is None:
            raise ModuleError(
                f"{database.key}: cannot {verb} it: this collection does not do that for {self.name}. Use its own "
                "tools, or check kubeblocks_database."
            )
        return part
