# Private to this collection.
"""Decide whether the operator works, from its Deployments, Pods, leaders and metrics.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from ..._kube.ownership import is_being_deleted
from ..._kubeblocks.rules.operator import DISABLED_FLAG, get_arguments, get_flag


class RolloutStep(StrEnum):
    """Name the steps that the operator completes after a change of its marked contexts, in their order."""

    CONFIGURED = "configured"
    ROLLED_OUT = "rolled_out"
    LEADER = "leader"
    RECONCILES = "reconciles"


# These controllers watch the data planes. Seen with 1.0.2: they do nothing while the caches of one data plane cannot be
# filled.
CONTROLLERS = ("component", "instanceset")


@dataclass(frozen=True)
class Progress:
    """Describe how far the operator has come after a change of its marked contexts."""

    missing: tuple[str, ...]  # a message for each step that is not complete
    reached: frozenset[RolloutStep]
    is_counted: bool  # whether reconciliations could be counted, which needs metrics and at least one database
    restarts: int = 0  # the sum over the operator's containers


def get_progress(rollout: Mapping[str, Any], marked: Sequence[str]) -> Progress:
    """Return which steps of its rollout the operator has completed, and which are missing.

    The operator works when both Deployments have the list ``marked``, their new Pods are ready and lead, and the
    controllers have reconciled something. ``rollout`` is the result of ``read_rollout``.
    """
    deployments = rollout["deployments"]
    missing = []
    reached = set()
    outdated = [_get_name(body) for body in deployments if get_flag(get_arguments(body), DISABLED_FLAG) != list(marked)]
    if not deployments:
        missing.append("the operator's Deployments were not found")
    elif outdated:
        missing.append(f"the new list of marked contexts is missing in {', '.join(outdated)}")
    else:
        reached.add(RolloutStep.CONFIGURED)
    rolling = [_get_name(body) for body in deployments if not is_rolled_out(body)]
    if rolling:
        missing.append(f"{', '.join(rolling)}: new Pods are not ready")
    elif deployments:
        reached.add(RolloutStep.ROLLED_OUT)
    leaderless = [_get_name(body) for body in deployments if not _has_leader(body, rollout)]
    if leaderless:
        missing.append(f"{', '.join(leaderless)}: no new Pod is the leader yet")
    elif deployments:
        reached.add(RolloutStep.LEADER)
    # Without a database, the controllers have nothing to reconcile.
    reconcile_counts = rollout["reconciled"] if rollout["databases"] else None
    idle = [name for name in CONTROLLERS if reconcile_counts is not None and not reconcile_counts.get(name)]
    # Only reconciliations of the new Pods count, so the other steps must be complete first.
    if idle or missing:
        missing += [f"the controllers {', '.join(idle)} have not reconciled anything yet"] if idle else []
    elif reconcile_counts is not None:
        reached.add(RolloutStep.RECONCILES)
    return Progress(tuple(missing), frozenset(reached), reconcile_counts is not None, rollout["restarts"])


def is_rolled_out(deployment: Mapping[str, Any]) -> bool:
    """Return whether all Pods of a Deployment are up to date and ready, and no old Pod is left."""
    status = deployment.get("status", {})
    replicas = deployment["spec"].get("replicas", 1)
    return bool(
        status.get("observedGeneration") == deployment["metadata"]["generation"]
        and status.get("updatedReplicas", 0) == status.get("replicas", 0) == replicas
        and status.get("readyReplicas", 0) == replicas
    )


def _has_leader(deployment: Mapping[str, Any], rollout: Mapping[str, Any]) -> bool:
    """Return whether a Pod with the current arguments of the Deployment holds a leader's Lease.

    Only the Deployment's own containers are compared, because a service mesh may add others to the Pod. ``rollout`` has
    the operator's ``pods``, and the names of the Lease holders as ``leaders``. A Pod that is being deleted does not
    count.
    """
    names = {container["name"] for container in deployment["spec"]["template"]["spec"]["containers"]}
    current_pods = [
        pod["metadata"]["name"]
        for pod in rollout["pods"]
        if get_arguments({"spec": {"template": pod}}, names) == get_arguments(deployment) and not is_being_deleted(pod)
    ]
    own_pods = [name for name in current_pods if name.rpartition("-")[0].rpartition("-")[0] == _get_name(deployment)]
    return any(name in rollout["leaders"] for name in own_pods)


def _get_name(body: Mapping[str, Any]) -> str:
    """Return the name of a Kubernetes object."""
    return str(body["metadata"]["name"])
