# Private to this collection.
"""Work out which NetworkPolicies apply to a Pod, and which ports their rules allow.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

API_VERSION = "networking.k8s.io/v1"
KIND = "NetworkPolicy"
Policy = Mapping[str, Any]


def select_isolating(policies: Iterable[Policy], labels: Mapping[str, str], direction: str) -> list[Policy]:
    """Return the NetworkPolicies that restrict the traffic of a Pod with these labels in one direction.

    ``direction`` is ``ingress`` or ``egress``. If there are any such policies, the Pod only gets the traffic that one
    of them allows.
    """
    return [
        policy
        for policy in policies
        if direction.capitalize() in policy["spec"].get("policyTypes", [])
        and is_selected(policy["spec"].get("podSelector") or {}, labels)
    ]


def is_selected(selector: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Return whether a label selector of Kubernetes selects an object with these labels.

    Both ``matchLabels`` and ``matchExpressions`` must match. An empty selector selects every object.
    """
    exact = selector.get("matchLabels") or {}
    return all(labels.get(key) == value for key, value in exact.items()) and all(
        _matches(expression, labels) for expression in selector.get("matchExpressions") or []
    )


def _matches(expression: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    """Return whether these labels satisfy one entry of ``matchExpressions``."""
    key = str(expression["key"])
    operator = str(expression["operator"])
    if operator in ("Exists", "DoesNotExist"):
        return (key in labels) is (operator == "Exists")
    return (labels.get(key) in (expression.get("values") or [])) is (operator == "In")


def has_port(rule: Mapping[str, Any], port: int, names: Mapping[str, int]) -> bool:
    """Return whether a rule of a NetworkPolicy allows this port for its peers, with any protocol.

    ``names`` maps the names of the Pod's ports to their numbers, because a rule may give a port by name. A rule without
    ports allows all ports. The peers of the rule are not checked.
    """
    entries = rule.get("ports") or [{}]
    return any(_covers(entry, port, names) for entry in entries)


def _covers(entry: Mapping[str, Any], port: int, names: Mapping[str, int]) -> bool:
    """Return whether one entry in the ``ports`` of a rule includes this port, by number, name or range.

    An entry without a port includes all ports. ``names`` maps the names of ports to their numbers.
    """
    first = entry.get("port")
    if first is None:  # all ports of a protocol
        return True
    number = names.get(first, 0) if isinstance(first, str) else int(first)
    return number <= port <= int(entry.get("endPort") or number)
