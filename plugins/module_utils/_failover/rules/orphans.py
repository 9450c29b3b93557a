# Private to this collection.
"""Find orphans: objects in a returned context that their Cluster no longer has.

Objects that all members share exist in every context of a placement, even without a member there. A member stays where
it is if the placement is reordered. Neither of these is an orphan. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..._kubeblocks.rules.database import (
    COMPONENT_LABEL,
    PLACEMENT_ANNOTATION,
    POD_NAME_LABEL,
    Database,
    get_pod_of_claim,
)
from ..._kubeblocks.rules.services import DATABASE_LABEL

# Objects with this label are kept.
ADOPTED_LABEL = {"kubeblocks.multicluster/adopted": "true"}
KUBEBLOCKS_LABEL = {"app.kubernetes.io/managed-by": "kubeblocks"}
# In KubeBlocks 0.9, the Service and the ConfigMap of an InstanceSet only have this label.
INSTANCE_SET_LABEL = {"workloads.kubeblocks.io/managed-by": "InstanceSet"}
# Kind → apiVersion, in the order of deletion: addresses first, data last.
KINDS = {
    "Service": "v1",
    "Pod": "v1",
    "ConfigMap": "v1",
    "Secret": "v1",
    "RoleBinding": "rbac.authorization.k8s.io/v1",
    "ServiceAccount": "v1",
    "PersistentVolumeClaim": "v1",
}
CLAIM_KIND = "PersistentVolumeClaim"
_MEMBER_KINDS = ("Pod", CLAIM_KIND)
_NO_MEMBERS = "its database was deleted"
# KubeBlocks creates one object of each of these kinds for all Clusters of a definition in a namespace. The object has
# the labels of the Cluster that updated it last.
SHARED_KINDS = ("RoleBinding", "ServiceAccount")
_INSTANCE = "app.kubernetes.io/instance"
_WORKLOAD = "workloads.kubeblocks.io/instance"


@dataclass(frozen=True)
class Cluster:
    """Describe a Cluster of the control plane by its placement and its components."""

    placement: Sequence[str] = ()
    # By name. Here ``replicas`` is the number of possible ordinals, which includes members that are offline.
    components: Mapping[str, Database] = field(default_factory=dict)


@dataclass(frozen=True)
class Orphan:
    """Name an object in a data plane that its Cluster no longer has, and say why it is an orphan."""

    kind: str
    namespace: str
    name: str
    reason: str
    uid: str = ""

    @property
    def key(self) -> str:
        """Return the ``namespace/name`` of the orphan."""
        return f"{self.namespace}/{self.name}"

    def __str__(self) -> str:
        return f"{self.kind} {self.key}"


def find_orphans(objects: Iterable[Mapping[str, Any]], clusters: Mapping[str, Cluster], context: str) -> list[Orphan]:
    """Return the orphans among the objects of one context, in the order in which they can be deleted.

    An object is an orphan if its Cluster, component or member no longer exists, or the Cluster's placement no longer
    has this context.

    Each object needs ``kind`` and ``metadata``, and a Service also its ``spec``. ``clusters`` has the Clusters of the
    control plane by ``namespace/name``. ``context`` is the name by which the operator knows the context. Adopted
    objects are never orphans, and neither are objects whose placement annotation does not name this context.
    """
    orphans = [_make_orphan(body, reason) for body in objects if (reason := _find_reason(body, clusters, context))]
    order = list(KINDS)
    return sorted(orphans, key=lambda orphan: (order.index(orphan.kind), orphan.key))


def _make_orphan(body: Mapping[str, Any], reason: str) -> Orphan:
    """Return an Orphan with the kind, namespace, name and UID of an object, and the given reason."""
    metadata = body["metadata"]
    return Orphan(body["kind"], metadata["namespace"], metadata["name"], reason, metadata["uid"])


def find_remains(
    objects: Mapping[str, Sequence[Mapping[str, Any]]], clusters: Mapping[str, Cluster], kept: str
) -> dict[str, list[Orphan]]:
    """Return what deleted Clusters have left in the data planes, as a list of orphans for each context.

    Contexts without such objects are left out. A Cluster that still has a Pod or a volume in any context keeps all its
    objects. Kinds that Clusters share stay too, because a Cluster that is not taken over yet may need them.

    ``objects`` maps every data plane to its objects as for ``find_orphans``, and to this collection's Services for
    clients. The Services of the workload ``kept`` (``namespace/name``) stay, because that database may be created again
    for the same clients.
    """
    members = [body for bodies in objects.values() for body in bodies if body["kind"] in _MEMBER_KINDS]
    in_use = {"", *clusters, *map(_get_cluster, members)}
    served = {kept, *map(_get_workload, members)}
    served |= {
        f"{database.namespace}/{database.workload}"
        for cluster in clusters.values()
        for database in cluster.components.values()
    }
    found = {}
    for context, bodies in objects.items():
        own = [body for body in bodies if _get_cluster(body) not in in_use and body["kind"] not in SHARED_KINDS]
        found[context] = find_orphans(own, clusters, context)
        found[context] += [_make_orphan(body, _NO_MEMBERS) for body in bodies if _get_served(body) not in ("", *served)]
    return {context: orphans for context, orphans in found.items() if orphans}


def _get_served(body: Mapping[str, Any]) -> str:
    """Return the workload to which a Service for clients leads, as ``namespace/name``, or "" for other objects."""
    metadata = body["metadata"]
    workload = (metadata.get("labels") or {}).get(DATABASE_LABEL, "")
    return f"{metadata['namespace']}/{workload}" if workload else ""


def _get_workload(body: Mapping[str, Any]) -> str:
    """Return ``namespace/cluster-component``, the workload of a Pod or a volume, from the object's labels."""
    return f"{_get_cluster(body)}-{(body['metadata'].get('labels') or {}).get(COMPONENT_LABEL, '')}"


