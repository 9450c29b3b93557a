# Private to this collection.
"""A database, its members and their placement."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kube.lines import CURRENT, Line

COMPONENT_LABEL = "apps.kubeblocks.io/component-name"
POD_NAME_LABEL = "apps.kubeblocks.io/pod-name"
PLACEMENT_ANNOTATION = "apps.kubeblocks.io/multi-cluster-placement"
# Kind → apiVersion of the objects in the control plane that own those in the data planes.
OWNER_KINDS = {"Component": "apps.kubeblocks.io/v1", "InstanceSet": "workloads.kubeblocks.io/v1"}
UNIQUE_KEY, UNIQUE = "apps.kubeblocks.io/multi-cluster-service-placement", "unique"


def get_pod_of_claim(metadata: Mapping[str, Any], default: str = "data") -> str:
    """The Pod whose volume a PersistentVolumeClaim is. Its name alone is ambiguous: ``data-b-etcd-0`` could belong to
    Cluster ``b``, or to ``data-b``. ``default``: its template if it has no labels, because it was made by hand."""
    labels = metadata.get("labels") or {}
    template = labels.get("apps.kubeblocks.io/vct-name", default)
    return str(labels.get(POD_NAME_LABEL) or metadata["name"].removeprefix(f"{template}-"))


def is_unique(service: Mapping[str, Any]) -> bool:
    """``service``: of a component in the spec of a Cluster. Others exist in all contexts of the placement."""
    return bool(service.get("podService")) and (service.get("annotations") or {}).get(UNIQUE_KEY) == UNIQUE


@dataclass(frozen=True)
class Database:
    """A component of a Cluster: its names, the contexts of its placement, its number of members, the
    Pods that are offline and whose ordinals are skipped, and whether each member has a Service only in its context.
    ``definition``: its ComponentDefinition, by which its engine is known. ``line``: of its KubeBlocks."""

    namespace: str
    name: str
    component: str
    placement: Sequence[str] = ()
    replicas: int = 0
    offline: Sequence[str] = ()
    has_unique_services: bool = False
    definition: str = ""
    line: Line = CURRENT

    @property
    def pods(self) -> list[str]:
        names = [f"{self.name}-{self.component}-{ordinal}" for ordinal in range(self.replicas + len(self.offline))]
        return [name for name in names if name not in self.offline][: self.replicas]

    def get_context(self, pod: str) -> str:
        """The context of a member: the member with ordinal N goes to entry N modulo the length of the placement."""
        return self.placement[int(pod.rpartition("-")[2]) % len(self.placement)] if self.placement else ""

    def get_service(self, pod: str) -> str:
        """The name of the Service that KubeBlocks makes for a member."""
        return pod.replace(self.workload, self.workload + self.line.peer_infix, 1)

    def members_in(self, context: str) -> list[str]:
        return [pod for pod in self.pods if self.get_context(pod) == context]

    def is_observable_in(self, context: str) -> bool:
        """Whether it has members in a context, and others elsewhere that can observe them."""
        return 0 < len(self.members_in(context)) < self.replicas

    def unavailable_members(self, marked: Collection[str]) -> list[str]:
        """The members in marked contexts."""
        return [pod for pod in self.pods if self.get_context(pod) in marked]

    @property
    def key(self) -> str:
        """Its name in results, messages and records. The component is left out where this collection has named it."""
        name = f"{self.namespace}/{self.name}"
        return name if self.component in ("etcd", "postgresql") else f"{name} {self.component}"

    @property
    def labels(self) -> dict[str, str]:
        """KubeBlocks' labels on all objects of the component."""
        return {
            "app.kubernetes.io/managed-by": "kubeblocks",
            "app.kubernetes.io/instance": self.name,
            COMPONENT_LABEL: self.component,
        }

    @property
    def workload(self) -> str:
        """Value of this collection's own label, and name of the workload in KubeBlocks."""
        return f"{self.name}-{self.component}"
