# Private to this collection.
"""Read the operator's Deployments, credentials and operations, and the records of contexts and marks."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from .._health.observe import HealthReport
from .._kube.client import Client
from .._kube.cluster_info import get_server_identity, read_cluster_uid, trusts_public_ca
from .._kube.objects import decode_secret
from .._kube.parallel import query_with_retry
from .._kubeblocks.context_record import ContextRecord, read_record
from .._kubeblocks.marks import Marks, get_contexts_to_disable, read_marks
from .._kubeblocks.operator import get_disabled_contexts, get_operator_contexts, list_operator_deployments
from .._kubeblocks.rules.context_record import ContextIdentity
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.marks import is_replaced
from .._spec.shared import SharedSpec
from .rules.mark import AffectedDatabase, MarkFacts

_OPERATIONS = "/apis/operations.kubeblocks.io/v1alpha1/opsrequests"
_FINISHED = ("Succeed", "Failed", "Cancelled", "Aborted")
_UID_TIMEOUT = 6.0


@dataclass(frozen=True)
class OperatorState:
    """Hold what the control plane says about the operator and its contexts, and the identity of each cluster."""

    control: str  # the context of the control plane
    deployments: Sequence[Mapping[str, Any]]  # the Deployments of the operator
    record: ContextRecord  # the record of contexts
    marks: Marks  # the record of marks
    secret: Mapping[str, str]  # the operator's kubeconfig and tokens, which must never be shown
    operations: Mapping[str, Sequence[str]]  # namespace/name of a Cluster → its running OpsRequests
    uids: Mapping[str, str]  # context → the current UID of its cluster, if that responds
    servers: Mapping[str, Mapping[str, str]]  # context → its address and CA in the kubeconfig of this host
    public_cas: Collection[str]  # the hashes of those CAs that sign for anybody

    @property
    def contexts(self) -> list[str]:
        """Return the contexts in the operator's arguments, in their order, or none if it has no Deployment."""
        return get_operator_contexts(self.deployments[0]) if self.deployments else []

    @property
    def marked(self) -> list[str]:
        """Return the contexts that count as marked: those in the record of marks or disabled in a Deployment.

        The two sources differ if a run was killed, or if somebody ran Helm without the mark. A failover that was killed
        before it changed the operator does not count, so that the next failover checks the context again. Neither does
        a context that was removed from the operator.
        """
        marked = get_contexts_to_disable(self.marks, self.deployments)
        return [name for name in self.contexts if name in marked]

    def is_applied(self, marked: Sequence[str]) -> bool:
        """Return whether every Deployment of the operator has exactly these contexts disabled, in this order.

        The result is True if the operator has no Deployment.
        """
        return all(get_disabled_contexts(body) == list(marked) for body in self.deployments)

    @property
    def recorded_uids(self) -> dict[str, str]:
        """Return the UID of each context's cluster according to the record of contexts."""
        return {context: entry["uid"] for context, entry in self.record.items()}

    def get_identity(self, context: str) -> ContextIdentity:
        """Return the recorded and the observed UID, address and CA of a context.

        The recorded part is None if the record of contexts lacks the context, and the observed part is None if the
        kubeconfig of this host lacks it. The observed UID is "" if the cluster did not respond or was not queried.
        """
        observed = {**self.servers[context], "uid": self.uids.get(context, "")} if context in self.servers else None
        return ContextIdentity(self.record.get(context), observed)

    def get_identity_when_marked(self, context: str) -> ContextIdentity:
        """Return the observed identity of a context, paired with the identity that it had when it was marked.

        The record of contexts may have another address by now. The CA is nevertheless taken from that record, because
        ``site`` may have confirmed another CA. If the cluster was replaced, or the mark has no identity, the whole
        entry in the record of contexts counts.
        """
        identity = self.get_identity(context)
        marked = self.marks.get(context, {}).get("identity")
        if self.is_replaced(context) or not marked:
            return identity
        return replace(identity, recorded={**marked, "ca_hash": self.record[context]["ca_hash"]})

    def is_replaced(self, context: str) -> bool:
        """Return whether the record of contexts no longer has the cluster that was marked under this context."""
        return is_replaced(self.marks.get(context, {}), self.record.get(context))


def read_operator_state(
    client: Client, spec: SharedSpec, clients: Mapping[str, Client], unreachable: Collection[str]
) -> OperatorState:
    """Read the state of the operator from the control plane, and the UID of each cluster that responds.

    The state has the operator's Deployments and Secret, the records of contexts and marks, and the running OpsRequests.
    ``client`` is the control plane's, and ``clients`` has all contexts, of which those in ``unreachable`` are not
    queried. Raises ApiError if the control plane does not respond.
    """
    namespace = spec.operator_namespace
    reachable = [context for context in clients if context not in unreachable]
    uids = _read_uids(clients, reachable)
    secret = client.get(f"/api/v1/namespaces/{namespace}/secrets/{spec.secret}")
    servers = {context: get_server_identity(other) for context, other in clients.items()}
    return OperatorState(
        client.context,
        list_operator_deployments(client, namespace, spec.operator_release),
        read_record(client, namespace) or {},
        read_marks(client, namespace),
        decode_secret(secret),
        _read_running_operations(client),
        uids,
        servers,
        {servers[context]["ca_hash"] for context, other in clients.items() if trusts_public_ca(other)},
    )


