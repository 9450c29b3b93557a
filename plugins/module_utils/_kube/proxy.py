# Private to this collection.
"""Decide by the rules of kubectl whether requests to an API server go through an HTTP proxy.

The functions are pure.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import unquote, urlsplit

from .networks import format_host_port, split_server


@dataclass(frozen=True)
class Proxy:
    """Describe an HTTP proxy through which an API server is reached."""

    host: str
    port: int
    user: str = ""  # name:password, or empty if the HTTP proxy needs none

    @property
    def url(self) -> str:
        """Return the URL of the HTTP proxy, without user and password."""
        return f"http://{format_host_port({'host': self.host, 'port': self.port})}"


def choose_proxy(server: str, proxy_url: str, environment: Mapping[str, str]) -> Proxy | None:
    """Return the HTTP proxy for requests to the URL ``server``, or None if they need none.

    ``proxy_url`` comes from the kubeconfig, and takes precedence over ``HTTPS_PROXY``, ``HTTP_PROXY`` and ``NO_PROXY``
    in the environment. Raises ValueError if the URL of the HTTP proxy has an invalid port, or another scheme than
    ``http``.
    """
    host, port = split_server(server)
    text = proxy_url
    if not text and not _is_excluded(host, port, _get(environment, "NO_PROXY")):
        text = _get(environment, f"{urlsplit(server).scheme}_PROXY".upper())
    if not text:
        return None
    parts = urlsplit(text if "://" in text else f"http://{text}")
    try:
        proxy_port = parts.port or 80
    except ValueError:  # the text of this error could contain a part of the password
        raise ValueError(
            "the address of the proxy has no valid port. Write / and # in a password as %2F and %23"
        ) from None
    if parts.scheme != "http" or not parts.hostname:
        raise ValueError(f"a proxy of the kind {parts.scheme}:// is not supported. Use one with http://")
    user = f"{unquote(parts.username)}:{unquote(parts.password or '')}" if parts.username else ""
    return Proxy(parts.hostname, proxy_port, user)


def _get(environment: Mapping[str, str], name: str) -> str:
    """Return an environment variable by its name in upper case or else in lower case, or "" if neither is set."""
    return environment.get(name) or environment.get(name.lower()) or ""


def _is_excluded(host: str, port: int, no_proxy: str) -> bool:
    """Return whether a host is reached directly, because it is the local host or ``NO_PROXY`` excludes it."""
    address = _parse_address(host)
    if host == "localhost" or (address and address.is_loopback):
        return True
    return any(_matches(entry.strip().lower(), host.lower(), port) for entry in no_proxy.split(",") if entry.strip())


def _matches(entry: str, host: str, port: int) -> bool:
    """Return whether one entry of ``NO_PROXY`` covers a host and port.

    An entry is a name, a domain or an address, each with an optional port, or a network, or ``*`` for all hosts.
    """
    if entry == "*":
        return True
    address = _parse_address(host)
    if address and "/" in entry:
        try:
            return address in ipaddress.ip_network(entry, strict=False)
        except ValueError:
            return False
    name, separator, digits = entry.rpartition(":")
    if separator and digits.isdigit() and _parse_address(entry) is None:
        if int(digits) != port:
            return False
        entry = name
    entry = entry.strip("[]")
    if address:
        return address == _parse_address(entry)
    is_domain_only = entry.startswith((".", "*."))
    domain = entry.removeprefix("*").removeprefix(".")
    return host.endswith(f".{domain}") or (host == domain and not is_domain_only)


def _parse_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Return a text as an IP address, or None if it is not an IP address."""
    try:
        return ipaddress.ip_address(text)
    except ValueError:
        return None
