# Private to this collection.
"""Render the endpoints of an etcd for a shell, HAProxy, Envoy, a DNS server and Kubernetes.

An endpoint is a dictionary with ``member`` (name of the Pod), ``context``, ``host`` (address or DNS name), ``port``,
``scheme`` (http or https), ``leader`` and ``reached``. The leader comes first, and members in marked clusters are left
out. Each format describes what it does with an endpoint that was not reached. The functions are pure.
"""

from __future__ import annotations

import ipaddress
import itertools
import json
import re
import shlex
from collections.abc import Callable, Iterable, Mapping, Sequence
from string import Template
from typing import Any

from .._kubeblocks.rules.engine import RenderSettings
from .._kubeblocks.rules.tls import CLIENT, TRUSTED
from .rules.cluster_object import ETCD

Endpoint = Mapping[str, Any]

NOT_REACHED = "not reachable when this was written"
LEADER = "the leader when this was written"
MANAGED_BY = "kubeblocks.multicluster"
_PORT = 2379
# This path returns 200 after a linearizable read. A full database counts as healthy, because all members have that
# alarm at once, and clients must reach them to free space.
_HEALTH = "/health?exclude=NOSPACE"


def render_env(endpoints: Sequence[Endpoint], settings: RenderSettings) -> str:
    """Return a file for a shell or systemd that sets etcdctl's variables for the endpoints and for TLS.

    Endpoints that were not reached come last, because etcdctl tries the endpoints in order.
    """
    ordered = sorted(endpoints, key=lambda endpoint: not endpoint["reached"])
    lines = [
        f"# Client endpoints of etcd {_get_title(settings)}, the leader first. For a shell (. FILE) and for systemd",
        "# (EnvironmentFile=FILE).",
    ]
    if _uses_tls(endpoints):
        for name, file in (("CACERT", TRUSTED), ("CERT", CLIENT), ("KEY", CLIENT)):
            lines += [f"ETCDCTL_{name}={shlex.quote(settings.locate(ETCD, file))}", f"export ETCDCTL_{name}"]
    lines += [
        f"# {_get_member_label(endpoint)} ({_make_url(endpoint)}): {NOT_REACHED}."
        for endpoint in ordered
        if not endpoint["reached"]
    ]
    urls = ",".join(_make_url(endpoint) for endpoint in ordered)
    # systemd ignores the line without "=".
    return _join_lines([*lines, f"ETCDCTL_ENDPOINTS={shlex.quote(urls)}", "export ETCDCTL_ENDPOINTS"])


def render_haproxy(endpoints: Sequence[Endpoint], settings: RenderSettings) -> str:
    """Return a complete configuration with which HAProxy spreads clients over the healthy members.

    Endpoints that were not reached are included, because HAProxy's health checks notice when they return.
    """
    title = _make_haproxy_name(f"{settings.namespace}-{settings.name}")
    has_names = any(not _get_ip_version(endpoint["host"]) for endpoint in endpoints)
    lines = [
        f"# etcd {_get_title(settings)} for HAProxy 2.6 or newer. Use it alone (haproxy -f FILE), or after your own",
        "# configuration (haproxy -f /etc/haproxy/haproxy.cfg -f FILE). It needs no global section and no defaults.",
        *([f"resolvers {title}", _HAPROXY_DNS] if has_names else []),
        f"listen {title}",
        f"    bind {settings.bind}",
        _HAPROXY,
        *([_HAPROXY_TLS] if _uses_tls(endpoints) else []),
    ]
    for endpoint, server in zip(endpoints, _make_unique(map(_make_server_name, endpoints)), strict=True):
        parameters = ["server", server, _format_host_port(endpoint), "check"]
        parameters += _make_haproxy_check(settings) if endpoint["scheme"] == "https" else []
        parameters += [] if _get_ip_version(endpoint["host"]) else ["resolvers", title, "init-addr", "last,libc,none"]
        lines += [f"    # {note}" for note in _make_notes(endpoint)]
        lines.append(f"    {' '.join(parameters)}")
    return _join_lines(lines)


def _make_haproxy_check(settings: RenderSettings) -> list[str]:
    """Return the options of a ``server`` line with which HAProxy's health checks use TLS."""
    trusted, client = (shlex.quote(settings.locate(ETCD, file)) for file in (TRUSTED, CLIENT))
    return ["check-ssl", "verify", "required", "ca-file", trusted, "crt", client]


