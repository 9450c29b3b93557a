# Private to this collection.
"""The configuration files of HAProxy and PgBouncer. Pure functions."""

from __future__ import annotations

from ..._kubeblocks.rules.database import Database
from ..pod.places import (
    API_PORT,
    CA,
    CERTIFICATE,
    KEY,
    POOL_PEERS,
    POOL_PORT,
    POOL_USERS,
    POOLER,
    PORT,
    PROGRAMS,
    TEMPORARY,
)

READ_PORT, METRICS_PORT = 5433, 8404
HAPROXY_CA = PROGRAMS / "ca.pem"  # it only reads that when it starts, so another one gives it new Pods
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
  default-server check-ssl verify required ca-file {ca}
  # A connection that fails only lets the next check come sooner.
  default-server observe layer4 error-limit 1 on-error fastinter on-marked-down shutdown-sessions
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
  balance source  # so that a request to cancel a query reaches the same member
  tcp-request connection reject unless {{ nbsrv(read) ge 1 }}
  http-check send meth OPTIONS uri /read-only
  http-check expect status 200
  default-server inter 2s fastinter 1s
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
unix_socket_dir = {TEMPORARY}
pool_mode = transaction
max_client_conn = 1200
max_prepared_statements = 200
default_pool_size = 10
server_login_retry = 1
server_connect_timeout = 3
query_wait_timeout = 30
client_login_timeout = 30
ignore_startup_parameters = extra_float_digits
log_connections = 0
log_disconnections = 0
%include {POOL_PEERS}
"""


def configure_haproxy(database: Database, context: str) -> str:
    end = f"{database.namespace}.${{DOMAIN}}:{PORT}"
    servers = {pod: f'  server {pod} "{pod}.{end}" verifyhost {pod}' for pod in database.pods}
    readers = [line if pod in database.members_in(context) else f"{line} backup" for pod, line in servers.items()]
    ports = {"port": PORT, "read_port": READ_PORT, "api_port": API_PORT, "metrics_port": METRICS_PORT}
    return _HAPROXY.format(writers="\n".join(servers.values()), readers="\n".join(readers), ca=HAPROXY_CA, **ports)
