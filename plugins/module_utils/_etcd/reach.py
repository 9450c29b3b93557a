# Private to this collection.
"""Test from the Pod of a member which addresses of an etcd answer, and how fast."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from .._kube.client import Client
from .._kube.networks import format_host_port
from .._kubeblocks.rules.engine import Target, Times
from .etcdctl import ADDRESSES, ETCD_CONTAINER

_SCRIPT = ADDRESSES + 'exec etcdctl "${secure[@]}" "$@"'
_UNITS = {"ns": 1e-6, "µs": 1e-3, "us": 1e-3, "ms": 1.0, "s": 1000.0}


def time_addresses(client: Client, namespace: str, pod: str, targets: Sequence[Target], seconds: float) -> Times:
    """Time a linearizable read through each of these addresses, with etcdctl in a member's Pod.

    Returns the milliseconds by ``host:port``, with None for an address that does not work. ``seconds`` limits the whole
    command. Raises ApiError.
    """
    urls = [f"{target['scheme']}://{format_host_port(target)}" for target in targets]
    options = ["--dial-timeout=1s", "--command-timeout=1500ms", f"--endpoints={','.join(urls)}"]
    arguments = ["bash", "-c", _SCRIPT, "bash", *options, "endpoint", "health", "-w", "json"]
    # etcdctl fails if one address does not respond, but its output has the results of the others.
    return parse_endpoint_health(client.execute(namespace, pod, ETCD_CONTAINER, arguments, seconds)[1], targets)


def parse_endpoint_health(output: str, targets: Sequence[Target]) -> Times:
    """Return the milliseconds that each target took, from the output of ``etcdctl endpoint health -w json``.

    The keys are ``host:port``, and a target that is missing or not healthy has None. The output may contain other
    lines.
    """
    entries: list[dict[str, Any]] = []
    for line in output.splitlines():
        with suppress(ValueError):
            parsed = json.loads(line)
            entries = parsed if isinstance(parsed, list) else entries
    times = {entry["endpoint"]: _parse_duration(entry["took"]) for entry in entries if _is_healthy(entry)}
    return {
        format_host_port(target): times.get(f"{target['scheme']}://{format_host_port(target)}") for target in targets
    }


def _is_healthy(entry: Mapping[str, Any]) -> bool:
    """Check whether an entry of ``etcdctl endpoint health`` shows an address that clients can use.

    A full database counts as healthy: it can be read, and clients must reach it to free space. So does an etcd that
    requires a user, because it refuses this read only after the quorum has answered.
    """
    error = str(entry.get("error", ""))
    return bool(entry.get("took")) and (bool(entry.get("health")) or error.endswith(("NOSPACE", "user name is empty")))


def _parse_duration(text: str) -> float:
    """Convert a duration below one minute as Go prints it, such as ``1.5s``, to milliseconds."""
    number = text.rstrip("nµums")
    return float(number) * _UNITS[text[len(number) :]]
