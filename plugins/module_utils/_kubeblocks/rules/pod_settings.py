# Private to this collection.
"""What a Pod needs in its spec to get a node and its images. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .operator import get_pull_secrets

PodSettings = dict[str, Any]  # fields of a Pod's spec
# Keep in sync with plugins/doc_fragments/_pods.py.
POD_OPTIONS: dict[str, Any] = {
    "pull_secrets": {"type": "list", "elements": "str", "default": [], "no_log": False},
    "tolerations": {"type": "list", "elements": "dict", "default": []},
    "node_selector": {"type": "dict", "default": {}},
    "priority_class": {"type": "str", "default": ""},
}

_COPIED_FIELDS = ("imagePullSecrets", "nodeSelector", "priorityClassName", "serviceAccountName", "tolerations")
# In other clusters, the other fields may name something that does not exist.
_PORTABLE_FIELDS = ("imagePullSecrets", "tolerations")


def copy_pod_settings(spec: Mapping[str, Any]) -> PodSettings:
    """The fields of a Pod's spec that decide whether its images can be pulled, and which nodes it can use.

    Affinity to other Pods is left out: it may keep a Pod away from the only node, because the operator is there.
    """
    settings = {field: spec[field] for field in _COPIED_FIELDS if spec.get(field)}
    node_affinity = (spec.get("affinity") or {}).get("nodeAffinity")
    return settings | ({"affinity": {"nodeAffinity": node_affinity}} if node_affinity else {})


def make_settings_from_values(values: Mapping[str, Any]) -> PodSettings:
    """The settings of the operator's Pods before it is installed. ``values``: the user's, for the operator's chart."""
    spec = {field: values.get(field) for field in ("affinity", "nodeSelector", "tolerations")}
    return copy_pod_settings({**spec, "imagePullSecrets": _make_references(get_pull_secrets(values))})


def make_pod_settings(options: Mapping[str, Any]) -> PodSettings:
    """For a Pod in a data plane. ``options``: with POD_OPTIONS."""
    settings = {
        "imagePullSecrets": _make_references(options["pull_secrets"]),
        "tolerations": [dict(each) for each in options["tolerations"]],
        "nodeSelector": {name: _format_label(value) for name, value in options["node_selector"].items()},
        "priorityClassName": options["priority_class"],
    }
    return {field: value for field, value in settings.items() if value}


def adapt_pod_settings(
    operator: Mapping[str, Any], options: Mapping[str, Any], *, in_control_plane: bool
) -> PodSettings:
    """For a temporary Pod, from the settings of the operator's Pods and from POD_OPTIONS."""
    own = make_pod_settings(options)
    adapted = {**operator, **_select_portable(own)} if in_control_plane else _select_portable(operator) | own
    inherited = [each for each in operator.get("tolerations", []) if each not in own.get("tolerations", [])]
    return adapted | ({"tolerations": [*inherited, *own["tolerations"]]} if "tolerations" in own else {})


def _select_portable(settings: Mapping[str, Any]) -> PodSettings:
    return {field: value for field, value in settings.items() if field in _PORTABLE_FIELDS}


def _format_label(value: object) -> str:
    """YAML makes other types of true and 1."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def _make_references(secrets: Sequence[str]) -> list[dict[str, str]]:
    return [{"name": secret} for secret in secrets]


def is_scheduled(settings: Mapping[str, Any]) -> bool:
    """Whether they say where a Pod runs, or which one has to yield."""
    return any(settings.get(field) for field in ("nodeSelector", "tolerations", "priorityClassName"))
