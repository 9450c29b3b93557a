# Private to this collection.
"""Decides whether requests to an API server go through a proxy, by the rules of kubectl. Pure functions."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import unquote, urlsplit

from .networks import format_host_port, split_server


@dataclass(frozen=True)
class Proxy:
    """``user``: its name and password, separated by a colon. Empty if none is needed."""

    host: str
    port: int
    user: str = ""

    @property
    def url(self) -> str:
        return f"http://{format_host_port({'host': self.host, 'port': self.port})}"


def choose_proxy(server: str, proxy_url: str, environment: Mapping[str, str]) -> Proxy | None:
    """The proxy for requests to a server, None if they need none. ``proxy_url``: from the kubeconfig, which counts more
    than the environment. Raises ValueError if this kind of proxy is not supported."""
    host, port = split_server(server)
    text = proxy_url
    if not text and not _is_excluded(host, port, _get(environment, "NO_PROXY")):
        text = _get(environment, f"{urlsplit(server).scheme}_PROXY".upper())
    if not text:
        return None
    parts = urlsplit(text if "://" in text else f"http://{text}")
    try:
        proxy_port = parts.port or 80
    except ValueError:  # its text could have a part of the password
        raise ValueError(
            "the address of the proxy has no valid port. Write / and # in a password as %2F and %23"
        ) from None
    if parts.scheme != "http" or not parts.hostname:
        raise ValueError(f"a proxy of the kind {parts.scheme}:// is not supported. Use one with http://")
    user = f"{unquote(parts.username)}:{unquote(parts.password or '')}" if parts.username else ""
    return Proxy(parts.hostname, proxy_port, user)


def _get(environment: Mapping[str, str], name: str) -> str:
    return environment.get(name) or environment.get(name.lower()) or ""


def _is_excluded(host: str, port: int, no_proxy: str) -> bool:
    """Whether ``NO_PROXY`` excludes a host: by its name or address, a domain, a network, or all by ``*``."""
    address = _parse_address(host)
    if host == "localhost" or (address and address.is_loopback):
        return True
    return any(_matches(entry.strip().lower(), host.lower(), port) for entry in no_proxy.split(",") if entry.strip())


def _matches(entry: str, host: str, port: int) -> bool:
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
    try:
        return ipaddress.ip_address(text)
    except ValueError:
        return None
