# Private to this collection.
"""Gives the members of an etcd the settings of all Pods."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.errors import ModuleError
from .._kube.objects import collection_path
from .._kubeblocks.marks import read_unavailable_contexts
from .._kubeblocks.rules.cluster_object import parse_database
from .._module import Module
from .rules.cluster_object import ETCD, get_settings_id

_DEFINITIONS = collection_path("apps.kubeblocks.io/v1", "ComponentDefinition")
_MAY_CHANGE = {"apps.kubeblocks.io/skip-immutable-check": "true"}


def require_unmarked(module: Module, observed: Mapping[str, Any] | None, desired: Mapping[str, Any]) -> None:
    """Raises ModuleError if the operator would restart members while others are away."""
    if observed is None or get_settings_id(observed) == get_settings_id(desired):
        return
    database = parse_database(observed, ETCD)
    marked = read_unavailable_contexts(module.client(), module.params["operator_namespace"])
    if away := database.unavailable_members(marked):
        raise ModuleError(
            f"{database.key}: cannot change its node selector, tolerations or priority class: {', '.join(away)} is in "
            "a marked cluster, and one more member away could stop writes. Run failback first. Until then, use the "
            "earlier inventory."
        )


def set_priority_class(module: Module, definition: str) -> None:
    """A Cluster has no field for it, and the addon's chart no value. So all etcds of a definition have the same.
    ``definition``: its name, or the beginning of that. Raises ApiError."""
    client, requested = module.client(), module.params["priority_class"]
    for body in client.list(_DEFINITIONS):
        name = body["metadata"]["name"]
        if name.startswith(definition) and body["spec"]["runtime"].get("priorityClassName", "") != requested:
            spec = {"runtime": {"priorityClassName": requested or None}}
            client.patch(f"{_DEFINITIONS}/{name}", {"metadata": {"annotations": _MAY_CHANGE}, "spec": spec})
