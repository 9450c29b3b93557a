# Private to this collection.
"""Parse, check and format addresses, URLs and ranges of addresses."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import urlsplit


def format_host_port(address: Mapping[str, Any]) -> str:
    """Format the ``host`` and ``port`` of a dictionary as ``host:port``, with brackets around an IPv6 address."""
    host = str(address["host"])
    return f"[{host}]:{address['port']}" if ":" in host else f"{host}:{address['port']}"


_DNS_NAME = re.compile(r"(?=.{1,254}$)[a-z0-9][a-z0-9_-]{0,62}(\.[a-z0-9_-]{1,63})*\.?", re.IGNORECASE | re.ASCII)
_URL = re.compile(r"https?://(?:\[([0-9a-f]*:[0-9a-f:.]+)\]|([^\[\]:/?#@]+)):([0-9]{1,5})", re.IGNORECASE | re.ASCII)


def is_host(text: str) -> bool:
    """Return whether a text is an IP address or a DNS name, and nothing else.

    A cluster can return any text where an address is expected.
    """
    if _DNS_NAME.fullmatch(text):
        return True
    try:
        return "%" not in text and bool(ipaddress.ip_address(text))  # the part behind % could be anything
    except ValueError:
        return False


def is_ip(text: str) -> bool:
    """Return whether a text is an IPv4 or IPv6 address."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def is_local(host: str) -> bool:
    """Return whether a host name or address means something different in each cluster or on each node.

    Examples are the name of a Service, a name without a dot, and a loopback or link-local address.
    """
    if not is_ip(host):
        return host.rstrip(".").endswith((".svc", ".local", "localhost")) or "." not in host
    address = ipaddress.ip_address(host)
    return address.is_loopback or address.is_link_local or address.is_unspecified or address.is_multicast


def is_url(text: str) -> bool:
    """Return whether a text is ``http://host:port`` or ``https://host:port``, and nothing else."""
    match = _URL.fullmatch(text)
    return match is not None and is_host(match[1] or match[2]) and int(match[3]) < 2**16


def split_server(server: str) -> tuple[str, int]:
    """Return the host and the port in the URL of an API server.

    The default port is 443. Raises ValueError if the URL cannot be parsed.
    """
    parts = urlsplit(server)
    return parts.hostname or "", parts.port or 443


def find_server_problem(server: str) -> str:
    """Return why a text is no URL of an API server, or "" if it is one, such as ``https://[fd00::1]:6443``."""
    try:
        host, _port = split_server(server)
    except ValueError as problem:
        return str(problem)
    return "" if host and urlsplit(server).scheme == "https" else "it does not begin with https:// and a host"


Network = Any  # an IPv4Network or IPv6Network


def parse_networks(text: str) -> list[Network]:
    """Return the networks that make up a CIDR, a single address or a range ``first-last``.

    Raises ValueError if the text is invalid, and TypeError for a range from an IPv4 to an IPv6 address.
    """
    if "-" not in text:
        return [ipaddress.ip_network(text.strip(), strict=False)]
    first, last = (ipaddress.ip_address(part.strip()) for part in text.split("-"))
    return list(ipaddress.summarize_address_range(first, last))


def complete_range(text: str) -> str:
    """Turn a single address into a network such as ``10.0.0.1/32``, and return a range or CIDR as it is.

    MetalLB accepts a single address only as a network. Raises ValueError if a single address is invalid.
    """
    is_single = "-" not in text and "/" not in text
    return str(ipaddress.ip_network(text.strip())) if is_single else text


def is_in_ranges(address: str, ranges: Iterable[str]) -> bool:
    """Return whether an IP address is in one of these ranges or CIDRs.

    The result is False for a DNS name. Invalid ranges are ignored.
    """
    try:
        parsed = ipaddress.ip_address(address)
    except ValueError:
        return False
    return any(parsed in network for text in ranges if not find_range_problem(text) for network in parse_networks(text))


def find_range_problem(text: str) -> str:
    """Return why a text is not a valid range or CIDR, or "" if it is valid."""
    try:
        parse_networks(text)
    except (ValueError, TypeError) as problem:
        return str(problem)
    return ""
