# Private to this collection.
"""Make the Services through which clients reach the members of an etcd in one cluster.

The functions are pure.
"""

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

CLIENT_PORT = 2379
PEER_PORT = 2380
CLIENT_PORT_ENTRY = {"name": "client", "port": CLIENT_PORT, "protocol": "TCP", "targetPort": CLIENT_PORT}


def make_client_services(database: Database, context: str, exposure: Exposure) -> list[dict[str, Any]]:
    """Return the client Services for one cluster: one for each of its members, and one for any member.

    In a mesh, the members of the other clusters get a Service too, because clients can only use a global Service that
    exists in their own cluster. The list is empty if the etcd is not exposed, or if no member needs a Service here.
    """
    if exposure.kind == NONE or not database.replicas:
        return []
    pods = database.pods if exposure.kind == MESH else database.members_in(context)
    bodies = [_make_member_service(database, pod, exposure) for pod in pods]
    return [*bodies, _make_shared_service(database)] if pods else []


def _make_member_service(database: Database, pod: str, exposure: Exposure) -> dict[str, Any]:
    """Return the Service ``POD-client``, which leads clients to one member and is exposed as requested."""
    body = _make_service(database, f"{pod}-client", {MEMBER_LABEL: pod}, {POD_NAME_LABEL: pod})
    return expose_service(body, exposure)


def _make_shared_service(database: Database) -> dict[str, Any]:
    """Return the global Service ``WORKLOAD-any``, which leads clients to any member."""
    body = _make_service(database, f"{database.workload}-any", {}, {})
    body["metadata"]["annotations"] = dict(GLOBAL_SERVICE)
    body["spec"]["type"] = "ClusterIP"
    return body


def _make_service(
    database: Database, name: str, labels: Mapping[str, str], selector: Mapping[str, str]
) -> dict[str, Any]:
    """Return a Service for etcd's client port that selects the database's Pods that match ``selector``.

    ``selector`` and ``labels`` are added to the database's own. ``labels`` are for the Service itself.
    """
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