_HAPROXY = f"""\
    mode tcp
    option tcplog
    # Connections are long, so they are counted. No server is a backup: leaders change, and followers respond too, and
    # forward writes to the leader.
    balance leastconn
    # 200 after a linearizable read. A full database does not fail the check: then all members are full, and clients
    # must reach them to free space.
    option httpchk
    http-check send meth GET uri {_HEALTH}
    http-check expect status 200
    # After two failed checks a member's connections are closed. One check may take as long as an election.
    timeout check 2s
    default-server inter 1s fastinter 500ms fall 2 rise 2 on-marked-down shutdown-sessions
    timeout connect 1s
    retries 3
    option redispatch 1
    # A watch may be idle for long. TCP keepalive detects dead peers.
    timeout client 24h
    timeout server 24h
    timeout tunnel 24h
    option tcpka"""
_HAPROXY_DNS = """\
    parse-resolv-conf
    # If a name cannot be resolved, its last address is kept. The checks show whether it works.
    hold nx 20d
    hold other 20d
    hold refused 20d
    hold timeout 20d
"""
_HAPROXY_TLS = "    # TLS here is only for the checks: clients connect to etcd with their own TLS."


def render_envoy(endpoints: Sequence[Endpoint], settings: RenderSettings) -> str:
    """Return the static resources, as YAML, with which Envoy spreads clients over the healthy members.

    Endpoints that were not reached are included, because Envoy's health checks notice when they return.
    """
    title = f"{settings.namespace}-{settings.name}"
    host, port = settings.bind.rsplit(":", 1)
    host = "0.0.0.0" if host in ("", "*") else host.strip("[]")  # noqa: S104 - what the user wrote
    kind = "STATIC" if all(_get_ip_version(endpoint["host"]) for endpoint in endpoints) else "STRICT_DNS"
    values = {
        "title": _get_title(settings),
        "name": _quote(title),
        "host": _quote(host),
        "port": int(port),
        "kind": kind,
    }
    files = {"trusted": _quote(settings.locate(ETCD, TRUSTED)), "client": _quote(settings.locate(ETCD, CLIENT))}
    lines = [_ENVOY.substitute(values, health=_HEALTH), *([_ENVOY_TLS.substitute(files)] * _uses_tls(endpoints))]
    lines += ["    load_assignment:", f"      cluster_name: {_quote(title)}", "      endpoints:"]
    lines.append(f"      - lb_endpoints:{'' if endpoints else ' []'}")
    for endpoint in endpoints:
        socket = f"{{address: {_quote(endpoint['host'])}, port_value: {endpoint['port']}}}"
        lines += [f"        # {_get_member_label(endpoint)}", *(f"        # {note}" for note in _make_notes(endpoint))]
        lines.append(f"        - endpoint: {{address: {{socket_address: {socket}}}}}")
    return _join_lines(lines)


_ENVOY = Template("""\
# etcd $title for Envoy. Use it alone (envoy -c FILE), or add it to your own static_resources.
static_resources:
  listeners:
  - name: $name
    address: {socket_address: {address: $host, port_value: $port}}
    filter_chains:
    - filters:
      - name: envoy.filters.network.tcp_proxy
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
          stat_prefix: $name
          cluster: $name
          max_connect_attempts: 3
          # A watch may be idle for long. TCP keepalive detects dead members.
          idle_timeout: 0s
  clusters:
  - name: $name
    type: $kind
    connect_timeout: 1s
    upstream_connection_options: {tcp_keepalive: {keepalive_time: 30, keepalive_interval: 10}}
    # Followers respond too, and forward writes to the leader.
    lb_policy: LEAST_REQUEST
    # Never use members that fail the checks, however few are left.
    common_lb_config: {healthy_panic_threshold: {value: 0}}
    close_connections_on_host_health_failure: true
    health_checks:
    # A member is removed after two failed checks. One check may take as long as an election, during which etcd
    # returns 503.
    - timeout: 2s
      interval: 1s
      no_traffic_interval: 1s
      unhealthy_threshold: 2
      healthy_threshold: 2
      http_health_check:
        path: $health
        retriable_statuses: [{start: 503, end: 504}]""")
# Clients connect to etcd with their own TLS, so the proxy forwards plain TCP. Only the checks use this transport.
_ENVOY_TLS = Template("""\
      transport_socket_match_criteria: {check: tls}
    transport_socket_matches:
    - name: check
      match: {check: tls}
      transport_socket:
        name: envoy.transport_sockets.tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            validation_context: {trusted_ca: {filename: $trusted}}
            tls_certificates:
            - {certificate_chain: {filename: $client}, private_key: {filename: $client}}""")


