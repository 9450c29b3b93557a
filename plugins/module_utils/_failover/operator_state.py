# Private to this collection.
"""The state of the operator: its Deployments, credentials and operations, and the records of contexts and marks."""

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
from .rules.mark import AffectedDatabase, MarkFacts

_OPERATIONS = "/apis/operations.kubeblocks.io/v1alpha1/opsrequests"
_FINISHED = ("Succeed", "Failed", "Cancelled", "Aborted")
_UID_TIMEOUT = 6.0


@dataclass(frozen=True)
class OperatorState:
    """``deployments``: the operator's. ``record`` and ``marks``: the records of contexts and marks. ``secret``: the
    operator's kubeconfig and tokens, never for output. ``operations``: running OpsRequests by namespace/name of the
    Cluster. ``uids``: context → current UID, of those that respond. ``servers``: context → address and CA in the
    kubeconfig. ``public_cas``: hashes of those CAs that sign for anybody."""

    control: str
    deployments: Sequence[Mapping[str, Any]]
    record: ContextRecord
    marks: Marks
    secret: Mapping[str, str]
    operations: Mapping[str, Sequence[str]]
    uids: Mapping[str, str]
    servers: Mapping[str, Mapping[str, str]]
    public_cas: Collection[str]

    @property
    def contexts(self) -> list[str]:
        return get_operator_contexts(self.deployments[0]) if self.deployments else []

    @property
    def marked(self) -> list[str]:
        """The contexts to treat as marked: those in the record, and those disabled in one of the Deployments.

        They differ if a run was killed, or if somebody ran Helm without the mark. A failover that was killed before it
        changed the operator does not count, so that the next one checks the context again. Neither does a context that
        was removed from the operator.
        """
        marked = get_contexts_to_disable(self.marks, self.deployments)
        return [name for name in self.contexts if name in marked]

    def is_applied(self, marked: Sequence[str]) -> bool:
        """Whether exactly these contexts are disabled in every Deployment, in this order."""
        return all(get_disabled_contexts(body) == list(marked) for body in self.deployments)

    @property
    def recorded_uids(self) -> dict[str, str]:
        return {context: entry["uid"] for context, entry in self.record.items()}

    def get_identity(self, context: str) -> ContextIdentity:
        observed = {**self.servers[context], "uid": self.uids.get(context, "")} if context in self.servers else None
        return ContextIdentity(self.record.get(context), observed)

    def get_identity_when_marked(self, context: str) -> ContextIdentity:
        """The same, compared with the identity when the context was marked. Its recorded address may have changed
        since, and site may have confirmed another CA. If the cluster was replaced, the new one counts."""
        identity = self.get_identity(context)
        marked = self.marks.get(context, {}).get("identity")
        if self.is_replaced(context) or not marked:
            return identity
        return replace(identity, recorded={**marked, "ca_hash": self.record[context]["ca_hash"]})

    def is_replaced(self, context: str) -> bool:
        """Whether a marked context belongs to a new cluster now."""
        return is_replaced(self.marks.get(context, {}), self.record.get(context))


def read_operator_state(
    client: Client, params: Mapping[str, Any], clients: Mapping[str, Client], unreachable: Collection[str]
) -> OperatorState:
    """``unreachable`` contexts are not queried. Raises ApiError if the control plane does not respond."""
    namespace, reachable = params["operator_namespace"], [context for context in clients if context not in unreachable]
    uids = _read_uids(clients, reachable)
    secret = client.get(f"/api/v1/namespaces/{namespace}/secrets/{params['secret']}")
    servers = {context: get_server_identity(other) for context, other in clients.items()}
    return OperatorState(
        client.context,
        list_operator_deployments(client, namespace, params["operator_release"]),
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
    """The facts for ``rules/mark.py``. ``release_problem``: see D3.9."""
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
    return bool((identity.observed or {}).get("uid"))


def _make_affected_database(
    state: OperatorState, health: HealthReport, database: Database, marked_after: Sequence[str]
) -> AffectedDatabase:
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
    try:
        return [entry["name"] for entry in json.loads(secret.get("kubeconfig") or "{}").get("contexts", [])]
    except (ValueError, KeyError, TypeError, AttributeError):
        return []  # check_mark reports the missing entries (D3.1)


def _read_running_operations(client: Client) -> dict[str, list[str]]:
    operations: dict[str, list[str]] = {}
    for body in client.list(_OPERATIONS):
        spec, metadata = body["spec"], body["metadata"]
        if (body.get("status") or {}).get("phase") not in _FINISHED:
            cluster = f"{metadata['namespace']}/{spec.get('clusterName') or spec.get('clusterRef')}"
            operations.setdefault(cluster, []).append(f"{metadata['name']} ({spec.get('type', 'unknown type')})")
    return operations


def select_reachable(clients: Mapping[str, Client], contexts: Sequence[str]) -> dict[str, Client]:
    """Clients of the contexts that respond now."""
    return {context: clients[context] for context in _read_uids(clients, contexts)}


def _read_uids(clients: Mapping[str, Client], contexts: Sequence[str]) -> dict[str, str]:
    """UIDs of the contexts that respond. One slow response must not look like a dead context, so there is a retry."""
    known = [context for context in contexts if context in clients]
    return query_with_retry(known, lambda context: read_cluster_uid(clients[context]), _UID_TIMEOUT)
