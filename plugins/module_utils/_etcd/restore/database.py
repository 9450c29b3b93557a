# Private to this collection.
"""Give both kinds of restore the same access to an etcd and its clusters."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, replace

from ..._contexts import Contexts
from ..._kube.client import Client
from ..._kube.cluster_info import require_cluster_uid
from ..._kube.errors import ApiError, ModuleError
from ..._kube.wait import wait_until
from ..._kubeblocks.clusters import cluster_path
from ..._kubeblocks.context_record import read_record
from ..._kubeblocks.credentials import read_credentials
from ..._kubeblocks.keepers import follow_restores
from ..._kubeblocks.marks import read_unavailable_contexts
from ..._kubeblocks.rules.database import Database
from ..._module import Module
from ..._run_lock import hold_lock
from ..._spec.operations import RestoreSpec
from ..etcdctl import SHORT_GRACE, MemberPod
from ..rules.backup_source import find_space_problem
from ..volume import read_sizes
from .member_state import read_state
from .rules.quorum_loss import MemberCondition
from .view import MembersView, read_view

START_SECONDS = 300  # until restarted members have a quorum; Kubernetes may wait before it starts a container again


@dataclass(frozen=True)
class RestoredDatabase:
    """Hold the etcd that is being restored and the clients of its clusters, with the checks that restores share."""

    module: Module[RestoreSpec]
    control_plane: Client
    clients: Mapping[str, Client]  # the clients of all contexts
    database: Database
    namespace: str  # the operator's namespace, which has the records of restores, marks and contexts
    uid: str  # the UID of the database's Cluster
    prefixes: Sequence[str]  # the key prefixes of the databases that use this etcd as their coordinator

    @classmethod
    def from_module(cls, module: Module[RestoreSpec], database: Database, prefixes: Sequence[str]) -> RestoredDatabase:
        """Return the target of a restore, with the module's clients and the UID of the database's Cluster.

        Raises ApiError if the Cluster cannot be read.
        """
        spec = module.spec
        client = module.client()
        clients = Contexts(spec).clients()
        cluster = client.get(cluster_path(database.namespace, database.name), missing_ok=False)
        return cls(module, client, clients, database, spec.operator_namespace, cluster["metadata"]["uid"], prefixes)

    @property
    def key(self) -> str:
        """Return the database's key, such as ``etcd/db``, which names it in messages and in the record of restores."""
        return self.database.key

    def read_view(self) -> MembersView:
        """Ask all members, also those in marked clusters, whether they respond and have a quorum.

        The result has a Voter for each member, with its state and its revision. A member that does not answer has the
        state LOST. This can take minutes, if a revision must be read from a copy of a database file.
        """
        return read_view(self.clients, self.database, read_unavailable_contexts(self.control_plane, self.namespace))

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Hold the Lease during a ``with`` block, except in check mode.

        Only one run at a time may restore a database, or set or remove a mark.
        """
        lock = hold_lock(self.module, self.control_plane, self.namespace, [])
        with nullcontext() if self.module.check_mode else lock:
            yield

    def require_identity(self, pods: Iterable[MemberPod]) -> None:
        """Raise ModuleError if the context of any of these Pods does not lead to the recorded cluster."""
        record = read_record(self.control_plane, self.namespace) or {}
        for client in {pod.client.context: pod.client for pod in pods}.values():
            require_cluster_uid(client, record.get(client.context, {}).get("uid", ""), "restore a database")

    def update_keepers(self, contexts: Iterable[str]) -> None:
        """Pause the keepers in these contexts for the members that are being given up, and resume them for others.

        The record of restores says which members those are. In a marked cluster, their Pods are deleted if they have
        not started yet. A cluster that does not respond is skipped.
        """
        clients = {context: self.clients[context] for context in contexts}
        follow_restores(self.module, self.control_plane, [self.database], clients)

    def add_credentials(self, pod: MemberPod) -> MemberPod:
        """Return the same Pod with the user of etcd from the Secret in the option ``credentials_secret``, if any."""
        return replace(pod, credentials=read_credentials(self.module.spec.credentials_secret))

    def require_space(self, pod: MemberPod, size: int = 0) -> None:
        """Raise ModuleError unless a member's volume has room for a snapshot and for the data restored from it.

        ``size`` is the bytes of the snapshot, or 0 if it is as large as the member's own database.
        """
        sizes = read_sizes(pod)
        problem = find_space_problem({**sizes, "database": size or sizes["database"]}, copies=2)
        if problem:
            raise ModuleError(
                f"{pod.client.context}: cannot restore {self.key} in Pod {pod.name}: {problem}. Give it a larger "
                "volume, or delete folders in it whose names contain .before- if you do not need them."
            )

    def await_quorum(self, pods: Iterable[MemberPod], *, is_alone: bool = False) -> None:
        """Wait until the restarted members in these Pods have a quorum with the restored data.

        A process that still uses the earlier data is ended again. With ``is_alone``, such a process may go on if it has
        a quorum again, because lost members have returned. Raises ModuleError after five minutes.
        """
        members = list(pods)
        missing = wait_until(
            lambda: [problem for pod in members if (problem := _find_problem(pod, is_alone=is_alone))],
            START_SECONDS,
            self.module.display,
            subject=f"{self.key}: starting",
        )
        if missing:
            raise ModuleError(
                f"{self.key}: not started {START_SECONDS} s after the restart: {'; '.join(missing)}. Check the logs "
                "of the containers, then run again. The earlier data is kept in the volumes."
            )


def _find_problem(pod: MemberPod, *, is_alone: bool) -> str:
    """Return why a member does not work with the restored data yet, or "" if it does.

    If etcd still has the earlier data open, it is restarted, unless ``is_alone`` is set and it has a quorum.
    """
    try:
        member = read_state(pod)
    except ApiError as problem:
        return f"{pod.name}: {problem.reason}"
    has_quorum = member.state == MemberCondition.QUORUM
    if not member.is_current and not (is_alone and has_quorum):
        pod.restart_etcd(SHORT_GRACE)  # the first request may have been lost
        return f"{pod.name}: not restarted yet"
    return "" if has_quorum else f"{pod.name}: {member.reason}"