def render_dns(endpoints: Sequence[Endpoint], settings: RenderSettings) -> str:
    """Return a DNS zone file with a name and an SRV record for each endpoint, and the name ``etcd`` for all.

    Endpoints that were not reached are left out, because DNS has no health checks.
    """
    reached = [endpoint for endpoint in endpoints if endpoint["reached"]]
    labels = _make_unique(_make_label(settings, endpoint) for endpoint in reached)
    lines = [
        f"; Client endpoints of etcd {_get_title(settings)}. The name etcd has the addresses of all.",
        "; The SRV records also have the ports. If this zone is delegated, replace localhost. by your name server.",
        *(
            f"; Left out: {_get_member_label(endpoint)} ({_format_host_port(endpoint)}), {NOT_REACHED}."
            for endpoint in endpoints
            if not endpoint["reached"]
        ),
        f"$ORIGIN {settings.zone.rstrip('.')}.",
        "$TTL 30",
        f"@ IN SOA localhost. hostmaster {settings.serial} 300 60 86400 30",
        "@ IN NS localhost.",
    ]
    for label, endpoint in zip(labels, reached, strict=True):
        lines.append(f"{label} IN {_make_record(endpoint)} ; {_get_member_label(endpoint)}, port {endpoint['port']}")
    lines += _make_shared_records(reached)
    lines += [_make_srv_record(label, endpoint) for label, endpoint in zip(labels, reached, strict=True)]
    return _join_lines(lines)


def _make_shared_records(reached: Sequence[Endpoint]) -> list[str]:
    """Return the lines of the zone that give the name ``etcd`` the addresses of all these endpoints.

    A CNAME cannot be combined with other DNS records. So the first CNAME is used if no endpoint has an IP address, and
    all others become comments.
    """
    records = dict.fromkeys(_make_record(endpoint) for endpoint in reached)
    addresses = [record for record in records if not record.startswith("CNAME")]
    used = addresses or list(records)[:1]
    unused = [record for record in records if record not in used]
    return [f"; Not added to the name etcd, because a CNAME excludes other records: {record}" for record in unused] + [
        f"etcd IN {record}" for record in used
    ]


def _make_record(endpoint: Endpoint) -> str:
    """Return the type and the value of the DNS record for an endpoint's host, such as ``A 192.0.2.1``."""
    return {4: "A {}", 6: "AAAA {}", 0: "CNAME {}."}[_get_ip_version(endpoint["host"])].format(
        endpoint["host"].rstrip(".")
    )


def _make_srv_record(label: str, endpoint: Endpoint) -> str:
    """Return the SRV record of an endpoint, with a priority that prefers the leader.

    The target of an SRV record must not be an alias, so a DNS name is used directly, and not through ``label``.
    """
    service = "_etcd-client-ssl" if endpoint["scheme"] == "https" else "_etcd-client"
    priority = 0 if endpoint["leader"] else 10
    target = label if _get_ip_version(endpoint["host"]) else f"{endpoint['host'].rstrip('.')}."
    return f"{service}._tcp IN SRV {priority} 1 {endpoint['port']} {target}"


def _make_label(settings: RenderSettings, endpoint: Endpoint) -> str:
    """Return a DNS label for an endpoint from its member and its context, such as ``etcd-0-k8s-1``."""
    text = f"{endpoint['member'].removeprefix(f'{settings.name}-')}-{endpoint['context']}".lower()
    return re.sub(r"[^a-z0-9]+", "-", text)[:60].strip("-")


def render_kubernetes(endpoints: Sequence[Endpoint], settings: RenderSettings) -> str:
    """Return the YAML of a Service and its EndpointSlices, through which another cluster reaches the etcd.

    Endpoints that were not reached are not ready, because nothing checks them later. Hosts that an EndpointSlice cannot
    contain, such as DNS names, are only named in comments.
    """
    fitting = [endpoint for endpoint in endpoints if _fits_endpoint_slice(endpoint["host"])]
    others = [endpoint for endpoint in endpoints if endpoint not in fitting]
    lines = [
        f"# etcd {_get_title(settings)} as a Service of another cluster, with a slice for each port and",
        "# address family. Delete slices of an earlier file that are not in this one.",
        *(
            f"# Left out, because a slice cannot contain it: "
            f"{', '.join([_get_member_label(endpoint), _format_host_port(endpoint), *_make_notes(endpoint)])}"
            for endpoint in others
        ),
        _SERVICE.substitute(name=_quote(settings.name), namespace=_quote(settings.namespace), port=_PORT),
    ]
    groups: dict[tuple[int, int], list[Endpoint]] = {}
    for endpoint in fitting:
        groups.setdefault((_get_ip_version(endpoint["host"]), endpoint["port"]), []).append(endpoint)
    for (family, port), members in groups.items():
        lines += _render_slice(settings, family, port, members)
    return _join_lines(lines)


