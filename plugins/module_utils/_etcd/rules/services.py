# Private to this collection.
"""The Services through which clients reach the members in one context. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._kube.exposure import GLOBAL_SERVICE, MESH, NONE
from ..._kubeblocks.rules.database import POD_NAME_LABEL, Database
from ..._kubeblocks.rules.services import (
    DATABASE_LABEL,
    MEMBER_LABEL,
    Exposure,
    expose_service,
)

CLIENT_PORT, PEER_PORT = 2379, 2380
CLIENT_PORT_ENTRY = {"name": "client", "port": CLIENT_PORT, "protocol": "TCP", "targetPort": CLIENT_PORT}


def make_client_services(database: Database, context: str, exposure: Exposure) -> list[dict[str, Any]]:
    """One Service for each member in this context, and one for any member. In a mesh, one for every member, because
    clients can only use a global Service that exists in their own cluster."""
    if exposure.kind == NONE or not database.replicas:
        return []
    pods = database.pods if exposure.kind == MESH else database.members_in(context)
    bodies = [_make_member_service(database, pod, exposure) for pod in pods]
    return [*bodies, _make_shared_service(database)] if pods else []


def _make_member_service(database: Database, pod: str, exposure: Exposure) -> dict[str, Any]:
    body = _make_service(database, f"{pod}-client", {MEMBER_LABEL: pod}, {POD_NAME_LABEL: pod})
    return expose_service(body, exposure)


def _make_shared_service(database: Database) -> dict[str, Any]:
    body = _make_service(database, f"{database.workload}-any", {}, {})
    body["metadata"]["annotations"] = dict(GLOBAL_SERVICE)
    body["spec"]["type"] = "ClusterIP"
    return body


def _make_service(
    database: Database, name: str, labels: Mapping[str, str], selector: Mapping[str, str]
) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "namespace": database.namespace,
            "name": name,
            "labels": {DATABASE_LABEL: database.workload, **labels},
        },
        "spec": {
            "selector": {**database.labels, **selector},
            "ports": [dict(CLIENT_PORT_ENTRY)],
        },
    }