def make_facts(
    state: OperatorState,
    health: HealthReport,
    marked_after: Sequence[str],
    release_problem: str,
    may_be_control_plane: Sequence[str],
) -> MarkFacts:
    """Combine the operator's state and the health report into the facts that ``check_mark`` decides on.

    ``marked_after`` names all contexts that will be marked in the end. ``release_problem`` says why an update of the
    operator would change more than the list of marked contexts, or is "". ``may_be_control_plane`` names the data
    planes that are allowed to be the control plane's own cluster.
    """
    databases = [
        _make_affected_database(state, health, database, marked_after)
        for database in [*health.databases.supported, *health.databases.others]
    ]
    return MarkFacts(
        control=state.control,
        operator_contexts=state.contexts,
        credentials=_get_kubeconfig_contexts(state.secret),
        marked=state.marked,
        identities={context: state.get_identity(context) for context in (*state.contexts, state.control)},
        verdicts={context: verdict.verdict for context, verdict in health.verdicts.items()},
        has_control_plane_view=health.has_control_plane_view,
        databases=databases,
        release_problem=release_problem,
        may_be_control_plane=may_be_control_plane,
        public_cas=state.public_cas,
        not_responding=[name for name in health.not_responding if not _responds(state.get_identity(name))],
    )


def _responds(identity: ContextIdentity) -> bool:
    """Return whether an identity has an observed UID, which shows that its cluster has responded in this run."""
    return bool((identity.observed or {}).get("uid"))


def _make_affected_database(
    state: OperatorState, health: HealthReport, database: Database, marked_after: Sequence[str]
) -> AffectedDatabase:
    """Describe a database's contexts, its running operations, and its quorum without the marked contexts.

    The quorum is None if it cannot be calculated. ``is_unknown`` is then True, unless the database has no engine in
    this collection. The result also says whether the operator has yet to observe a change of the Cluster.
    """
    name = f"{database.namespace}/{database.name}"
    quorum = health.quorum_without(database.key, marked_after)
    cluster = (health.databases.clusters or {}).get(name) or {"metadata": {}}
    observed_generation = (cluster.get("status") or {}).get("observedGeneration")
    return AffectedDatabase(
        name=database.key,
        contexts=sorted(context for context in database.placement if database.members_in(context)),
        quorum=quorum.as_dict() if quorum else None,
        operations=state.operations.get(name, []),
        has_pending_change=observed_generation is not None
        and observed_generation != cluster["metadata"].get("generation"),
        is_unknown=quorum is None and database in health.databases.supported,
    )


def _get_kubeconfig_contexts(secret: Mapping[str, str]) -> list[str]:
    """Return the names of the contexts in the operator's kubeconfig, or none if it is missing or invalid.

    ``secret`` is the decoded data of the operator's Secret, with JSON in the key ``kubeconfig``.
    """
    try:
        return [entry["name"] for entry in json.loads(secret.get("kubeconfig") or "{}").get("contexts", [])]
    except ValueError, KeyError, TypeError, AttributeError:
        return []  # check_mark reports the missing entries


def _read_running_operations(client: Client) -> dict[str, list[str]]:
    """Return the unfinished OpsRequests, each as ``name (type)``, by the ``namespace/name`` of their Cluster."""
    operations: dict[str, list[str]] = {}
    for body in client.list(_OPERATIONS):
        spec = body["spec"]
        metadata = body["metadata"]
        if (body.get("status") or {}).get("phase") not in _FINISHED:
            cluster = f"{metadata['namespace']}/{spec.get('clusterName') or spec.get('clusterRef')}"
            operations.setdefault(cluster, []).append(f"{metadata['name']} ({spec.get('type', 'unknown type')})")
    return operations


def select_reachable(clients: Mapping[str, Client], contexts: Sequence[str]) -> dict[str, Client]:
    """Query the named contexts in parallel, and return the clients of those whose API server responds now."""
    return {context: clients[context] for context in _read_uids(clients, contexts)}


def _read_uids(clients: Mapping[str, Client], contexts: Sequence[str]) -> dict[str, str]:
    """Query the named contexts in parallel, and return the UID of each cluster by context.

    A context is left out if it has no client or does not respond. One slow response must not look like a dead context,
    so a failed query is repeated once.
    """
    known = [context for context in contexts if context in clients]
    return query_with_retry(known, lambda context: read_cluster_uid(clients[context]), _UID_TIMEOUT)
