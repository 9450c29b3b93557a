# Private to this collection.
"""Read the Services that lead to the members of a database."""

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
    """Return by name the Services that this collection has made for a database's clients in one data plane.

    Links are left out. Raises ApiError.
    """
    return {
        body["metadata"]["name"]: body
        for body in _list_services(client, database, {rules.DATABASE_LABEL: database.workload})
        if rules.LINK_LABEL not in body["metadata"]["labels"]
    }


def list_peer_services(client: Client, database: Database, port: int) -> list[dict[str, Any]]:
    """Return the Services with this port that KubeBlocks has made for single members in one data plane.

    Stand-in Services are left out. Raises ApiError.
    """
    peers = [body for body in _list_services(client, database, database.labels) if port in rules.get_ports(body)]
    own = [body for body in peers if rules.STAND_IN_LABEL not in body["metadata"]["labels"]]
    return [body for body in own if POD_NAME_LABEL in body["spec"].get("selector", {})]


def list_local_links(client: Client, database: Database, port: int) -> list[dict[str, Any]]:
    """Return the links with this port that select the Pod of a member in this data plane.

    They take the place of the peer Services where KubeBlocks makes none. Raises ApiError.
    """
    links = _list_services(client, database, {rules.LINK_LABEL: database.workload})
    return [
        body for body in links if port in rules.get_ports(body) and POD_NAME_LABEL in body["spec"].get("selector", {})
    ]


def _list_services(client: Client, database: Database, labels: Mapping[str, str]) -> list[dict[str, Any]]:
    """Return the Services with these labels, each with its ``apiVersion`` and ``kind``, which lists omit."""
    services = client.list(f"/api/v1/namespaces/{database.namespace}/services", labels=make_selector(labels))
    return [{**body, "apiVersion": "v1", "kind": "Service"} for body in services]


def find_missing_addresses(client: Client, services: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return a line for each of these Services that has the type LoadBalancer and no address yet.

    The line names the context and the member, and gives the reason from the events of the Service.
    """
    waiting = [body for body in services if rules.is_waiting_for_address(body)]
    return [
        f"{client.context} {get_member_name(body)}: no address: {_read_event_reason(client, body)}" for body in waiting
    ]


def get_member_name(body: Mapping[str, Any]) -> str:
    """Return the member that the label of a Service names, or else the name of the Service itself."""
    return str(body["metadata"].get("labels", {}).get(rules.MEMBER_LABEL) or body["metadata"]["name"])


def _read_event_reason(client: Client, body: Mapping[str, Any]) -> str:
    """Return the message of the newest warning event of a Service, or say why there is no such message."""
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
