# Private to this collection.
"""Checks whether the nodes and quotas of a cluster have room for all Pods, and whether it has what these name. Pure
functions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kube.nodes import is_tolerated
from ..._kube.quantities import parse_quantity
from ..._report import FAIL, WARN, Finding, format_size, shorten_list

_RESOURCES = ("cpu", "memory")
OPENSHIFT_RULE = "nonroot-v2"  # the SecurityContextConstraints that allow any user but root


@dataclass(frozen=True)
class Demand:
    """``count`` Pods of one ``kind``, in words. ``spec``: of each."""

    kind: str
    namespace: str
    count: int
    spec: Mapping[str, Any]

    @property
    def each(self) -> Counter[str]:
        """What one of them counts in a quota, in thousandths."""
        total = Counter({"pods": 1000})
        for container in self.spec["containers"]:
            resources = container.get("resources") or {}
            limits, requests = (_get_section(resources, name) for name in ("limits", "requests"))
            for name in _RESOURCES:
                total[f"requests.{name}"] += _count(requests.get(name, limits.get(name)))
                total[f"limits.{name}"] += _count(limits.get(name))
        return total


def _get_section(resources: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """Another check reports resources of another form."""
    return resources[name] if isinstance(resources.get(name), Mapping) else {}


def _count(quantity: object) -> int:
    return round(1000 * parse_quantity(quantity))


def _add_up(demands: Iterable[Demand]) -> Counter[str]:
    return sum((each.each for each in demands for _pod in range(each.count)), Counter())


def _format(name: str, thousandths: int) -> str:
    return format_size(thousandths // 1000) if name.endswith("memory") else f"{thousandths / 1000:g}"


def _list_taints(node: Mapping[str, Any], spec: Mapping[str, Any]) -> list[str]:
    """Those that keep this Pod away."""
    others = [each for each in node["taints"] if not is_tolerated(each, spec.get("tolerations") or [])]
    return [f"{each['key']}={each.get('value', '')}:{each['effect']}" for each in others]


def check_room(name: str, nodes: Sequence[Mapping[str, Any]], demands: Sequence[Demand]) -> list[Finding]:
    """``nodes``: ``labels``, ``taints`` and ``allocatable`` of each. ``demands``: all have the same selector and
    tolerations. What other Pods use is not counted."""
    if not (nodes and demands):
        return []
    spec, kinds = demands[0].spec, shorten_list([each.kind for each in demands])
    selector = spec.get("nodeSelector") or {}
    selected = [node for node in nodes if selector.items() <= node["labels"].items()]
    usable = [node for node in selected if not _list_taints(node, spec)]
    if not selected:
        labels = ", ".join(f"{key}={value}" for key, value in selector.items())
        problems = [(f"no node has the labels {labels}, for {kinds}", "Label a node, or correct the node selector")]
    elif not usable:
        taints = shorten_list(sorted({taint for node in selected for taint in _list_taints(node, spec)}))
        problems = [(f"the nodes have the taint {taints}, so none takes {kinds}", "Set kubeblocks_tolerations")]
    else:
        cure = "Add a node, or request less"
        problems = [(line, cure) for resource in _RESOURCES for line in _find_shortage(resource, usable, demands)]
    impact = "these Pods would stay Pending, unless the cluster adds nodes itself"
    return [Finding("pods.no_node", name, message, impact, cure) for message, cure in problems]


def _find_shortage(resource: str, nodes: Sequence[Mapping[str, Any]], demands: Sequence[Demand]) -> list[str]:
    sizes, key = [_count(node["allocatable"].get(resource)) for node in nodes], f"requests.{resource}"
    if not all(sizes):  # a node has not reported it yet
        return []
    largest, total = _format(resource, max(sizes)), _add_up(demands)[key]
    lines = [
        f"{each.kind} request {_format(resource, each.each[key])} of {resource}, but the largest node has {largest}"
        for each in demands
        if each.each[key] > max(sizes)
    ]
    together = (
        f"all Pods request {_format(resource, total)} of {resource}, but the nodes have {_format(resource, sum(sizes))}"
    )
    return lines or ([together] if total > sum(sizes) else [])


def check_quotas(
    name: str, namespace: str, quotas: Iterable[Mapping[str, Any]], demands: Sequence[Demand], *, is_running: bool
) -> list[Finding]:
    """``quotas``: the ResourceQuotas of this namespace. What other Pods use is not counted. ``is_running``: whether
    all members exist, so that only the next change would fail."""
    total = _add_up(each for each in demands if each.namespace == namespace)
    return [
        Finding(
            "pods.quota",
            name,
            f"ResourceQuota {namespace}/{quota['metadata']['name']} allows {limit} of {resource}, but members, "
            f"keepers, proxies and one temporary Pod need {_format(resource, needed)}",
            "some of them would not start",
            "Raise it, or request less",
            severity=WARN if is_running else FAIL,
        )
        for quota in quotas
        if not (quota["spec"].get("scopes") or quota["spec"].get("scopeSelector"))
        for resource, limit in (quota["spec"].get("hard") or {}).items()
        if (needed := total[resource.removeprefix("count/")] or total[f"requests.{resource}"]) > _count(limit)
    ]


def check_priority_class(name: str, missing: str) -> list[Finding]:
    message, cure = f"PriorityClass {missing} does not exist", "Create it, or correct kubeblocks_priority_class"
    return [Finding("pods.priority_class", name, message, "no Pod could be created", cure)] if missing else []


def check_openshift(name: str, namespaces: Sequence[str]) -> list[Finding]:
    """``namespaces``: those whose Pods are not known to be allowed their own user IDs."""
    groups = " ".join(f"system:serviceaccounts:{each}" for each in namespaces)
    message = f"OpenShift assigns the user IDs of Pods in {', '.join(namespaces)}"
    cure = f"Run in this cluster: oc adm policy add-scc-to-group {OPENSHIFT_RULE} {groups}"
    cure += ". If you have, and may not create SubjectAccessReviews, accept this finding"
    return [Finding("pods.user_ids", name, message, "ours need those of their images", cure)] if namespaces else []
