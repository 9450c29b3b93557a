# Private to this collection.
"""Render the proxies and Services that give a PostgreSQL a local address in each data plane.

A proxy has HAProxy, which asks the guards where the primary is, and PgBouncer. The functions are pure.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from ..._guard.election.election import MEMBERS
from ..._guard.places import PEERS_VARIABLE, POOL_PORT, POOLER, PORT, PROGRAMS, VERIFIED
from ..._guard.pooler import pooler
from ..._kube.exposure import LOAD_BALANCER, NODE_PORT
from ..._kube.networks import format_host_port
from ..._kube.ownership import OWN_LABELS
from ..._kube.pod_template import make_template
from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.engine import RenderSettings
from ..._kubeblocks.rules.services import DATABASE_LABEL, MEMBER_LABEL, Exposure, expose_service, make_ports
from ..._kubeblocks.rules.tls import TRUSTED
from .objects import (
    CONTAINER_SECURITY,
    LABEL,
    PASSWORDS_MOUNT,
    POD_SECURITY,
    PORTS,
    SETTINGS_MOUNT,
    TLS_MOUNT,
    format_resources,
    make_files,
    make_metadata,
    make_passwords_volume,
    make_settings_volume,
    make_tls_volume,
    make_variables,
    make_volume,
)
from .pools import PROXIES
from .programs import make_command, read_pooler
from .proxy_files import HAPROXY_CA, METRICS_PORT, PGBOUNCER, READ_PORT, START_HAPROXY, STOP_HAPROXY, configure_haproxy
from .settings import POSTGRESQL
from .setup import Setup

# Annotation of the Deployment. Without it, a setting that was removed would look like one of somebody else.
_SETTINGS = "kubeblocks.multicluster/pod-settings"
_DRAIN_SECONDS = 30  # for open transactions, when a Pod is replaced


def make_proxy(database: Database, setup: Setup, context: str, trusted: str) -> list[dict[str, Any]]:
    """Return the Services, the ConfigMap and, last, the Deployment of the proxies in one data plane.

    ``trusted`` are the CA certificates with which HAProxy checks the members. A data plane without a member gets no
    Secrets, and so no PgBouncer. KubeBlocks creates no Services there, so in a mesh the list also has the Services of
    the members.
    """
    files = {"haproxy.cfg": configure_haproxy(database, context), "start": START_HAPROXY, "stop": STOP_HAPROXY}
    files[HAPROXY_CA.name] = trusted
    volumes = []
    haproxy = _make_container("haproxy", setup.proxy_image, [str(PROGRAMS / "start")], PORT)
    haproxy["ports"] = [{"name": "metrics", "containerPort": METRICS_PORT}]
    containers = [haproxy | {"lifecycle": {"preStop": {"exec": {"command": [str(PROGRAMS / "stop")]}}}}]
    services = [_make_service(make_metadata(database, database.name), _make_service_spec(database, context))]
    if database.members_in(context):
        files |= {"pgbouncer.ini": PGBOUNCER, **read_pooler()}
        peers = {"selector": {LABEL: database.name}, "clusterIP": "None", "publishNotReadyAddresses": True}
        services.append(_make_service(make_metadata(database, f"{database.name}-poolers"), peers))
        containers.append(_make_pooler(setup.image, f"{database.name}-poolers.{database.namespace}.svc"))
        volumes += [
            make_tls_volume(database),
            make_passwords_volume(database, [POOLER]),
            make_settings_volume(database),
        ]
    elif not setup.has_balancers:
        mesh = {"annotations": dict(setup.mesh)}
        services += [
            _make_service(make_metadata(database, pod) | mesh, {"ports": make_ports(PORTS)}) for pod in database.pods
        ]
    config_map = make_files(database, "proxy", files)
    volumes.append(make_volume("programs", config_map))
    return [*services, config_map, _make_deployment(database, containers, volumes, setup)]


def make_budget(deployment: Mapping[str, Any]) -> dict[str, Any]:
    """Return the PodDisruptionBudget that lets only one proxy of this Deployment be evicted at a time.

    The budget belongs to the Deployment, and is deleted with it. ``deployment`` must have been read from the cluster,
    because its UID is needed.
    """
    metadata = deployment["metadata"]
    owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": metadata["name"], "uid": metadata["uid"]}
    names = {key: metadata[key] for key in ("namespace", "name")}
    # A proxy that does not work must not block a drain.
    spec = {
        "maxUnavailable": 1,
        "unhealthyPodEvictionPolicy": "AlwaysAllow",
        "selector": deployment["spec"]["selector"],
    }
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {**names, "labels": dict(OWN_LABELS), "ownerReferences": [owner]},
        "spec": spec,
    }


def make_external_services(database: Database, context: str, exposure: Exposure) -> list[dict[str, Any]]:
    """Return a list with the Service for clients outside the clusters, which leads to the proxies in this data plane.

    The list is empty if the data plane has no member, or if the exposure is neither a NodePort nor a load balancer.
    """
    pods = database.members_in(context) if exposure.kind in (NODE_PORT, LOAD_BALANCER) else []
    names = {"namespace": database.namespace, "name": f"{database.name}-external"}
    metadata = [{**names, "labels": {DATABASE_LABEL: database.workload, MEMBER_LABEL: pod}} for pod in pods]
    return [expose_service(_make_service(each, _make_service_spec(database, context)), exposure) for each in metadata]


def render_urls(endpoints: Sequence[Mapping[str, Any]], settings: RenderSettings) -> str:
    """Return the connection strings of a PostgreSQL as assignments to shell variables, without a password.

    The result has one assignment in each line. POSTGRESQL_URL, POSTGRESQL_READ_URL and POSTGRESQL_POOL_URL lead to the
    local proxy, and POSTGRESQL_MEMBERS_URL to the members themselves. POSTGRESQL_EXTERNAL_URL has the ``endpoints``
    whose ``host`` does not end with ``.svc``, if there are any. If the settings have a folder for certificates,
    PGSSLROOTCERT is set and exported too.
    """
    local = f"{settings.name}.{settings.namespace}.svc"
    members = [
        f"{pod}.{settings.namespace}.svc:{PORT}" for pod in Database("", settings.name, POSTGRESQL, (), MEMBERS).pods
    ]
    external = sorted(format_host_port(each) for each in endpoints if not each["host"].endswith(".svc"))
    end = "/postgres?sslmode=verify-full"
    urls = {name: f"{local}:{port}{end}" for name, port in (("", PORT), ("READ_", READ_PORT), ("POOL_", POOL_PORT))}
    for name, hosts in (("MEMBERS_", members), ("EXTERNAL_", external)):
        urls |= {name: f"{','.join(hosts)}{end}&target_session_attrs=read-write&connect_timeout=3"} if hosts else {}
    lines = [f"POSTGRESQL_{name}URL={shlex.quote(f'postgresql://postgres@{url}')}" for name, url in urls.items()]
    if settings.folder:
        lines += [f"PGSSLROOTCERT={shlex.quote(settings.locate(POSTGRESQL, TRUSTED))}", "export PGSSLROOTCERT"]
    return "".join(f"{line}\n" for line in lines)


def _make_container(name: str, image: str, command: Sequence[str], port: int) -> dict[str, Any]:
    """Return a container of a proxy, which mounts the programs and has started when ``port`` is open."""
    return {
        "name": name,
        "image": image,
        "command": list(command),
        "volumeMounts": [{"name": "programs", "mountPath": str(PROGRAMS), "readOnly": True}],
        "securityContext": CONTAINER_SECURITY,
        "startupProbe": {"tcpSocket": {"port": port}, "periodSeconds": 1, "failureThreshold": 120},
    }


def _make_pooler(image: str, peers: str) -> dict[str, Any]:
    """Return the container of the pooler, which finds all poolers in its cluster by the DNS name ``peers``."""
    variables = make_variables({"PYTHONPATH": str(PROGRAMS.parent), PEERS_VARIABLE: peers, **VERIFIED})
    variables.append({"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}})
    container = _make_container("pgbouncer", image, make_command(pooler), POOL_PORT)
    mounts = [*container["volumeMounts"], TLS_MOUNT, PASSWORDS_MOUNT, SETTINGS_MOUNT]
    return container | {"env": variables, "volumeMounts": mounts}


def make_settings_annotation(setup: Setup) -> dict[str, str]:
    """Return the annotation for a Deployment with a hash of the Pod settings and the resources of the proxies.

    The hash changes when a setting is removed, so that the Deployment is written again.
    """
    return {_SETTINGS: make_id(json.dumps([setup.pod_settings, setup.proxy_resources], sort_keys=True))}


def _make_deployment(
    database: Database, containers: list[dict[str, Any]], volumes: list[dict[str, Any]], setup: Setup
) -> dict[str, Any]:
    """Return the Deployment of the proxies in one data plane, whose Pods prefer different nodes."""
    labels = {LABEL: database.name}
    apart = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": labels}}
    pod = {
        "securityContext": {**POD_SECURITY, "fsGroup": POD_SECURITY["runAsGroup"]},
        "automountServiceAccountToken": False,
        "terminationGracePeriodSeconds": _DRAIN_SECONDS,
        "topologySpreadConstraints": [{**apart, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}],
        "containers": [each | {"resources": format_resources(setup.proxy_resources)} for each in containers],
        "volumes": volumes,
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": make_metadata(database, f"{database.name}-proxy")
        | {"annotations": make_settings_annotation(setup)},
        "spec": {
            "replicas": PROXIES,
            "strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
            "selector": {"matchLabels": labels},
            "template": make_template(pod, setup.pod_settings, {"labels": labels}),
        },
    }


def _make_service_spec(database: Database, context: str) -> dict[str, Any]:
    """Return the spec of a Service for the proxies, with the port of the pool only beside a member.

    It always has 5432 for writes and 5433 for reads. It has 6432 for the pool if a member runs in ``context``.
    """
    ports = {"write": PORT, "read": READ_PORT} | ({"pool": POOL_PORT} if database.members_in(context) else {})
    return {"selector": {LABEL: database.name}, "ports": make_ports(ports)}


def _make_service(metadata: Mapping[str, Any], spec: Mapping[str, Any]) -> dict[str, Any]:
    """Return a Service with this metadata and spec."""
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
