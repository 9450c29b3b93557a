# Private to this collection.
"""Give the members of an etcd the Pod settings of the inventory, such as the priority class."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import collection_path
from .._kubeblocks.marks import read_unavailable_contexts
from .._kubeblocks.pod_annotations import remove_pod_annotations
from .._kubeblocks.rules.cluster_object import parse_database
from .._module import Module
from .rules.cluster_object import ETCD, PRIORITY, get_pod_settings, list_removed_annotations

_DEFINITIONS = collection_path("apps.kubeblocks.io/v1", "ComponentDefinition")
_MAY_CHANGE = {"apps.kubeblocks.io/skip-immutable-check": "true"}


def require_unmarked(module: Module, observed: Mapping[str, Any] | None, desired: Mapping[str, Any]) -> None:
    """Raise ModuleError if the Pod settings of an etcd would change while a member is in a marked cluster.

    ``observed`` and ``desired`` are Clusters, and ``observed`` is None for a new one, which passes. The operator would
    restart the other members, and that could stop writes.
    """
    if observed is None or get_pod_settings(observed) == get_pod_settings(desired):
        return
    database = parse_database(observed, ETCD)
    marked = read_unavailable_contexts(module.client(), module.spec.operator_namespace)
    if away := database.unavailable_members(marked):
        raise ModuleError(
            f"{database.key}: cannot change the settings of its Pods: {', '.join(away)} is in "
            "a marked cluster, and one more member away could stop writes. Run failback first. Until then, use the "
            "earlier inventory."
        )


def prepare_pod_settings(module: Module, observed: Mapping[str, Any] | None, desired: Mapping[str, Any]) -> bool:
    """Write the Pod settings that a Cluster cannot carry, and return whether the priority class has changed.

    ``observed`` is the existing Cluster or None, and ``desired`` is the new one, which is not written here. Annotations
    that are no longer desired are removed from the members, and the priority class is set in the ComponentDefinitions.
    Raises ApiError and ModuleError.
    """
    if observed:
        remove_pod_annotations(module, parse_database(observed, ETCD), list_removed_annotations(observed, desired))
    has_settings = any(get_pod_settings(each) for each in (observed, desired) if each)
    return has_settings and _set_priority_class(module.client(), desired)


def _set_priority_class(control: Client, cluster: Mapping[str, Any]) -> bool:
    """Write a Cluster's priority class into its ComponentDefinitions, and return whether any has changed.

    A Cluster has no field for the priority class, and the addon's chart has no value for it. So all etcds of one
    definition have the same priority class. All ComponentDefinitions whose names begin with the definition of the
    Cluster are patched. If the Cluster has no priority class, theirs is removed. Raises ApiError.
    """
    requested = get_pod_settings(cluster).get(PRIORITY)
    prefix = parse_database(cluster, ETCD).definition
    definitions = [body for body in control.list(_DEFINITIONS) if body["metadata"]["name"].startswith(prefix)]
    names = [body["metadata"]["name"] for body in definitions if body["spec"]["runtime"].get(PRIORITY) != requested]
    for name in names:
        control.patch(
            f"{_DEFINITIONS}/{name}",
            {"metadata": {"annotations": _MAY_CHANGE}, "spec": {"runtime": {PRIORITY: requested}}},
        )
    return bool(names)


def prepare_takeover(
    control: Client, _clients: object, cluster: Mapping[str, Any], _namespace: str
) -> Mapping[str, Any]:
    """Set the priority class of an etcd in the ComponentDefinitions of a new control plane.

    Without that, the new operator would replace the Pods of the members. Returns the Cluster unchanged. Nothing is
    written if the Cluster has no priority class or names no definition. Raises ApiError.
    """
    if PRIORITY in get_pod_settings(cluster) and parse_database(cluster, ETCD).definition:
        _set_priority_class(control, cluster)
    return cluster
