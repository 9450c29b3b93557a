# Private to this collection.
"""Provide the configuration files of HAProxy and PgBouncer, and the scripts that start and stop HAProxy.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..._guard.places import (
    CA,
    CERTIFICATE,
    CHECK_SECONDS,
    GUARD_PORT,
    KEY,
    POOL_PORT,
    POOL_SETTINGS,
    POOL_USERS,
    POOLER,
    PORT,
    PROGRAMS,
    READ,
    TEMPORARY,
    WRITE,
)
from ..._kubeblocks.rules.database import Database
from .pools import FOR_LOGINS

READ_PORT = 5433
METRICS_PORT = 8404
HAPROXY_CA = PROGRAMS / "ca.pem"  # HAProxy only reads this file when it starts, so another CA means new Pods
# A guard holds a check until it has news, so the next one may follow at once.
_CHECK = f"check port {GUARD_PORT} check-ssl verify required ca-file {HAPROXY_CA}"
_CHECK += " rise 1 fall 2 fastinter 20ms downinter 200ms"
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
  timeout client 24d
  timeout server 24d
  # Load balancers and IPVS forget a connection that is idle for some minutes.
  option clitcpka
  clitcpka-idle 60s
  # A failed check ends no session. These end those of a member that is gone, if no other one takes its place.
  option srvtcpka
  srvtcpka-idle 20s
  srvtcpka-intvl 5s
  srvtcpka-cnt 4
  default-server resolvers cluster init-addr libc,none
frontend write
  bind :{port}
  # While a primary that has sessions does not pass its check, new clients are held back for a moment.
  acl has_primary nbsrv(write) eq 1
{sessions}
  tcp-request inspect-delay 1500ms
  tcp-request content accept if has_primary
  tcp-request content reject if !has_sessions
  tcp-request content reject if WAIT_END
{choices}
backend write
  option httpchk GET /{write}
  http-check send-state
  timeout check {write_timeout}ms
{writers}
{primaries}
listen read
  bind :{read_port}
  option allbackups
  balance source  # so that a request to cancel a query reaches the same member
  tcp-request connection reject unless {{ nbsrv(read) ge 1 }}
  option httpchk GET /{read}
  http-check send-state
  timeout check {read_timeout}ms
{readers}
frontend metrics
  bind :{metrics_port}
  mode http
  maxconn 20
  timeout client 10s
  timeout http-request 10s
  http-request use-service prometheus-exporter
"""
# HAProxy's resolver does not know search domains, and clusters can have any domain.
START_HAPROXY = rf"""#!/bin/sh
DOMAIN=$(tr ' ' '\n' </etc/resolv.conf | grep -m 1 '^svc\.')
export DOMAIN
exec haproxy -W -db -f {PROGRAMS}/haproxy.cfg
"""
# When the Service and PgBouncer need no new connection, HAProxy only serves those that it has. The hook ends with it.
STOP_HAPROXY = """#!/bin/sh
sleep 5
kill -USR1 1
sleep 3600
"""
_USER_QUERY = "SELECT usename, passwd FROM pg_catalog.pg_shadow WHERE usename = $1 AND coalesce(valuntil > now(), true)"
PGBOUNCER = f"""\
[databases]
postgres = host=127.0.0.1 port={PORT} auth_user={POOLER}
* = host=127.0.0.1 port={PORT} auth_user={POOLER}
[users]
{POOLER} = max_user_connections={FOR_LOGINS}
[pgbouncer]
listen_addr = 0.0.0.0
listen_port = {POOL_PORT}
client_tls_sslmode = require
client_tls_ca_file = {CA}
client_tls_cert_file = {CERTIFICATE}
client_tls_key_file = {KEY}
server_tls_sslmode = verify-full
server_tls_ca_file = {CA}
auth_type = scram-sha-256
auth_file = {POOL_USERS}
auth_query = {_USER_QUERY}
auth_dbname = postgres
auth_user = {POOLER}
stats_users = postgres
unix_socket_dir = {TEMPORARY}
pool_mode = transaction
max_client_conn = 1200
max_prepared_statements = 200
server_idle_timeout = 10
tcp_keepidle = 60
server_login_retry = 1
server_connect_timeout = 3
query_wait_timeout = 30
client_login_timeout = 30
ignore_startup_parameters = extra_float_digits
log_connections = 0
log_disconnections = 0
%include {POOL_SETTINGS}
"""


def configure_haproxy(database: Database, context: str) -> str:
    """Return the content of ``haproxy.cfg`` for the proxies in this data plane.

    The port for writes leads to the primary. The port for reads prefers the member in this data plane.
    """
    pods = database.pods
    local = database.members_in(context)
    # The time limit is for data that a member does not acknowledge. HAProxy ignores it without the prefix ipv4@.
    addresses = {pod: f'server {pod} "ipv4@{pod}.{database.namespace}.${{DOMAIN}}:{PORT}" tcp-ut 40s' for pod in pods}
    checked = {pod: f"  {address} {_CHECK} verifyhost {pod}" for pod, address in addresses.items()}
    # The interval also limits the time to connect. Only the member in this cluster can be reached when that is cut off,
    # and its proxies must notice that before a driver cancels a commit.
    writers = [f"{line} inter {'600ms' if pod in local else '1s'}" for pod, line in checked.items()]
    readers = [f"{line} inter 2s{'' if pod in local else ' backup'}" for pod, line in checked.items()]
    return _HAPROXY.format(
        port=PORT,
        read_port=READ_PORT,
        metrics_port=METRICS_PORT,
        write=WRITE,
        read=READ,
        write_timeout=round(1000 * (CHECK_SECONDS[WRITE] + 1)),
        read_timeout=round(1000 * (CHECK_SECONDS[READ] + 2)),
        sessions="\n".join(f"  acl has_sessions be_conn({pod}) gt 0" for pod in pods),
        choices="\n".join(f"  use_backend {pod} if {{ srv_is_up(write/{pod}) }}" for pod in pods),
        writers="\n".join(writers),
        primaries="\n".join(_make_backend(pod, addresses) for pod in pods),
        readers="\n".join(readers),
    )


def _make_backend(primary: str, addresses: Mapping[str, str]) -> str:
    """Return the HAProxy backend for the sessions of one member, which end when another member is the primary.

    The result is a section of ``haproxy.cfg`` for the Pod ``primary``. ``addresses`` has the beginning of the line
    ``server`` of each member, by Pod. HAProxy can only end the sessions of a backup server in that way, so this member
    is the backup for the others.
    """
    lines = [f"backend {primary}", f"  {addresses[primary]} backup"]
    for pod, address in addresses.items():
        if pod != primary:
            lines.append(f"  {address} track write/{pod} on-marked-up shutdown-backup-sessions")
    return "\n".join(lines)
