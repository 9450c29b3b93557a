# Private to this collection.
"""Wait until the operator works after a change: its Pods are updated, lead, and reconcile."""

from __future__ import annotations

import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.wait import wait_until
from .._kubeblocks.clusters import CLUSTERS
from .._kubeblocks.operator import list_operator_deployments
from .._module import Module
from .rules.rollout import Progress, get_progress

_RECONCILE_METRIC = re.compile(
    r'^controller_runtime_reconcile_total\{controller="([a-z]+)",result="[a-z_]+"\} ([0-9.e+]+)$', re.M
)
_PAUSE = 0.5


@dataclass
class RolloutStatus:
    """Describe the outcome of waiting for the operator after its update."""

    succeeded: bool = False
    # Whether there were no metrics or no databases, so that only the leader and the restarts show that it works.
    is_weak: bool = False
    seconds: dict[str, float] = field(default_factory=dict)  # step → when it was first seen to be complete
    missing: Sequence[str] = ()  # what was missing at the end


def watch_rollout(
    module: Module,
    client: Client,
    release: tuple[str, str],
    marked: Sequence[str],
    limits: Mapping[str, float],
    *,
    since: float,
) -> RolloutStatus:
    """Wait until the operator works with these contexts marked, or ``limits["watch"]`` seconds have passed.

    The operator works when its Deployments disable ``marked``, and their new Pods are ready, lead and reconcile. What
    is missing is displayed. A timeout raises no error: the returned status says whether the operator works. ``release``
    is the namespace and the name of its Helm release. The times of the steps are counted from ``since``, a time of the
    monotonic clock.

    Without metrics or databases, ``limits["sync"]`` seconds without a restart are taken as weak evidence that it works,
    because an operator that cannot fill its caches ends after that time.
    """
    status = RolloutStatus()
    stable_since = time.monotonic()
    restarts = -1

    def missing() -> list[str]:
        nonlocal stable_since, restarts
        try:
            progress = get_progress(read_rollout(client, *release), marked)
        except ApiError as problem:
            progress = Progress(
                (f"the control plane does not respond: {problem.reason}",), frozenset(), is_counted=True
            )
        now = time.monotonic()
        for step in progress.reached - status.seconds.keys():
            status.seconds[step] = round(now - since, 1)
        if progress.missing or progress.restarts != restarts:
            stable_since = now
            restarts = progress.restarts
        status.missing, status.is_weak = progress.missing, not progress.is_counted
        status.succeeded = not progress.missing and (progress.is_counted or now - stable_since >= limits["sync"])
        return [] if status.succeeded else list(progress.missing or ["it leads, but its metrics cannot be read"])

    wait_until(missing, limits["watch"], module.display, subject=f"{client.context}: operator", pause=_PAUSE)
    return status


def read_rollout(client: Client, namespace: str, release: str) -> dict[str, Any]:
    """Read the facts that show whether the operator works, for ``get_progress``.

    Returns its ``deployments``, their ``pods``, the names of the Pods that are ``leaders``, the sum of the ``restarts``
    of the operator's own containers, and the number of ``databases``. ``reconciled`` maps each controller to its number
    of reconciliations in the leading Pods, and is None without metrics. Raises ApiError.
    """
    pods = client.list(f"/api/v1/namespaces/{namespace}/pods", labels=f"app.kubernetes.io/instance={release}")
    leases = client.list(f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases")
    holders = [str(lease["spec"].get("holderIdentity") or "").rpartition("_")[0] for lease in leases]
    leaders = [pod for pod in pods if pod["metadata"]["name"] in holders]
    counts_per_pod = [_read_reconcile_counts(client, pod) for pod in leaders]
    known_counts = [counts for counts in counts_per_pod if counts is not None]
    deployments = list_operator_deployments(client, namespace, release)
    own = {each["name"] for body in deployments for each in body["spec"]["template"]["spec"]["containers"]}
    statuses = [each for pod in pods for each in pod["status"].get("containerStatuses") or []]
    return {
        "deployments": deployments,
        "pods": pods,
        "leaders": [pod["metadata"]["name"] for pod in leaders],
        "reconciled": {name: count for counts in known_counts for name, count in counts.items()}
        if known_counts
        else None,
        "restarts": sum(each["restartCount"] for each in statuses if each["name"] in own),
        "databases": len(client.list(CLUSTERS, metadata_only=True)),
    }


def _read_reconcile_counts(client: Client, pod: Mapping[str, Any]) -> dict[str, float] | None:
    """Return the number of reconciliations of each controller from a Pod's metrics, or None if that fails."""
    metadata = pod["metadata"]
    path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}:{_get_metrics_port(pod)}/proxy/metrics"
    try:
        text = client.get_text(path)
    except ApiError:
        return None
    counts: dict[str, float] = {}
    for controller, count in _RECONCILE_METRIC.findall(text):
        counts[controller] = counts.get(controller, 0.0) + float(count)
    return counts


def _get_metrics_port(pod: Mapping[str, Any]) -> str:
    """Return the port in an operator Pod's argument ``--metrics-bind-address``, or 8080 without that argument."""
    arguments = [argument for container in pod["spec"]["containers"] for argument in container.get("args") or []]
    ports = [argument.rpartition(":")[2] for argument in arguments if argument.startswith("--metrics-bind-address=")]
    return ports[0] if ports else "8080"
