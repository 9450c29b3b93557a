# Private to this collection.
"""Run the checks of Pods on the facts of one context.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..._findings.finding import Finding
from ..._kube.networks import split_server
from .context_facts import ContextFacts
from .dependents import rename_variables
from .pods import KEEPERS, OPERATOR, TEMPORARY, check_network_policies, check_pod_refusal
from .scheduling import Demand, check_openshift, check_priority_class, check_quotas, check_room


def _is_running(facts: ContextFacts, pods: Mapping[str, Any]) -> bool:
    """Return whether the operator or the database that ``pods`` describes already has Pods in this cluster."""
    existing = facts.get("orphans", {}).get(pods["owner"], [])
    return bool(pods.get("running", any(item.startswith("Pod ") for item in existing)))


def check_pods(name: str, facts: ContextFacts, operator_servers: Sequence[str]) -> list[Finding]:
    """Check that a cluster would accept the Pods that this run creates, and would let their traffic pass.

    For an operator that does not run yet, a node must also have room. ``name`` is the host that the findings name.
    ``operator_servers`` are the URLs of the API servers that the operator uses.
    """
    findings = check_priority_class(name, facts.get("missing_priority_class", ""))
    findings += check_openshift(name, facts.get("assigned_namespaces", []))
    for pods in facts.get("pods", []):
        servers, is_running = (
            operator_servers if pods["owner"] == OPERATOR else [facts["server"]],
            _is_running(facts, pods),
        )
        kinds = [pods, *({**pods, **each} for each in pods.get("others", []))]
        # One cause usually refuses all of them.
        refused = [finding for each in kinds for finding in check_pod_refusal(name, each, running=is_running)][:1]
        findings += rename_variables(refused, pods.get("engine", "etcd"))
        findings += check_network_policies(name, pods, [split_server(server)[1] for server in servers])
        if pods["owner"] == OPERATOR and pods.get("spec") and not is_running:
            findings += check_room(name, facts.get("nodes", []), [Demand(OPERATOR, pods["namespace"], 1, pods["spec"])])
    return findings


def check_sum(name: str, facts: ContextFacts, members: Mapping[str, int]) -> list[Finding]:
    """Check that the Pods of all databases together fit on the nodes and into the quotas of a data plane.

    ``members`` says how many members each database has in this data plane, by ``namespace/name``.
    """
    entries = [pods for pods in facts.get("pods", []) if "others" in pods]
    demands = [demand for pods in entries for demand in _list_demands(pods, members[pods["owner"]])]
    demands = [*{(each.kind, each.namespace): each for each in demands}.values()]  # one temporary Pod at a time
    findings = check_room(name, facts.get("nodes", []), demands)
    for namespace, quotas in {pods["namespace"]: pods["quotas"] for pods in entries}.items():
        own = [pods for pods in entries if pods["namespace"] == namespace and members[pods["owner"]]]
        is_running = all(_is_running(facts, pods) for pods in own)
        findings += check_quotas(name, namespace, quotas, demands, is_running=is_running)
    return findings


def _list_demands(pods: Mapping[str, Any], members: int) -> list[Demand]:
    """Return a Demand for each kind of Pod that one database has in a data plane with this many members."""
    owner, namespace = pods["owner"], pods["namespace"]
    demands = [Demand(f"the members of {owner}", namespace, members, pods["spec"])] if members else []
    for each in pods["others"]:
        if each["kind"] in (KEEPERS, TEMPORARY) and not members:
            continue
        kind = TEMPORARY if each["kind"] == TEMPORARY else f"the {each['kind']} of {owner}"
        demands.append(Demand(kind, namespace, len(each["specs"]), each["specs"][0]))
    return demands
