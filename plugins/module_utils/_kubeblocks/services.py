# Private to this collection.
"""Reads the Services that lead to members."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.ownership import make_selector
from .rules import services as rules
from .rules.database import POD_NAME_LABEL, Database

_POOL_EXHAUSTED = ("no available IPs", "pool exhausted", "no more IPs")


def list_client_services(client: Client, database: Database) -> dict[str, dict[str, Any]]:
    """This collection's Services for a database in a context, by name."""
    return {
        body["metadata"]["name"]: body
        for body in _list_services(client, database, {rules.DATABASE_LABEL: database.workload})
        if rules.LINK_LABEL not in body["metadata"]["labels"]
    }


def list_peer_services(client: Client, database: Database, port: int) -> list[dict[str, Any]]:
    """KubeBlocks' peer Services of the members in a context."""
    peers = [body for body in _list_services(client, database, database.labels) if port in rules.get_ports(body)]
    own = [body for body in peers if rules.STAND_IN_LABEL not in body["metadata"]["labels"]]
    return [body for body in own if POD_NAME_LABEL in body["spec"].get("selector", {})]


def list_local_links(client: Client, database: Database, port: int) -> list[dict[str, Any]]:
    """Those that stand in their place."""
    links = _list_services(client, database, {rules.LINK_LABEL: database.workload})
    return [
        body for body in links if port in rules.get_ports(body) and POD_NAME_LABEL in body["spec"].get("selector", {})
    ]


def _list_services(client: Client, database: Database, labels: Mapping[str, str]) -> list[dict[str, Any]]:
    """Services with these labels, each with its kind, which lists omit."""
    services = client.list(f"/api/v1/namespaces/{database.namespace}/services", labels=make_selector(labels))
    return [{**body, "apiVersion": "v1", "kind": "Service"} for body in services]


def find_missing_addresses(client: Client, services: Iterable[Mapping[str, Any]]) -> list[str]:
    """A line for each LoadBalancer Service without an address: context, member, and the reason from the cluster's
    events."""
    waiting = [body for body in services if rules.is_waiting_for_address(body)]
    return [
        f"{client.context} {get_member_name(body)}: no address: {_read_event_reason(client, body)}" for body in waiting
    ]


def get_member_name(body: Mapping[str, Any]) -> str:
    return str(body["metadata"].get("labels", {}).get(rules.MEMBER_LABEL) or body["metadata"]["name"])


def _read_event_reason(client: Client, body: Mapping[str, Any]) -> str:
    """The newest warning event of a Service."""
    metadata = body["metadata"]
    path = f"/api/v1/namespaces/{metadata['namespace']}/events"
    try:
        events = client.list(path, fields=f"involvedObject.uid={metadata['uid']},type=Warning")
    except ApiError as problem:
        return f"its events cannot be read: {problem.reason}"
    if not events:
        return "there is no event about it; is there a load balancer controller?"
    newest = max(events, key=lambda event: event.get("lastTimestamp") or event.get("eventTime") or "")
    message = str(newest.get("message", "")).strip()
    return f"pool exhausted ({message})" if any(word in message for word in _POOL_EXHAUSTED) else message
