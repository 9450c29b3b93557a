# Private to this collection.
"""Reads why etcd ended in the Pod of a member."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.rules.members import get_pod_phase
from .etcdctl import ETCD_CONTAINER

# etcd's last log lines: of a member that was removed from the member list, and of one that lost its disk.
_REMOVED = "the member has been permanently removed from the cluster"
_BOOTSTRAPPED = "has already been bootstrapped"


def read_last_log(client: Client, pod: Mapping[str, Any]) -> str:
    """The last lines of etcd, also of the container before the present one. Empty if there are none."""
    path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"
    # While this container runs, the log of the previous one is out of date.
    instances = (0,) if get_pod_phase(pod, ETCD_CONTAINER) == "Running" else (0, 1)
    return "".join(
        _read_log(client, f"{path}/log?container={ETCD_CONTAINER}&tailLines=200", last) for last in instances
    )


def _read_log(client: Client, path: str, last: int) -> str:
    try:
        return client.get_text(path + ("&previous=true" if last else ""))
    except ApiError:
        return ""  # there is no previous container, or it never started


def read_start_failure(client: Client, pod: Mapping[str, Any]) -> str:
    text = read_last_log(client, pod)
    return "removed" if _REMOVED in text else "bootstrapped" if _BOOTSTRAPPED in text else ""