def _get_cluster(body: Mapping[str, Any]) -> str:
    """Return the ``namespace/name`` of the Cluster in an object's labels, or "" if they name no Cluster."""
    metadata = body["metadata"]
    name = (metadata.get("labels") or {}).get(_INSTANCE, "")
    return f"{metadata['namespace']}/{name}" if name else ""


def _find_reason(body: Mapping[str, Any], clusters: Mapping[str, Cluster], context: str) -> str:
    """Return why an object is an orphan, or "" if it is not an orphan or that is uncertain.

    An orphan's Cluster, component or member no longer exists, or its Cluster is no longer placed in ``context``.
    ``clusters`` is keyed by ``namespace/name``. An object is no orphan if it is adopted, if its placement annotation
    lacks ``context``, or if it is of a shared kind that a Cluster of its namespace still needs there.
    """
    metadata = body["metadata"]
    labels = metadata.get("labels") or {}
    namespace = metadata["namespace"]
    # The operator records the placement in an annotation. Objects without it were created by another operator, such as
    # one in this cluster.
    contexts = (metadata.get("annotations") or {}).get(PLACEMENT_ANNOTATION, "").split(",")
    if context not in contexts or ADOPTED_LABEL.items() <= labels.items():
        return ""
    if body["kind"] in SHARED_KINDS and any(
        context in cluster.placement for cluster in _select_namespace(clusters, namespace)
    ):
        return ""
    if _INSTANCE not in labels:
        return _find_workload_reason(labels.get(_WORKLOAD, ""), _select_namespace(clusters, namespace), context)
    name = labels[_INSTANCE]
    cluster = clusters.get(f"{namespace}/{name}")
    if cluster is None:
        return f"its Cluster {name} was deleted"
    if context not in cluster.placement:
        return f"its Cluster {name} has no member here"
    return _find_component_reason(body, labels.get(COMPONENT_LABEL, ""), cluster)


def _select_namespace(clusters: Mapping[str, Cluster], namespace: str) -> list[Cluster]:
    """Return the Clusters that are in one namespace, from a mapping by ``namespace/name``."""
    return [cluster for key, cluster in clusters.items() if key.partition("/")[0] == namespace]


def _find_workload_reason(workload: str, clusters: Iterable[Cluster], context: str) -> str:
    """Return why an object that is labelled only with its workload is an orphan, or "" if it is not.

    It is one unless a Cluster among ``clusters`` has this ``workload`` (``cluster-component``) and is placed in
    ``context``. The result is "" for an empty ``workload``. The headless Service is such an object.
    """
    owners = [
        cluster for cluster in clusters if workload in [database.workload for database in cluster.components.values()]
    ]
    if not workload or any(context in cluster.placement for cluster in owners):
        return ""
    return f"the Cluster of {workload} has no member here" if owners else f"its component {workload} was deleted"


def _find_component_reason(body: Mapping[str, Any], component: str, cluster: Cluster) -> str:
    """Return why an object is an orphan if its component or its member no longer exists, and otherwise "".

    The member no longer exists if its ordinal is not below the component's ``replicas``. An empty ``component`` means
    that the object belongs to the whole Cluster, and gives "".
    """
    if not component:  # the object belongs to the whole Cluster
        return ""
    database = cluster.components.get(component)
    if database is None:
        return f"its component {component} was deleted"
    ordinal = _get_ordinal(get_pod_name(body), database)
    if ordinal is None or ordinal < database.replicas:
        return ""
    return f"{database.workload} has no member {ordinal} any more"


def get_pod_name(body: Mapping[str, Any]) -> str:
    """Return the name of the member's Pod that a Pod, Service or volume belongs to, or "" for shared objects.

    The result is also "" for other kinds. For a volume without the labels of KubeBlocks, it is the name of the claim.
    """
    metadata = body["metadata"]
    kind = body["kind"]
    if kind == "Pod":
        return str(metadata["name"])
    if kind == "Service":
        return str(((body.get("spec") or {}).get("selector") or {}).get(POD_NAME_LABEL, ""))
    if kind == CLAIM_KIND:
        return get_pod_of_claim(metadata, default="")  # no volume is an orphan on a guess
    return ""


def _get_ordinal(pod: str, database: Database) -> int | None:
    """Return the N of a Pod name ``<workload>-N`` of this database, or None if the name has another form.

    Members of instance templates have such other names.
    """
    number = pod.removeprefix(f"{database.workload}-")
    return int(number) if number != pod and number.isdecimal() else None
