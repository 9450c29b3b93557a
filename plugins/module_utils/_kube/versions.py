# Private to this collection.
"""Parse and compare version numbers."""

from __future__ import annotations

import re


def parse_minor(version: str) -> tuple[int, int]:
    """Return the major and the minor number of a version, or (0, 0) if the text is not a version."""
    match = re.match(r"v?(\d+)\.(\d+)", version)
    return (int(match[1]), int(match[2])) if match else (0, 0)


def parse_version(version: str) -> tuple[int, ...]:
    """Return the three numbers of a version such as ``1.0.2``, or () if it does not begin with three numbers."""
    match = re.match(r"v?(\d+)\.(\d+)\.(\d+)", version)
    return tuple(map(int, match.groups())) if match else ()


def is_full_version(version: str) -> bool:
    """Return whether a version begins with three numbers and has no ``v``, such as ``1.0.2``.

    The names of KubeBlocks' charts and files have the version in this form.
    """
    return re.match(r"\d+\.\d+\.\d+", version) is not None


def supports_ip_mode(version: str) -> bool:
    """Return whether a version of Kubernetes supports ``ipMode`` in Services, as 1.30 and newer do.

    With that field, nodes can be kept from intercepting packets to the address of a load balancer. The result is False
    if the version cannot be parsed.
    """
    return parse_minor(version) >= (1, 30)
