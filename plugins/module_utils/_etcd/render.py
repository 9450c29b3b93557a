# Private to this collection.
"""Render the endpoints of an etcd for a shell and for HAProxy.

An endpoint is a dictionary with ``member`` (name of the Pod), ``context``, ``host`` (address or DNS name), ``port``,
``scheme`` (http or https), ``leader`` and ``reached``. The leader comes first, and members in marked clusters are left
out. Each format describes what it does with an endpoint that was not reached. The functions are pure.
"""

from __future__ import annotations

import ipaddress
import itertools
import re
import shlex
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from .._kubeblocks.rules.engine import RenderSettings
from .._kubeblocks.rules.tls import CLIENT, TRUSTED
from .rules.cluster_object import ETCD

Endpoint = Mapping[str, Any]

NOT_REACHED = "not reachable when this was written"
LEADER = "the leader when this was written"
# This path returns 200 after a linearizable read. A full database counts as healthy, because all members have that
# alarm at once, and clients must reach them to free space.
_HEALTH = "/health?exclude=NOSPACE"


def render_env(endpoints: Sequence[Endpoint], settings: RenderSettings) -> str:
    """Return the text of a file for a shell or systemd that sets and exports ``ETCDCTL_ENDPOINTS``.

    With HTTPS, it also sets ``ETCDCTL_CACERT``, ``ETCDCTL_CERT`` and ``ETCDCTL_KEY``. Endpoints that were not reached
    come last, because etcdctl tries the endpoints in order.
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
    """Return ``context member`` of an endpoint for a comment, with each run of whitespace replaced by one space."""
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
}
