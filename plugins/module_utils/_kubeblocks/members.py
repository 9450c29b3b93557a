# Private to this collection.
"""Finds the Pods of a database, and lets its engine ask each of them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from .._contexts import CONTEXTS_OPTION
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.networks import is_host
from .._kube.objects import collection_path
from .._kube.ownership import make_selector
from .credentials import CREDENTIALS_SECRET_OPTION
from .rules.database import Database
from .rules.members import MemberSample, MemberState, get_pod_phase, is_evicted

# Options of modules that run commands in the members. Keep in sync with plugins/doc_fragments/_database.py.
DATABASE_OPTIONS: dict[str, Any] = {
    "contexts": CONTEXTS_OPTION,
    "namespace": {"type": "str", "required": True},
    "name": {"type": "str", "required": True},
    "component": {"type": "str"},
    "operator_namespace": {"type": "str", "default": "kb-system"},
    "credentials_secret": CREDENTIALS_SECRET_OPTION,
}
# Options that identify a database. Keep in sync with plugins/doc_fragments/_members.py.
MEMBERS_OPTIONS: dict[str, Any] = {
    "contexts": CONTEXTS_OPTION,
    "namespace": {"type": "str", "required": True},
    "name": {"type": "str", "required": True},
    "component": {"type": "str"},
    "replicas": {"type": "int", "default": 3},
}


def read_members(
    client: Client, database: Database, container: str, ask: Callable[..., MemberState | None], timeout: float = 4.0
) -> list[MemberSample]:
    """State of the members in one context. ``ask``: Engine.read_member. ``timeout``: seconds for one command."""
    pods = list_member_pods(client, database.namespace, database.name, database.component)
    return [query_member(client, pod, container, ask, timeout) for pod in pods]


def list_member_pods(client: Client, namespace: str, name: str, component: str) -> list[dict[str, Any]]:
    """The Pods of one component of a Cluster in this context."""
    labels = Database(namespace, name, component).labels
    return client.list(f"/api/v1/namespaces/{namespace}/pods", labels=make_selector(labels))


def has_members(client: Client, database: Database) -> bool:
    """Whether this cluster has a Pod or a volume of it."""
    paths = [collection_path("v1", kind, database.namespace) for kind in ("Pod", "PersistentVolumeClaim")]
    return any(client.list(path, metadata_only=True, labels=make_selector(database.labels)) for path in paths)


def query_member(
    client: Client, pod: Mapping[str, Any], container: str, ask: Callable[..., MemberState | None], timeout: float
) -> MemberSample:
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
    if not all(is_host(address) for address in (sample["address"], sample["node_address"]) if address):
        sample["address"] = sample["node_address"] = ""
        sample["phase"] = "its cluster reports something that is no address"
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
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
        return {**sample, "is_unknown": True}
    if state is None:
        sample["phase"] = sample["error"] = f"{container} does not respond yet"
        return {**sample, "is_unknown": True}
    return {**sample, **state}
