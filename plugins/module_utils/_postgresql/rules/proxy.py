# Private to this collection.
"""The address of a PostgreSQL in each data plane: HAProxy, which asks Patroni, and PgBouncer. Pure functions."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from ..._kube.exposure import LOAD_BALANCER, NODE_PORT
from ..._kube.networks import format_host_port
from ..._kubeblocks.rules.cluster_object import get_member_service, parse_database
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.engine import RenderSettings
from ..._kubeblocks.rules.services import DATABASE_LABEL, MEMBER_LABEL, Exposure, expose_service
from ..pod.election import MEMBERS
from ..pod.places import API_PORT, PORT
from .objects import (
    CONTAINER_SECURITY,
    LABEL,
    POD_SECURITY,
    PORTS,
    get_setup,
    make_metadata,
    make_password_variable,
    make_ports,
    make_variables,
)
from .settings import POSTGRESQL

READ_PORT, POOL_PORT = 5433, 6432
_HAPROXY = """\
global
  maxconn 4000
  nbthread 2
  log stdout format raw local0 notice
resolvers cluster
  parse-resolv-conf
  timeout resolve 10s
  hold nx 1d
  hold timeout 1d
  hold refused 1d
  hold other 1d
defaults
  mode tcp
  log global
  retries 0
  timeout connect 2s
  timeout check 2s
  timeout client 24d
  timeout server 24d
  option clitcpka
  option srvtcpka
  option httpchk
  default-server check port {api_port} rise 1 fall 2 resolvers cluster init-addr libc,none
  default-server observe layer4 error-limit 1 on-error mark-down on-marked-down shutdown-sessions
listen write
  bind :{port}
  tcp-request connection reject unless {{ nbsrv(write) eq 1 }}
  http-check send meth GET uri /primary
  # The status is already 200 while a standby with the leader key waits for a vote.
  http-check expect string '"role": "primary"'
  http-check expect status 200
  default-server inter 1s fastinter 250ms downinter 500ms
{writers}
listen read
  bind :{read_port}
  option allbackups
  tcp-request connection reject unless {{ nbsrv(read) ge 1 }}
  http-check send meth OPTIONS uri /read-only
  http-check expect status 200
  default-server inter 2s fastinter 1s
{readers}
"""
# HAProxy's resolver does not know search domains, and clusters can have any domain.
_START_HAPROXY = r"""
export DOMAIN=`tr ' ' '\n' </etc/resolv.conf | grep -m 1 '^svc\.'`
printf %s "$CONFIGURATION" >/tmp/haproxy.cfg && exec haproxy -W -db -f /tmp/haproxy.cfg
"""
# It runs as superuser in the client's database, whose owner could define operators with these names.
_PASSWORD_QUERY = (
    "SELECT usename, passwd FROM pg_catalog.pg_shadow WHERE usename OPERATOR(pg_catalog.=) $1 "  # noqa: S105 - a query
    "AND (valuntil IS NULL OR valuntil OPERATOR(pg_catalog.>) pg_catalog.now())"
)
_PGBOUNCER = f"""\
[databases]
* = host=127.0.0.1 port={PORT} auth_user=postgres
[pgbouncer]
listen_addr = 0.0.0.0
listen_port = {POOL_PORT}
auth_type = scram-sha-256
auth_file = /tmp/users.txt
auth_query = {_PASSWORD_QUERY}
admin_users = postgres
pool_mode = transaction
max_client_conn = 1000
default_pool_size = 10
server_login_retry = 1
server_connect_timeout = 3
query_wait_timeout = 30
client_login_timeout = 30
ignore_startup_parameters = extra_float_digits
log_connections = 0
log_disconnections = 0
"""
_START_PGBOUNCER = r"""
printf '"postgres" "%s"\n' "$PASSWORD" >/tmp/users.txt && printf %s "$CONFIGURATION" >/tmp/pgbouncer.ini &&
  exec /usr/sbin/pgbouncer /tmp/pgbouncer.ini
