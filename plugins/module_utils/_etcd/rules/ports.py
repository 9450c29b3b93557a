# Private to this collection.
"""Make the NetworkPolicy that closes the unneeded ports of etcd's members, and decide whether it works.

KubeBlocks' agent in each Pod runs programs for anybody who reaches it. The operator only calls the agent for what this
collection does itself, and goes on if it cannot move the leader before a restart. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import product
from typing import Any

from ..._findings.finding import Finding
from ..._kube.network_policies import API_VERSION, KIND, Policy, has_port, select_isolating
from ..._kube.ownership import OWN_LABELS
from ..._kube.release_series import CURRENT, ReleaseSeries
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.services import DATABASE_LABEL
from ..._report import make_line, shorten_list
from .services import CLIENT_PORT, PEER_PORT

AGENT_PORT = 3501  # the one of ReleaseSeries.agent_ports that is the same in each release series
# What a test from another Pod has found. OPEN: it reaches the agent. CLOSED: it only reaches etcd. UNKNOWN: it reaches
# neither, or did not run.
OPEN, CLOSED, UNKNOWN = RESULTS = ("open", "closed", "unknown")
_IMPACT = "a Pod that reaches it can run programs in the members"


def get_name(database: Database) -> str:
    """Return ``WORKLOAD-ports``, the name of an etcd's NetworkPolicy and of the ConfigMap with its last check."""
    return f"{database.workload}-ports"


def _make_metadata(database: Database) -> dict[str, Any]:
    """Return the metadata that the NetworkPolicy and the ConfigMap with the result of its check share."""
    labels = {**OWN_LABELS, DATABASE_LABEL: database.workload}
    return {"namespace": database.namespace, "name": get_name(database), "labels": labels}


def make_policy(database: Database) -> dict[str, Any]:
    """Return the NetworkPolicy that allows connections only to the client port and the peer port of the members.

    It names no sources, because selectors do not match Pods of other clusters, and load balancers hide their addresses.
    """
    ports = [{"protocol": "TCP", "port": port} for port in (CLIENT_PORT, PEER_PORT)]
    spec = {"podSelector": {"matchLabels": database.labels}, "policyTypes": ["Ingress"], "ingress": [{"ports": ports}]}
    return {"apiVersion": API_VERSION, "kind": KIND, "metadata": _make_metadata(database), "spec": spec}


def make_record(database: Database, result: str) -> dict[str, Any]:
    """Return the ConfigMap that saves the ``result`` of a check of the agent's ports under the key ``agent``.

    ``result`` is OPEN, CLOSED, UNKNOWN, or "" for no check. Nothing is written here.
    """
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": _make_metadata(database), "data": {"agent": result}}


def parse_record(body: Mapping[str, Any] | None) -> str:
    """Return the last check's result from the ConfigMap ``body``: OPEN, CLOSED, UNKNOWN, or "" if it has none."""
    result = ((body or {}).get("data") or {}).get("agent")
    return str(result) if result in RESULTS else ""


def _are_isolated(policies: Sequence[Policy], members: Sequence[Mapping[str, str]]) -> bool:
    """Check that some ingress policy selects each member. ``members`` has the labels of each member's Pod."""
    return all(select_isolating(policies, labels, "ingress") for labels in members)


def is_replaced(policies: Sequence[Policy], members: Sequence[Mapping[str, str]]) -> bool:
    """Check whether other NetworkPolicies already say who may reach each member, so that ours must be left out.

    That is so if each member is selected by an ingress policy that names the peer port, which a policy for an exporter
    or for clients does not. Policies only add to each other, so ours would let in those whom the others keep out.
    ``members`` has the labels of each member's Pod.
    """

    def names_peer_port(policy: Policy) -> bool:
        entries = [each for rule in policy["spec"].get("ingress") or [] for each in rule.get("ports") or []]
        return any("port" in each and has_port({"ports": [each]}, PEER_PORT, {"peer": PEER_PORT}) for each in entries)

    return _are_isolated([*filter(names_peer_port, policies)], members)


def _list_opening(
    policies: Sequence[Policy], members: Sequence[Mapping[str, str]], ports: Mapping[str, int]
) -> list[str]:
    """Return the sorted names of the NetworkPolicies that allow some source to reach these ports of a member.

    ``members`` has the labels of each member's Pod, and ``ports`` has the numbers by name. One port of one member is
    enough.
    """
    names = set()
    for labels, port in product(members, ports.values()):
        for policy in select_isolating(policies, labels, "ingress"):
            if any(has_port(rule, port, ports) for rule in policy["spec"].get("ingress") or []):
                names.add(make_line(policy["metadata"]["name"]))
    return sorted(names)


def check_policies(
    context: str, policies: Sequence[Policy], members: Sequence[Mapping[str, str]], series: ReleaseSeries = CURRENT
) -> list[Finding]:
    """Return a list with one finding if the NetworkPolicies of a cluster leave KubeBlocks' agent open, or else none.

    The agent is open if no ingress policy selects some member, or if a policy allows a port of the agent. The function
    assumes that the network plugin obeys the policies. ``members`` has the labels of each member's Pod. ``series`` is
    the release series, which determines the agent's ports.
    """
    if not _are_isolated(policies, members):
        message = "no NetworkPolicy closes the agent of KubeBlocks"
        cure = "Run site"
    elif names := _list_opening(policies, members, series.agent_ports):
        message = f"NetworkPolicy {shorten_list(names)} opens the agent of KubeBlocks"
        cure = f"Take the ports {' and '.join(map(str, series.agent_ports.values()))} out of it, or the members"
    else:
        return []
    return [Finding("network_policy.open", context, message, _IMPACT, cure)]


def have_kept_running(before: Sequence[Mapping[str, Any]], after: Sequence[Mapping[str, Any]]) -> bool:
    """Check that two lists have the same Pods, and that all their containers have run without a restart."""

    def list_runs(pods: Sequence[Mapping[str, Any]]) -> dict[tuple[str, str], int | None]:
        return {
            (pod["metadata"]["uid"], each.get("name", "")): each["restartCount"] if each.get("started") else None
            for pod in pods
            for each in pod["status"].get("containerStatuses") or [{}]
        }

    return list_runs(before) == list_runs(after) and None not in list_runs(after).values()


def check_result(context: str, result: str) -> list[Finding]:
    """Return a list with one finding, or an empty list if a test has shown that KubeBlocks' agent is closed.

    ``result`` is what the test from another Pod has found: one of RESULTS, or "" if there was no test. OPEN gives
    ``network_policy.ignored``, and UNKNOWN or "" gives ``network_policy.unchecked``. Call this only if the policies
    would close the agent.
    """
    if result == CLOSED:
        return []
    if result == OPEN:
        message = "the network plugin ignores NetworkPolicies, so the agent of KubeBlocks is open"
        return [Finding("network_policy.ignored", context, message, _IMPACT, "Let the plugin enforce them")]
    message = "no other Pod has confirmed that the agent of KubeBlocks is closed"
    cure = f"Let a Pod with kubeblocks_bash_image start beside the members, and reach their port {PEER_PORT}"
    return [Finding("network_policy.unchecked", context, message, _IMPACT, cure if result else "Run site")]
