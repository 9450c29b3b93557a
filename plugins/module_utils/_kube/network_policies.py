# Private to this collection.
"""What NetworkPolicies mean for a Pod. Pure functions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

API_VERSION, KIND = "networking.k8s.io/v1", "NetworkPolicy"
Policy = Mapping[str, Any]


def select_isolating(policies: Iterable[Policy], labels: Mapping[str, str], direction: str) -> list[Policy]:
    """If there are any, a Pod with these labels only gets what one of them allows. ``direction``: ingress or egress."""
    return [
        policy
        for policy in policies
        if direction.capitalize() in policy["spec"].get("policyTypes", [])
        and is_selected(policy["spec"].get("podSelector") or {}, labels)
    ]


def is_selected(selector: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Whether a label selector of Kubernetes selects these labels."""
    exact = selector.get("matchLabels") or {}
    return all(labels.get(key) == value for key, value in exact.items()) and all(
        _matches(expression, labels) for expression in selector.get("matchExpressions") or []
    )


def _matches(expression: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    key, operator = str(expression["key"]), str(expression["operator"])
    if operator in ("Exists", "DoesNotExist"):
        return (key in labels) is (operator == "Exists")
    return (labels.get(key) in (expression.get("values") or [])) is (operator == "In")


def has_port(rule: Mapping[str, Any], port: int, names: Mapping[str, int]) -> bool:
    """Whether a rule allows this port for its peers, with any protocol. ``names``: of the ports of the Pod."""
    entries = rule.get("ports") or [{}]
    return any(_covers(entry, port, names) for entry in entries)


def _covers(entry: Mapping[str, Any], port: int, names: Mapping[str, int]) -> bool:
    first = entry.get("port")
    if first is None:  # all ports of a protocol
        return True
    number = names.get(first, 0) if isinstance(first, str) else int(first)
    return number <= port <= int(entry.get("endPort") or number)
