# Private to this collection.
"""Check whether namespaces accept the Pods of the operator and the databases, and let their traffic pass.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._kube.network_policies import has_port, select_isolating

OPERATOR = "the operator"
PROXIES = "proxies"
KEEPERS = "keepers"
TEMPORARY = "temporary Pods"
# Ports that must be open: etcd's clients and peers, DNS and API servers.
_CLIENT = 2379
_PEER = 2380
_DNS = 53
_PORT_NAMES = {"client": _CLIENT, "peer": _PEER}
# A dry run that fails with these words says nothing about the Pod itself. They stand for the user's permissions, a
# ServiceAccount or quota that was just created, a namespace that is being deleted, and what another check reports.
_OTHER_REASONS = (
    "cannot create resource",
    "service account",
    "status unknown for quota",
    "being terminated",
    "no PriorityClass",
)
_PEERS_FIELD = {"ingress": "from", "egress": "to"}


@dataclass(frozen=True)
class _Traffic:
    """Describe the connections that one kind of Pod needs in one direction."""

    pods: str  # the words for these Pods in a message
    labels: Mapping[str, str]
    direction: str  # "ingress" or "egress"
    ports: Sequence[int]
    impact: str  # what fails without these connections
    port_names: Mapping[str, int]  # the names by which a rule can mean these ports
    is_local: bool = False  # whether the other ends of the connections are in the same cluster


def is_refusal(status: int, reason: str) -> bool:
    """Return whether the HTTP status and message of a failed dry run mean that such a Pod can never be created.

    That is the case for HTTP 403, as from PodSecurity or a quota, for a webhook that denies or fails, and for invalid
    tolerations or node selectors. It is not if ``reason`` blames something other than the Pod: the user's permissions,
    a ServiceAccount or quota that is not ready, a namespace that is being deleted, or a missing PriorityClass.
    """
    if any(words in reason for words in _OTHER_REASONS):
        return False
    is_wrong_setting = status in (400, 422) and any(field in reason for field in ("tolerations", "nodeSelector"))
    return status == 403 or is_wrong_setting or "denied the request" in reason or "failed calling webhook" in reason


def check_pod_refusal(name: str, pods: Mapping[str, Any], *, running: bool) -> list[Finding]:
    """Return a finding if the API server has refused one kind of Pod in the dry run.

    ``pods`` has ``owner``, ``namespace``, ``refusal`` (the API server's words, or "") and, for Pods other than members
    and the operator, ``kind``. If such Pods are already ``running``, an exceeded quota is ignored, because they may use
    it up themselves.
    """
    refusal = pods["refusal"]
    namespace = pods["namespace"]
    if not refusal or (running and "exceeded quota" in refusal):
        return []
    kind = pods.get("kind", "Pods")
    engine = pods.get("engine", "etcd")
    resources = "control_plane_values.resources" if pods["owner"] == OPERATOR else f"{engine}_resources"
    other = {PROXIES: f", or set {engine}_proxy_resources", KEEPERS: "", TEMPORARY: ""}.get(
        kind, f", or set {resources}"
    )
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
    """Return the ports that the operator or the members of a database need, under ``ingress`` and ``egress``.

    A database with ``own`` ports, such as a PostgreSQL, needs those in both directions, and egress to DNS and to etcd's
    2379. If ``owner`` is OPERATOR, only egress to DNS and to ``api_ports``, those of the API servers, is needed. Any
    other owner is an etcd, which needs the same and also 2379 and 2380 in both directions.
    """
    if own:
        return {"ingress": [*own], "egress": [_DNS, _CLIENT, *own]}
    if owner == OPERATOR:
        return {"ingress": [], "egress": [_DNS, *api_ports]}
    return {"ingress": [_CLIENT, _PEER], "egress": [_DNS, _CLIENT, _PEER, *api_ports]}


def check_network_policies(name: str, pods: Mapping[str, Any], api_ports: Sequence[int]) -> list[Finding]:
    """Return warnings if NetworkPolicies block the operator, or the members, proxies or keepers of a database.

    ``pods`` has ``owner``, ``namespace``, ``labels`` and ``policies``, the namespace's NetworkPolicies. A database also
    has ``ports`` by name, ``others`` and ``proxy_ports`` by direction. ``api_ports`` are the ports of the API servers
    that the Pods use.
    """
    owner = pods["owner"]
    labels = pods["labels"]
    own = pods.get("ports", {})
    findings = []
    for direction, ports in list_needed_ports(owner, api_ports, own.values()).items():
        impact = "the members and the operator may not reach each other"
        findings += _check_traffic(name, pods, _Traffic(owner, labels, direction, ports, impact, _PORT_NAMES | own))
    for proxies in (each for each in pods.get("others", []) if each["kind"] == PROXIES):
        impact = "applications would not reach the database"
        needed = pods["proxy_ports"]
        incoming = _Traffic(f"the proxies of {owner}", proxies["labels"], "ingress", needed["ingress"], impact, {})
        outgoing = replace(incoming, direction="egress", ports=[_DNS, *needed["egress"]], port_names=own)
        findings += _check_traffic(name, pods, replace(incoming, is_local=True)) + _check_traffic(name, pods, outgoing)
    for keepers in (each for each in pods.get("others", []) if each["kind"] == KEEPERS):
        impact = "they could not replace the Pod of a member"
        to_api = _Traffic(f"the keepers of {owner}", keepers["labels"], "egress", api_ports, impact, {})
        findings += _check_traffic(name, pods, to_api)
    return findings


def _check_traffic(name: str, pods: Mapping[str, Any], traffic: _Traffic) -> list[Finding]:
    """Return a warning if NetworkPolicies select these Pods, and at least one needed port is allowed by no rule.

    The list has one finding that names all blocked ports, or is empty. ``traffic`` has the labels of the Pods, the
    direction and the ports. ``pods`` has the ``namespace`` and its ``policies``, and ``name`` is the host that the
    finding names.
    """
    direction = traffic.direction
    isolating = select_isolating(pods["policies"], traffic.labels, direction)
    rules = [rule for policy in isolating for rule in policy["spec"].get(direction) or []]
    blocked = sorted({port for port in traffic.ports if not any(_is_allowed(rule, traffic, port) for rule in rules)})
    if not isolating or not blocked:
        return []
    listed = ", ".join(policy["metadata"]["name"] for policy in isolating)
    ports = f"port{'s' if len(blocked) > 1 else ''} {', '.join(map(str, blocked))}"
    message = f"NetworkPolicy {listed} in namespace {pods['namespace']} blocks {direction} of {traffic.pods} on {ports}"
    peers = "your applications" if traffic.is_local else "all clusters"
    cure = f"Add a NetworkPolicy that allows {direction} on {ports} for {peers}"
    return [Finding("network_policy.isolates", name, message, traffic.impact, cure, severity=Severity.WARN)]


def _is_allowed(rule: Mapping[str, Any], traffic: _Traffic, port: int) -> bool:
    """Return whether one rule of a NetworkPolicy allows this traffic on a port.

    Selectors only select Pods of the same cluster. That is enough for DNS and for local traffic, but other traffic
    needs a rule with an ``ipBlock`` or without peers.
    """
    peers = rule.get(_PEERS_FIELD[traffic.direction]) or []
    needs_other_clusters = port != _DNS and not traffic.is_local
    if peers and needs_other_clusters and not any("ipBlock" in peer for peer in peers):
        return False
    return has_port(rule, port, traffic.port_names)
