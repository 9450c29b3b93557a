# Private to this collection.
"""Render the Deployment of the standard Prometheus exporter for PostgreSQL.

The exporter has a Pod of its own, so that no member depends on it. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._guard.places import CA, EXPORTER, PASSWORDS, PORT
from ..._kube.pod_template import make_template
from ..._kubeblocks.rules.cluster_object import parse_database
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.tls import get_ca_name
from .objects import (
    CONTAINER_SECURITY,
    PASSWORDS_MOUNT,
    POD_SECURITY,
    TLS_MOUNT,
    format_resources,
    get_secret_name,
    make_metadata,
    make_passwords_volume,
    make_variables,
)
from .proxy import make_settings_annotation
from .settings import POSTGRESQL
from .setup import Setup, get_setup

EXPORTER_LABEL = "kubeblocks.multicluster/exporter"  # a label of the exporter's Pod, with the name of the Cluster
EXPORTER_PORT = 9187


def list_exporters(cluster: Mapping[str, Any], context: str, image: str) -> list[dict[str, Any]]:
    """Return a list with the Deployment of the exporter in this context, which is empty if no member is there."""
    database = parse_database(cluster, POSTGRESQL)
    return [_make_deployment(database, get_setup(cluster), member, image) for member in database.members_in(context)]


def _make_deployment(database: Database, setup: Setup, member: str, image: str) -> dict[str, Any]:
    """Return the Deployment of the exporter that reads the metrics of one member."""
    labels = {EXPORTER_LABEL: database.name}
    authority = {"name": get_ca_name(database.name)}
    container = _make_container(database, member, image) | {"resources": format_resources(setup.proxy_resources)}
    pod = {
        "securityContext": {**POD_SECURITY, "fsGroup": POD_SECURITY["runAsGroup"]},
        "automountServiceAccountToken": False,
        "containers": [container],
        "volumes": [{"name": TLS_MOUNT["name"], "configMap": authority}, make_passwords_volume(database, [EXPORTER])],
    }
    metadata = make_metadata(database, f"{database.name}-exporter") | {"annotations": make_settings_annotation(setup)}
    template = make_template(pod, setup.pod_settings, {"labels": labels})
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


def _make_container(database: Database, member: str, image: str) -> dict[str, Any]:
    """Return the container of the exporter, which logs in to one member with TLS."""
    address = f"{member}.{database.namespace}.svc:{PORT}/postgres?sslmode=verify-full&sslrootcert={CA}"
    variables = make_variables({"DATA_SOURCE_URI": f"{address}&connect_timeout=3", "DATA_SOURCE_USER": EXPORTER})
    password = {"secretKeyRef": {"name": get_secret_name(database), "key": EXPORTER}}
    # The exporter only reads its password when it starts, so this probe restarts it when the password has changed.
    has_password = ["sh", "-c", 'read -r file <"$0"; test "$file" = "$DATA_SOURCE_PASS"', str(PASSWORDS / EXPORTER)]
    return {
        "name": EXPORTER,
        "image": image,
        "env": [*variables, {"name": "DATA_SOURCE_PASS", "valueFrom": password}],
        "ports": [{"name": "metrics", "containerPort": EXPORTER_PORT}],
        "volumeMounts": [TLS_MOUNT, PASSWORDS_MOUNT],
        "securityContext": CONTAINER_SECURITY,
        "startupProbe": {"tcpSocket": {"port": EXPORTER_PORT}, "periodSeconds": 1, "failureThreshold": 120},
        "livenessProbe": {"exec": {"command": has_password}, "periodSeconds": 20, "timeoutSeconds": 10},
    }
