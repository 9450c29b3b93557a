# Private to this collection.
"""Checks whether namespaces accept the Pods of the operator and the members, and whether NetworkPolicies isolate them.
Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ..._kube.network_policies import has_port, select_isolating
from ..._report import WARN, Finding

OPERATOR, PROXIES, TEMPORARY = "the operator", "proxies", "temporary Pods"
# Ports that must be open: etcd's clients and peers, DNS and API servers.
_CLIENT, _PEER, _DNS = 2379, 2380, 53
_PORT_NAMES = {"client": _CLIENT, "peer": _PEER, "postgresql": 5432, "patroni": 8008}
# The user's permissions, a ServiceAccount or quota that was just created, a namespace that is being deleted, and
# what another check reports.
_OTHER_REASONS = (
    "cannot create resource",
    "service account",
    "status unknown for quota",
    "being terminated",
    "no PriorityClass",
)
_PEERS_FIELD = {"ingress": "from", "egress": "to"}


def is_refusal(status: int, reason: str) -> bool:
    """Whether the response to a dry run means that such a Pod can never be created, because of PodSecurity, a quota, a
    limit, a webhook or its own settings."""
    if any(words in reason for words in _OTHER_REASONS):
        return False
    is_wrong_setting = status in (400, 422) and any(field in reason for field in ("tolerations", "nodeSelector"))
    return status == 403 or is_wrong_setting or "denied the request" in reason or "failed calling webhook" in reason


def check_pod_refusal(name: str, pods: Mapping[str, Any], *, running: bool) -> list[Finding]:
    """``pods``: ``owner``, ``namespace`` and ``refusal``, the API server's words, and ``kind`` unless they are members.
    ``running``: whether such Pods exist,
    which may use up a quota themselves."""
    refusal, namespace = pods["refusal"], pods["namespace"]
    if not refusal or (running and "exceeded quota" in refusal):
        return []
    kind = pods.get("kind", "Pods")
    resources = "control_plane_values.resources" if pods["owner"] == OPERATOR else "etcd_resources"
    other = {PROXIES: ", or set etcd_proxy_resources", TEMPORARY: ""}.get(kind, f", or set {resources}")
    words = refusal.rpartition("is forbidden: ")[2].rstrip(".")
    remediation = (
        f"Run in this cluster: kubectl label namespace {namespace} --overwrite "
        "pod-security.kubernetes.io/enforce=baseline"
        if "PodSecurity" in refusal
        else f"Change the quota, limit or policy that refuses them{other}"
    )
    message = f"namespace {namespace} refuses {kind} of {pods['owner']}: {words}"
    return [Finding("pods.refused", name, message, "they would never start", remediation)]


def list_needed_ports(owner: str, api_ports: Sequence[int], own: Collection[int] = ()) -> dict[str, list[int]]:
    """Ports to and from the Pods. ``api_ports``: of the API servers that they use. ``own``: of a client of etcd."""
    if own:
        return {"ingress": [*own], "egress": [_DNS, _CLIENT, *own]}
    if owner == OPERATOR:
        return {"ingress": [], "egress": [_DNS, *api_ports]}
    return {"ingress": [_CLIENT, _PEER], "egress": [_DNS, _CLIENT, _PEER, *api_ports]}


def check_network_policies(name: str, pods: Mapping[str, Any], api_ports: Sequence[int]) -> list[Finding]:
    """``pods``: ``owner``, ``namespace``, ``labels``, and ``policies``, the namespace's NetworkPolicies."""
    findings = []
    for direction, ports in list_needed_ports(pods["owner"], api_ports, pods.get("ports", {}).values()).items():
        isolating = select_isolating(pods["policies"], pods["labels"], direction)
        rules = [rule for policy in isolating for rule in policy["spec"].get(direction) or []]
        blocked = sorted({port for port in ports if not any(_is_allowed(rule, direction, port) for rule in rules)})
        if not isolating or not blocked:
            continue
        listed = ", ".join(policy["metadata"]["name"] for policy in isolating)
        ports_text = f"port{'s' if len(blocked) > 1 else ''} {', '.join(map(str, blocked))}"
        findings.append(
            Finding(
                "network_policy.isolates",
                name,
                f"NetworkPolicy {listed} in namespace {pods['namespace']} blocks {direction} of {pods['owner']} on "
                f"{ports_text}",
                "the members and the operator may not reach each other",
                f"Add a NetworkPolicy that allows {direction} on {ports_text} for all clusters",
                severity=WARN,
            )
        )
    return findings


def _is_allowed(rule: Mapping[str, Any], direction: str, port: int) -> bool:
    """Whether a rule allows a port for other clusters. Selectors of Pods only select those of the own cluster, where
    DNS is."""
    peers = rule.get(_PEERS_FIELD[direction]) or []
    if peers and port != _DNS and not any("ipBlock" in peer for peer in peers):
        return False
    return has_port(rule, port, _PORT_NAMES)
