# Private to this collection.
"""Define what etcd and PostgreSQL both provide to the playbooks.

What only one of them has is called by its name. Functions that take a client or a module raise ApiError or ModuleError.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from typing import Any

from .._findings.finding import Finding
from .._kube.client import Client
from .._module import Module
from .._spec.operations import RepairSpec
from .leader import LeaderMove
from .rules.database import Database
from .rules.engine import EngineRules, Target, Times
from .rules.members import MemberSample, MemberState
from .rules.tls import Copy

Body = Mapping[str, Any]  # an object of Kubernetes
Clients = Mapping[str, Client]  # by context
Result = dict[str, Any]  # the result of an Ansible module


class Engine(EngineRules):
    """Define the operations that both engines provide, and that need a cluster."""

    leader_move: type[LeaderMove]

    @abstractmethod
    def read_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Ask the member in a Pod for its state, and return None if the member does not respond yet.

        The caller ensures that the member's container runs. ``timeout`` is the number of seconds for one command.
        """

    @abstractmethod
    def inspect_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Ask a member as ``read_member`` does, and with the same command also for all that ``inspect`` needs."""

    @abstractmethod
    def inspect(self, clients: Clients, database: Database, samples: Sequence[MemberSample]) -> list[Finding]:
        """Make the further checks of ``status`` for a database that can write, and return their findings.

        ``clients`` are those of the data planes that respond and are not marked.
        """

    @abstractmethod
    def time_addresses(
        self, client: Client, namespace: str, pod: str, targets: Sequence[Target], seconds: float
    ) -> Times:
        """Measure from the member in a Pod how fast each target answers, or return {} if the member cannot do that.

        ``seconds`` is the time in which the member must answer.
        """

    @abstractmethod
    def list_tls_copies(self, cluster: Body) -> list[Copy]:
        """Return the Secrets with certificates that the Pods of a Cluster mount, or an empty list without TLS.

        The Secret with the database's own certificates is the first.
        """

    @abstractmethod
    def repair(self, module: Module[RepairSpec], database: Database) -> Result:
        """Repair the broken members of a database, and return the result of the module ``database_repair``."""

    @abstractmethod
    def prepare_takeover(self, control: Client, clients: Clients, cluster: Body, operator_namespace: str) -> Body:
        """Write what a Cluster needs in a new control plane, and return the Cluster to create there."""

    def get_coordinator(self, cluster: Body) -> str:
        """Return the ``namespace/name`` of the coordinator of a Cluster, or "" if this engine needs no coordinator."""
        return ""

    def get_home(self, cluster: Body) -> str:
        """Return the context in which people want the leader of a Cluster, or "" if the Cluster has no home."""
        return ""
