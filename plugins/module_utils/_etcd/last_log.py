# Private to this collection.
"""Read from the log of a member's Pod why etcd has ended."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kubeblocks.rules.members import get_pod_phase
from .etcdctl import ETCD_CONTAINER

# etcd ends with the first message if its member was removed from the member list, and the second if it lost its disk.
_REMOVED = "the member has been permanently removed from the cluster"
_BOOTSTRAPPED = "has already been bootstrapped"


def read_last_log(client: Client, pod: Mapping[str, Any]) -> str:
    """Return the last 200 lines of etcd's log in a Pod, or "" if they cannot be read.

    Unless the Pod is running, the last lines of the previous container are appended.
    """
    path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"
    # While this container runs, the log of the previous one is out of date.
    instances = (0,) if get_pod_phase(pod, ETCD_CONTAINER) == "Running" else (0, 1)
    return "".join(
        _read_log(client, f"{path}/log?container={ETCD_CONTAINER}&tailLines=200", last) for last in instances
    )


def _read_log(client: Client, path: str, last: int) -> str:
    """Return the log at an API path, from the previous container if ``last`` is 1, or "" after an error."""
    try:
        return client.get_text(path + ("&previous=true" if last else ""))
    except ApiError:
        return ""  # there is no previous container, or it never started


def read_start_failure(client: Client, pod: Mapping[str, Any]) -> str:
    """Return why etcd does not start in a Pod, according to its log.

    The result is "removed" if the member was removed from the member list, "bootstrapped" if it has lost its data, and
    otherwise "".
    """
    text = read_last_log(client, pod)
    return "removed" if _REMOVED in text else "bootstrapped" if _BOOTSTRAPPED in text else ""
