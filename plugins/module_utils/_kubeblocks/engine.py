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

        Each engine implements this abstract method. The caller ensures that the member's container runs. ``timeout`` is
        the number of seconds for one command. Raises ApiError if the command cannot be run.
        """

    @abstractmethod
    def inspect_member(self, client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
        """Ask the member in a Pod for its state, including the details that only the checks of ``status`` need.

        Each engine implements this abstract method, with one command in the Pod that may take ``timeout`` seconds. The
        result extends that of ``read_member``, and is None if the member does not respond yet. Raises ApiError if the
        command cannot be run.
        """

    @abstractmethod
    def inspect(self, clients: Clients, database: Database, samples: Sequence[MemberSample]) -> list[Finding]:
        """Make the further checks of ``status`` for a database that can write, and return their findings.

        Each engine implements this abstract method. An etcd checks its stubs and its ports, and a PostgreSQL checks,
        among other things, its passwords and its backups. ``clients`` are those of the data planes that respond and are
        not marked.
        """

    @abstractmethod
    def time_addresses(
        self, client: Client, namespace: str, pod: str, targets: Sequence[Target], seconds: float
    ) -> Times:
        """Measure from the member in a Pod how fast each target answers, or return {} if the member cannot do that.

        Each engine implements this abstract method. A target has ``host``, ``port`` and ``scheme``. The result maps
        ``host:port`` to milliseconds, or to None for a target that was not reached. ``seconds`` is the time in which
        the member must answer. Raises ApiError.
        """

    @abstractmethod
    def list_tls_copies(self, cluster: Body) -> list[Copy]:
        """Return the Secrets with certificates that the Pods of a Cluster mount, or an empty list without TLS.

        Each engine implements this abstract method. Each entry is a Copy, which describes a Secret and does not hold
        its data. The Secret with the database's own certificates is the first.
        """

    @abstractmethod
    def repair(self, module: Module[RepairSpec], database: Database) -> Result:
        """Repair the broken members of a database, and return the result of the module ``database_repair``.

        Each engine implements this abstract method.
        """

    @abstractmethod
    def prepare_takeover(self, control: Client, clients: Clients, cluster: Body, operator_namespace: str) -> Body:
        """Write what a Cluster needs in a new control plane, and return the Cluster to create there.

        Each engine implements this abstract method. ``cluster`` is the copy that the data planes have saved. The
        Cluster itself is not created here.
        """

    def get_coordinator(self, cluster: Body) -> str:
        """Return "", which is the default for an engine that needs no coordinator.

        The engine of PostgreSQL overrides this method, and returns the ``namespace/name`` of the Cluster's coordinator.
        """
        return ""

    def get_home(self, cluster: Body) -> str:
        """Return "", which is the default for an engine whose databases have no home.

        The engine of PostgreSQL overrides this method, and returns the context in which people want the leader of the
        Cluster, or "" if they have named none.
        """
        return ""
