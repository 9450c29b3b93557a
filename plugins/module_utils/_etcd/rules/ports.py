# Private to this collection.
"""Which ports of a member are closed, and how that is known. Pure functions.

KubeBlocks' agent in each Pod runs programs for anybody who reaches it. The operator only calls it for what this
collection does itself, and goes on if it cannot move the leader before a restart.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import product
from typing import Any

from ..._kube.lines import CURRENT, Line
from ..._kube.network_policies import API_VERSION, KIND, Policy, has_port, select_isolating
from ..._kube.ownership import OWN_LABELS
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.services import DATABASE_LABEL
from ..._report import Finding, make_line, shorten_list
from .services import CLIENT_PORT, PEER_PORT

AGENT_PORT = 3501  # one of those in Line.agent_ports, which is the same in each line
# What another Pod has found. It reaches the agent; it only reaches etcd; it reaches neither, or did not run.
OPEN, CLOSED, UNKNOWN = RESULTS = ("open", "closed", "unknown")
_IMPACT = "a Pod that reaches it can run programs in the members"


def get_name(database: Database) -> str:
    """Of the NetworkPolicy, and of the ConfigMap with the result of its last check."""
    return f"{database.workload}-ports"


def _make_metadata(database: Database) -> dict[str, Any]:
    labels = {**OWN_LABELS, DATABASE_LABEL: database.workload}
    return {"namespace": database.namespace, "name": get_name(database), "labels": labels}


def make_policy(database: Database) -> dict[str, Any]:
    """It names no sources: selectors do not match Pods of other clusters, and load balancers hide their addresses."""
    ports = [{"protocol": "TCP", "port": port} for port in (CLIENT_PORT, PEER_PORT)]
    spec = {"podSelector": {"matchLabels": database.labels}, "policyTypes": ["Ingress"], "ingress": [{"ports": ports}]}
    return {"apiVersion": API_VERSION, "kind": KIND, "metadata": _make_metadata(database), "spec": spec}


def make_record(database: Database, result: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": _make_metadata(database), "data": {"agent": result}}


def parse_record(body: Mapping[str, Any] | None) -> str:
    """One of RESULTS, or empty."""
    result = ((body or {}).get("data") or {}).get("agent")
    return str(result) if result in RESULTS else ""


def _are_isolated(policies: Sequence[Policy], members: Sequence[Mapping[str, str]]) -> bool:
    """``members``: the labels of each."""
    return all(select_isolating(policies, labels, "ingress") for labels in members)


def is_replaced(policies: Sequence[Policy], members: Sequence[Mapping[str, str]]) -> bool:
    """Whether others say who may reach etcd itself. Policies only add to each other, so ours would let in those whom
    they keep out. That is seen from the port of the peers, which one for an exporter or for clients does not name."""

    def names_peer_port(policy: Policy) -> bool:
        entries = [each for rule in policy["spec"].get("ingress") or [] for each in rule.get("ports") or []]
        return any("port" in each and has_port({"ports": [each]}, PEER_PORT, {"peer": PEER_PORT}) for each in entries)

    return _are_isolated([*filter(names_peer_port, policies)], members)


def _list_opening(
    policies: Sequence[Policy], members: Sequence[Mapping[str, str]], ports: Mapping[str, int]
) -> list[str]:
    """The names of those that let anybody reach the agent."""
    names = set()
    for labels, port in product(members, ports.values()):
        for policy in select_isolating(policies, labels, "ingress"):
            if any(has_port(rule, port, ports) for rule in policy["spec"].get("ingress") or []):
                names.add(make_line(policy["metadata"]["name"]))
    return sorted(names)


def check_policies(
    context: str, policies: Sequence[Policy], members: Sequence[Mapping[str, str]], line: Line = CURRENT
) -> list[Finding]:
    """Whether they would close the agent, if the network plugin obeys them."""
    if not _are_isolated(policies, members):
        message, cure = "no NetworkPolicy closes the agent of KubeBlocks", "Run site"
    elif names := _list_opening(policies, members, line.agent_ports):
        message = f"NetworkPolicy {shorten_list(names)} opens the agent of KubeBlocks"
        cure = f"Take the ports {' and '.join(map(str, line.agent_ports.values()))} out of it, or the members"
    else:
        return []
    return [Finding("network_policy.open", context, message, _IMPACT, cure)]


def have_kept_running(before: Sequence[Mapping[str, Any]], after: Sequence[Mapping[str, Any]]) -> bool:
    """Whether these are the same Pods, and each of their containers has run all the time."""

    def list_runs(pods: Sequence[Mapping[str, Any]]) -> dict[tuple[str, str], int | None]:
        return {
            (pod["metadata"]["uid"], each.get("name", "")): each["restartCount"] if each.get("started") else None
            for pod in pods
            for each in pod["status"].get("containerStatuses") or [{}]
        }

    return list_runs(before) == list_runs(after) and None not in list_runs(after).values()


def check_result(context: str, result: str) -> list[Finding]:
    """``result``: as in the record, for policies that would close the agent."""
    if result == CLOSED:
        return []
    if result == OPEN:
        message = "the network plugin ignores NetworkPolicies, so the agent of KubeBlocks is open"
        return [Finding("network_policy.ignored", context, message, _IMPACT, "Let the plugin enforce them")]
    message = "no other Pod has confirmed that the agent of KubeBlocks is closed"
    cure = f"Let a Pod with kubeblocks_bash_image start beside the members, and reach their port {PEER_PORT}"
    return [Finding("network_policy.unchecked", context, message, _IMPACT, cure if result else "Run site")]


def join_findings(findings: Sequence[Finding]) -> list[Finding]:
    """One for all contexts that have the same."""
    contexts: dict[Finding, list[str]] = {}
    for finding in findings:
        contexts.setdefault(replace(finding, context=""), []).append(finding.context)
    return [replace(finding, context=", ".join(names)) for finding, names in contexts.items()]