_SERVICE = Template("""\
apiVersion: v1
kind: Service
metadata:
  name: $name
  namespace: $namespace
spec:
  # No selector: the slices are written here, not by Kubernetes.
  ipFamilyPolicy: PreferDualStack
  ports:
  - {name: client, port: $port, protocol: TCP}""")
_SLICE = Template("""\
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: $slice
  namespace: $namespace
  labels:
    kubernetes.io/service-name: $name
    endpointslice.kubernetes.io/managed-by: $owner
addressType: IPv$family
ports:
- {name: client, port: $port, protocol: TCP}
endpoints:""")


def _render_slice(settings: RenderSettings, family: int, port: int, members: Sequence[Endpoint]) -> list[str]:
    """Return the YAML lines of the EndpointSlice for the endpoints with one IP version and one port."""
    values = {"name": _quote(settings.name), "namespace": _quote(settings.namespace), "owner": MANAGED_BY}
    title = _quote(f"{settings.name}-ipv{family}-{port}")
    lines = [_SLICE.substitute(values, slice=title, family=family, port=port)]
    for endpoint in members:
        ready = "true" if endpoint["reached"] else "false"
        lines += [f"# {_get_member_label(endpoint)}", *(f"# {note}" for note in _make_notes(endpoint))]
        lines.append(f"- {{addresses: [{_quote(endpoint['host'])}], conditions: {{ready: {ready}}}}}")
    return lines


def _fits_endpoint_slice(host: str) -> bool:
    """Check whether an EndpointSlice may contain a host, which must be an IP address valid in every cluster."""
    if not _get_ip_version(host):
        return False
    address = ipaddress.ip_address(host)
    return not (address.is_loopback or address.is_link_local or address.is_multicast or address.is_unspecified)


def _get_ip_version(host: str) -> int:
    """Return 4 or 6 for an IP address, and 0 for a DNS name."""
    try:
        return ipaddress.ip_address(host).version
    except ValueError:
        return 0


def _format_host_port(endpoint: Endpoint) -> str:
    """Return ``host:port`` of an endpoint, with brackets around an IPv6 address."""
    host = endpoint["host"]
    return f"[{host}]:{endpoint['port']}" if _get_ip_version(host) == 6 else f"{host}:{endpoint['port']}"


def _make_url(endpoint: Endpoint) -> str:
    """Return the URL of an endpoint, as ``scheme://host:port``."""
    return f"{endpoint['scheme']}://{_format_host_port(endpoint)}"


def _uses_tls(endpoints: Sequence[Endpoint]) -> bool:
    """Check whether any of the endpoints uses HTTPS."""
    return any(endpoint["scheme"] == "https" for endpoint in endpoints)


def _get_title(settings: RenderSettings) -> str:
    """Return ``namespace/name`` of the etcd, for the first comment of a file."""
    return f"{settings.namespace}/{settings.name}"


def _get_member_label(endpoint: Endpoint) -> str:
    """Return the context and the member of an endpoint on one line, for a comment."""
    return " ".join(f"{endpoint['context']} {endpoint['member']}".split())


def _make_notes(endpoint: Endpoint) -> list[str]:
    """Return the comments which say that an endpoint is the leader, or was not reached."""
    return ([LEADER] if endpoint["leader"] else []) + ([] if endpoint["reached"] else [NOT_REACHED])


def _make_server_name(endpoint: Endpoint) -> str:
    """Return the name of an endpoint's server in HAProxy, as ``context.member``."""
    return _make_haproxy_name(f"{endpoint['context']}.{endpoint['member']}")


def _make_haproxy_name(text: str) -> str:
    """Replace the characters that HAProxy does not allow in a name by hyphens.

    Names of contexts may have any character.
    """
    return re.sub(r"[^\w.:-]", "-", text, flags=re.ASCII)


def _quote(text: str) -> str:
    """Quote a string for YAML."""
    return json.dumps(text)


def _make_unique(texts: Iterable[str]) -> list[str]:
    """Return the texts in their order, with ``-2``, ``-3`` and so on appended to repeated texts."""
    unique: list[str] = []
    for text in texts:
        numbered = (f"{text}-{number}" for number in itertools.count(2))
        unique.append(
            text if text not in unique else next(candidate for candidate in numbered if candidate not in unique)
        )
    return unique


def _join_lines(lines: Iterable[str]) -> str:
    """Join lines into the text of a file, with a newline after each line."""
    return "".join(f"{line}\n" for line in lines)


FORMATS: dict[str, Callable[[Sequence[Endpoint], RenderSettings], str]] = {
    "env": render_env,
    "haproxy": render_haproxy,
    "envoy": render_envoy,
    "dns": render_dns,
    "kubernetes": render_kubernetes,
}
