# Private to this collection.
"""Find the databases that have no quorum only because Pods are missing."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress

from .._engines import get_engine
from .._health.observe import HealthReport
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.roll import get_pod_path
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.quorum import LOST, calculate_quorum
from .._kubeblocks.volumes import get_claim_path
from .rules.missing_pods import Survivors, is_restored_by_mark


def list_restored_by_mark(health: HealthReport, clients: Mapping[str, Client], marked: Sequence[str]) -> list[str]:
    """Return the keys of the databases that cannot write now, and will when these contexts are marked.

    Such a database, or its coordinator, has members with a volume but without a Pod. The operator creates those Pods as
    soon as the marks let it work again.
    """
    databases = {each.key: each for each in health.databases.supported}
    clusters = health.databases.clusters or {}
    restored = []
    for key, database in databases.items():
        state = health.quorum_without(key, marked)
        if state and state.verdict != LOST:
            continue
        cluster = clusters[f"{database.namespace}/{database.name}"]
        coordinator_key = get_engine(database.definition).get_coordinator(cluster)
        if coordinator_key and coordinator_key not in databases:
            continue
        coordinator = _count_survivors(health, clients, databases[coordinator_key], marked) if coordinator_key else None
        if is_restored_by_mark(_count_survivors(health, clients, database, marked), coordinator):
            restored.append(key)
    return restored


def _count_survivors(
    health: HealthReport, clients: Mapping[str, Client], database: Database, marked: Sequence[str]
) -> Survivors:
    """Count the members of a database that run, or only lack a Pod, in the reachable and unmarked clusters."""
    views = health.samples[-1]["members"].get(database.key, {})
    away = {*marked, *health.unreachable}
    pods = [pod for pod in database.pods if database.get_context(pod) in clients.keys() - away]
    running = [pod for pod in pods if pod in views and views[pod]["voters"]]
    without_pod = [pod for pod in pods if pod not in running and _lacks_only_pod(clients, database, pod)]
    has_quorum = calculate_quorum(health.members.get(database.key, []), marked).verdict != LOST
    return Survivors(database.replicas, has_quorum, len(running), len(without_pod))


def _lacks_only_pod(clients: Mapping[str, Client], database: Database, pod: str) -> bool:
    """Return whether a member has an intact volume and no Pod, or False if its cluster does not answer."""
    client = clients[database.get_context(pod)]
    with suppress(ApiError):
        claim = client.get(get_claim_path(database, pod))
        is_intact = claim and claim["status"].get("phase") == "Bound" and "deletionTimestamp" not in claim["metadata"]
        return bool(is_intact) and client.get(get_pod_path(database, pod)) is None
    return False
