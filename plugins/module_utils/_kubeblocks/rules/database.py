# Private to this collection.
"""Describe a database, the names of its members and their placement."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kube.release_series import CURRENT, ReleaseSeries

COMPONENT_LABEL = "apps.kubeblocks.io/component-name"
POD_NAME_LABEL = "apps.kubeblocks.io/pod-name"
PLACEMENT_ANNOTATION = "apps.kubeblocks.io/multi-cluster-placement"
# Kind → apiVersion of the objects in the control plane that own those in the data planes.
OWNER_KINDS = {"Component": "apps.kubeblocks.io/v1", "InstanceSet": "workloads.kubeblocks.io/v1"}
UNIQUE_KEY = "apps.kubeblocks.io/multi-cluster-service-placement"
UNIQUE = "unique"


def get_pod_of_claim(metadata: Mapping[str, Any], default: str = "data") -> str:
    """Return the name of the Pod that a PersistentVolumeClaim belongs to, from the metadata of the claim.

    The labels are preferred, because the name alone is ambiguous: ``data-b-etcd-0`` could belong to the Cluster ``b``
    or to ``data-b``. ``default`` is the name of the claim's template if the claim has no labels, because it was made by
    hand.
    """
    labels = metadata.get("labels") or {}
    template = labels.get("apps.kubeblocks.io/vct-name", default)
    return str(labels.get(POD_NAME_LABEL) or metadata["name"].removeprefix(f"{template}-"))


def is_unique(service: Mapping[str, Any]) -> bool:
    """Return whether an entry in a component's ``services`` gives each member a Service in its own context only.

    All other Services exist in every context of the placement.
    """
    return bool(service.get("podService")) and (service.get("annotations") or {}).get(UNIQUE_KEY) == UNIQUE


@dataclass(frozen=True)
class Database:
    """Describe one database, which is a component of a Cluster, and derive the names and places of its members."""

    namespace: str
    name: str  # the name of the Cluster
    component: str
    placement: Sequence[str] = ()  # the contexts, in the order of the members
    replicas: int = 0  # the number of members
    offline: Sequence[str] = ()  # the Pods that are offline, and whose ordinals are skipped
    has_unique_services: bool = False  # whether the Service of each member exists only in the member's context
    definition: str = ""  # the name of its ComponentDefinition, by which its engine is known
    series: ReleaseSeries = CURRENT  # the release series of its KubeBlocks

    @property
    def pods(self) -> list[str]:
        """Return the names of the members' Pods in the order of their ordinals, without the Pods that are offline."""
        names = [f"{self.name}-{self.component}-{ordinal}" for ordinal in range(self.replicas + len(self.offline))]
        return [name for name in names if name not in self.offline][: self.replicas]

    def get_context(self, pod: str) -> str:
        """Return the context in which a member runs, or "" if the database has no placement.

        The member with the ordinal N goes to entry N modulo the length of the placement. Only the number at the end of
        ``pod`` is used, so the result does not show that such a member exists.
        """
        return self.placement[int(pod.rpartition("-")[2]) % len(self.placement)] if self.placement else ""

    def get_service(self, pod: str) -> str:
        """Return the name of the Service that KubeBlocks makes for a member.

        That is the name of the Pod, with the ``peer_infix`` of the release series, if any, before the ordinal.
        """
        return pod.replace(self.workload, self.workload + self.series.peer_infix, 1)

    def members_in(self, context: str) -> list[str]:
        """Return the names of the members that the placement puts into this context."""
        return [pod for pod in self.pods if self.get_context(pod) == context]

    def is_observable_in(self, context: str) -> bool:
        """Return whether the database has members in this context, and also members elsewhere that can observe them."""
        return 0 < len(self.members_in(context)) < self.replicas

    def unavailable_members(self, marked: Collection[str]) -> list[str]:
        """Return the names of the members that are in the marked contexts."""
        return [pod for pod in self.pods if self.get_context(pod) in marked]

    @property
    def key(self) -> str:
        """Return the name of the database in results, messages and records, such as ``postgresql/db``.

        The form is ``namespace/name``. A space and the component follow, unless the component has a name that this
        collection gives: etcd or postgresql.
        """
        name = f"{self.namespace}/{self.name}"
        return name if self.component in ("etcd", "postgresql") else f"{name} {self.component}"

    @property
    def labels(self) -> dict[str, str]:
        """Return the labels that KubeBlocks puts on all objects of the database.

        They are ``managed-by``, ``instance`` with the name of the Cluster, and ``component-name``, each with its
        prefix.
        """
        return {
            "app.kubernetes.io/managed-by": "kubeblocks",
            "app.kubernetes.io/instance": self.name,
            COMPONENT_LABEL: self.component,
        }

    @property
    def workload(self) -> str:
        """Return the name of the database's Component and InstanceSet in KubeBlocks, such as ``db-postgresql``.

        This is also the value of the label by which this collection finds its own objects of the database.
        """
        return f"{self.name}-{self.component}"