"""
_RESOURCES = {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "1", "memory": "256Mi"}}


def make_proxy(
    cluster: Mapping[str, Any], context: str, image: str, pull_secrets: Sequence[str]
) -> list[dict[str, Any]]:
    """The objects in one data plane, the Deployment last. ``image``: of HAProxy.

    A data plane without a member gets no password, and so no PgBouncer. KubeBlocks creates no Services there.
    """
    database = parse_database(cluster, POSTGRESQL)
    containers = [_make_container("haproxy", image, _START_HAPROXY, _configure_haproxy(database, context), PORT)]
    services = [_make_service(make_metadata(database, database.name), _make_service_spec(database, context))]
    if database.members_in(context):
        pool = _make_container("pgbouncer", get_setup(cluster).image, _START_PGBOUNCER, _PGBOUNCER, POOL_PORT)
        pool["env"].append(make_password_variable("PASSWORD", database, "postgres"))
        containers.append(pool)
    else:
        mesh = {"annotations": get_member_service(cluster, POSTGRESQL).get("annotations") or {}}
        services += [
            _make_service(make_metadata(database, pod) | mesh, {"ports": make_ports(PORTS)}) for pod in database.pods
        ]
    return [*services, _make_deployment(database, containers, pull_secrets)]


def make_external_services(database: Database, context: str, exposure: Exposure) -> list[dict[str, Any]]:
    """For clients outside of the clusters. They lead to the proxy next to each member."""
    pods = database.members_in(context) if exposure.kind in (NODE_PORT, LOAD_BALANCER) else []
    names = {"namespace": database.namespace, "name": f"{database.name}-external"}
    metadata = [{**names, "labels": {DATABASE_LABEL: database.workload, MEMBER_LABEL: pod}} for pod in pods]
    return [expose_service(_make_service(each, _make_service_spec(database, context)), exposure) for each in metadata]


def render_urls(endpoints: Sequence[Mapping[str, Any]], settings: RenderSettings) -> str:
    """Connection strings without a password, as variables of a shell."""
    local = f"{settings.name}.{settings.namespace}.svc"
    members = [
        f"{pod}.{settings.namespace}.svc:{PORT}" for pod in Database("", settings.name, POSTGRESQL, (), MEMBERS).pods
    ]
    external = sorted(format_host_port(each) for each in endpoints if not each["host"].endswith(".svc"))
    urls = {name: f"{local}:{port}/postgres" for name, port in (("", PORT), ("READ_", READ_PORT), ("POOL_", POOL_PORT))}
    for name, hosts in (("MEMBERS_", members), ("EXTERNAL_", external)):
        urls |= {name: f"{','.join(hosts)}/postgres?target_session_attrs=read-write&connect_timeout=3"} if hosts else {}
    return "".join(
        f"POSTGRESQL_{name}URL={shlex.quote(f'postgresql://postgres@{url}')}\n" for name, url in urls.items()
    )


def _configure_haproxy(database: Database, context: str) -> str:
    servers = {pod: f'  server {pod} "{pod}.{database.namespace}.${{DOMAIN}}:{PORT}"' for pod in database.pods}
    readers = [line if pod in database.members_in(context) else f"{line} backup" for pod, line in servers.items()]
    ports = {"port": PORT, "read_port": READ_PORT, "api_port": API_PORT}
    return _HAPROXY.format(writers="\n".join(servers.values()), readers="\n".join(readers), **ports)


def _make_container(name: str, image: str, script: str, configuration: str, port: int) -> dict[str, Any]:
    return {
        "name": name,
        "image": image,
        "command": ["sh", "-c", script],
        "env": make_variables({"CONFIGURATION": configuration}),
        "resources": _RESOURCES,
        "securityContext": CONTAINER_SECURITY,
        "startupProbe": {"tcpSocket": {"port": port}, "periodSeconds": 1, "failureThreshold": 120},
    }


def _make_deployment(
    database: Database, containers: list[dict[str, Any]], pull_secrets: Sequence[str]
) -> dict[str, Any]:
    labels = {LABEL: database.name}
    apart = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": labels}}
    pod = {
        "securityContext": POD_SECURITY,
        "automountServiceAccountToken": False,
        "terminationGracePeriodSeconds": 5,
        "topologySpreadConstraints": [{**apart, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}],
        "imagePullSecrets": [{"name": name} for name in pull_secrets],
        "containers": containers,
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": make_metadata(database, f"{database.name}-proxy"),
        "spec": {
            "replicas": 2,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod},
        },
    }


def _make_service_spec(database: Database, context: str) -> dict[str, Any]:
    ports = {"write": PORT, "read": READ_PORT} | ({"pool": POOL_PORT} if database.members_in(context) else {})
    return {"selector": {LABEL: database.name}, "ports": make_ports(ports)}


def _make_service(metadata: Mapping[str, Any], spec: Mapping[str, Any]) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
