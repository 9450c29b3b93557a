# Private to this collection.
"""Find the Pods of a database, and let its engine ask each member for its state."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from http import HTTPStatus
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.networks import is_host
from .._kube.objects import collection_path
from .._kube.ownership import make_selector
from .._report import make_line
from .keeper_pod import ROLE_LABEL
from .rules.database import Database
from .rules.members import MemberSample, MemberState, get_pod_phase, is_evicted


def read_members(
    client: Client, database: Database, container: str, ask: Callable[..., MemberState | None], timeout: float = 4.0
) -> list[MemberSample]:
    """Ask each member of a database that has a Pod in one data plane for its state, and return a sample for each.

    ``ask(client, namespace, pod, timeout)`` returns the state or None, as ``Engine.read_member`` does. It is only
    called while ``container`` runs, and ``timeout`` is the number of seconds for one command. A member that does not
    respond gets a sample with an ``error``. Raises ApiError if the Pods cannot be listed.
    """
    pods = list_member_pods(client, database.namespace, database.name, database.component)
    return [query_member(client, pod, container, ask, timeout) for pod in pods]


def list_member_pods(client: Client, namespace: str, name: str, component: str) -> list[dict[str, Any]]:
    """Return the Pods in one data plane that have the labels of this component of a Cluster. Raises ApiError."""
    labels = Database(namespace, name, component).labels
    return client.list(f"/api/v1/namespaces/{namespace}/pods", labels=make_selector(labels))


def has_members(client: Client, database: Database) -> bool:
    """Return whether a cluster has a Pod or a PersistentVolumeClaim of this database. Raises ApiError."""
    paths = [collection_path("v1", kind, database.namespace) for kind in ("Pod", "PersistentVolumeClaim")]
    return any(client.list(path, metadata_only=True, labels=make_selector(database.labels)) for path in paths)


def query_member(
    client: Client, pod: Mapping[str, Any], container: str, ask: Callable[..., MemberState | None], timeout: float
) -> MemberSample:
    """Ask the member in a Pod for its state, and return that state together with the facts of the Pod.

    ``ask(client, namespace, pod, timeout)`` returns the state or None, as ``Engine.read_member`` does, and ``timeout``
    is the number of seconds for one command. The member is only asked if its container runs. Without an answer,
    ``error`` of the sample says why, and no ApiError is raised. ``is_unknown`` is set if a running member did not
    answer, and ``is_evicted`` if a member answered while its Pod is being deleted.
    """
    sample: MemberSample = {
        "context": client.context,
        "pod": pod["metadata"]["name"],
        "phase": get_pod_phase(pod, container),
        "address": pod["status"].get("podIP", ""),
        "node_address": pod["status"].get("hostIP", ""),
        "cluster_id": "",
        "member_id": "",
        "leader_id": "0",
        "version": "",
        "linearizable": False,
        "members": [],
        "error": "",
    }
    if (label := pod["metadata"].get("labels", {}).get(ROLE_LABEL)) is not None:
        sample["role_label"] = make_line(label)
    if not all(is_host(address) for address in (sample["address"], sample["node_address"]) if address):
        sample["address"] = sample["node_address"] = ""
        sample["phase"] = "its cluster reports something that is no address"
    namespace = pod["metadata"]["namespace"]
    name = pod["metadata"]["name"]
    if sample["phase"] == "Terminating" and is_evicted(pod, container):
        with suppress(ApiError):  # it has just stopped, or its node is lost
            if state := ask(client, namespace, name, timeout):
                return {**sample, **state, "is_evicted": True}
    if sample["phase"] != "Running":
        sample["error"] = sample["phase"]
        return sample
    try:
        state = ask(client, namespace, name, timeout)
    except ApiError as problem:
        sample["phase"] = sample["error"] = problem.reason
        return {**sample, "is_unknown": True, "is_forbidden": problem.status == HTTPStatus.FORBIDDEN}
    if state is None:
        sample["phase"] = sample["error"] = f"{container} does not respond yet"
        return {**sample, "is_unknown": True}
    return {**sample, **state}
