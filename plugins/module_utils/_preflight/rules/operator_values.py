# Private to this collection.
"""Check the user's Helm values for the chart of the operator.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..._findings.finding import Finding

_WHERE = "control plane"
# Keys that the role sets.
_MANAGED_KEYS = ("contexts", "contextsDisabled", "kubeConfig", "mountPath")


def check_operator_values(values: Mapping[str, Any], data_planes: Sequence[str]) -> list[Finding]:
    """Return failures for the user's Helm ``values`` of the operator that have a wrong type or set its contexts.

    Under ``multiCluster``, the keys ``contexts``, ``contextsDisabled``, ``kubeConfig`` and ``mountPath`` are refused
    even if they are empty, because they would override the Ansible role's values and could remove a mark. If they also
    have errors, such as a context that is not in ``data_planes``, those are reported instead.
    """
    multi_cluster = values.get("multiCluster")
    if not isinstance(multi_cluster, Mapping):  # another type is reported as values.shape
        multi_cluster = {}
    findings = [
        Finding(
            "values.shape", _WHERE, f"control_plane_values.{message}", impact, "Use the format of the chart's values"
        )
        for message, impact in _check_value_types(values)
    ]
    context_problems = _check_contexts(multi_cluster, data_planes)
    remediation = "Remove multiCluster from control_plane_values; the role sets it from the inventory"
    findings += [
        Finding("values.multi_cluster", _WHERE, f"control_plane_values.multiCluster: {message}", impact, remediation)
        for message, impact in context_problems
    ]
    if not context_problems and any(key in multi_cluster for key in _MANAGED_KEYS):
        listed = ", ".join(key for key in _MANAGED_KEYS if key in multi_cluster)
        impact = "it would override the role's values, move members to other contexts, and remove marks"
        message = f"control_plane_values.multiCluster sets {listed}"
        findings.append(Finding("values.multi_cluster_set", _WHERE, message, impact, remediation))
    return findings


def _check_value_types(values: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return a message and an impact for each value of a type that the chart does not accept.

    Only ``multiCluster``, ``image`` and ``image.imagePullSecrets`` are checked.
    """
    image = values.get("image") or {}
    secrets = image.get("imagePullSecrets") or [] if isinstance(image, Mapping) else []
    problems = [
        (f"{key} is not a mapping", "the chart cannot be rendered")
        for key in ("multiCluster", "image")
        if not isinstance(values.get(key) or {}, Mapping)
    ]
    if not isinstance(secrets, list) or any(not isinstance(entry, Mapping) or "name" not in entry for entry in secrets):
        problems.append(("image.imagePullSecrets is not a list of entries with a name", "Pods could not be created"))
    return problems


def _check_contexts(multi_cluster: Mapping[str, Any], data_planes: Sequence[str]) -> list[tuple[str, str]]:
    """Return a message and an impact for each error in the contexts that the values under ``multiCluster`` name.

    ``contexts`` and ``contextsDisabled`` are texts with commas. The errors are a name that has blanks around it, is
    repeated or is not in ``data_planes``, a disabled context that ``contexts`` lacks, and an empty ``kubeConfig``.
    """
    contexts = _split_names(multi_cluster.get("contexts"))
    disabled = _split_names(multi_cluster.get("contextsDisabled"))
    problems = [
        *_check_names("contexts", contexts, data_planes),
        *_check_names("contextsDisabled", disabled, data_planes),
        *(
            (f"contextsDisabled names {name!r}, which is not in contexts", "the operator does not start")
            for name in disabled
            if "contexts" in multi_cluster and name not in contexts
        ),
    ]
    if contexts and "kubeConfig" in multi_cluster and not multi_cluster["kubeConfig"]:
        problems.append(
            ("contexts are set, but kubeConfig is empty", "every context would lead to the control plane itself")
        )
    return problems


def _split_names(text: Any) -> list[str]:
    """Split a list of names at its commas, and keep the blanks, because KubeBlocks does not trim names either.

    Empty names are left out, and None gives an empty list.
    """
    return [name for name in str(text or "").split(",") if name]


def _check_names(key: str, names: Sequence[str], data_planes: Sequence[str]) -> list[tuple[str, str]]:
    """Return a message and an impact for each name that has blanks around it, is repeated or is no data plane.

    ``key`` is the Helm value that lists ``names``, such as ``contexts``, and begins each message.
    """
    problems = [
        (f"{key} has spaces around {name.strip()!r}", "KubeBlocks treats them as part of the name and does not start")
        for name in names
        if name != name.strip()
    ]
    problems += [
        (f"{key} names {name!r} more than once", "every request to this cluster would be sent twice")
        for name in sorted(set(names))
        if names.count(name) > 1
    ]
    return problems + [
        (f"{key} names {name.strip()!r}, which is not a data plane", "the operator does not start")
        for name in names
        if name.strip() not in data_planes
    ]
