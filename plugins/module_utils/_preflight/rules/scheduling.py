# Private to this collection.
"""Check that a cluster would accept all Pods, and that its nodes and quotas have room for them.

The functions are pure.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._kube.networks import split_server
from ..._kube.nodes import is_tolerated
from ..._kube.quantities import parse_quantity
from ..._report import format_size, shorten_list
from .context_facts import ContextFacts
from .pods import KEEPERS, OPERATOR, TEMPORARY, check_network_policies, check_pod_refusal

_RESOURCES = ("cpu", "memory")
OPENSHIFT_RULE = "nonroot-v2"  # the SecurityContextConstraints that allow any user but root


@dataclass(frozen=True)
class Demand:
    """Describe a number of equal Pods that need room in one namespace."""

    kind: str  # the words for these Pods in a message
    namespace: str
    count: int
    spec: Mapping[str, Any]  # the spec of each Pod

    @property
    def each(self) -> Counter[str]:
        """Return what one of these Pods counts in a ResourceQuota, in thousandths of Pods, processors and bytes.

        The keys are those of a quota, such as ``pods``, ``requests.cpu`` and ``limits.memory``. The containers are
        added up, and a missing request counts as the limit.
        """
        total = Counter({"pods": 1000})
        for container in self.spec["containers"]:
            resources = container.get("resources") or {}
            limits, requests = (_get_section(resources, name) for name in ("limits", "requests"))
            for name in _RESOURCES:
                total[f"requests.{name}"] += _count(requests.get(name, limits.get(name)))
                total[f"limits.{name}"] += _count(limits.get(name))
        return total


def _get_section(resources: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """Return ``resources[name]``, the ``requests`` or ``limits`` of a container, or {} if that is no dictionary.

    Another check reports resources that have the wrong form.
    """
    return resources[name] if isinstance(resources.get(name), Mapping) else {}


def _count(quantity: object) -> int:
    """Return a quantity of Kubernetes in thousandths of its unit.

    None and "" give 0. Raises ModuleError if the value is not a quantity.
    """
    return round(1000 * parse_quantity(quantity))


def _add_up(demands: Iterable[Demand]) -> Counter[str]:
    """Return what all Pods of these demands count in a ResourceQuota together, in thousandths.

    The keys are those of ``Demand.each``, such as ``pods`` and ``requests.cpu``.
    """
    return sum((each.each for each in demands for _pod in range(each.count)), Counter())


def _format(name: str, thousandths: int) -> str:
    """Format thousandths of the resource ``name`` for a message: memory as a size, and all else as a number."""
    return format_size(thousandths // 1000) if name.endswith("memory") else f"{thousandths / 1000:g}"


def _list_taints(node: Mapping[str, Any], spec: Mapping[str, Any]) -> list[str]:
    """Return the taints of a node that keep a Pod with this spec away, each as ``key=value:effect``."""
    others = [each for each in node["taints"] if not is_tolerated(each, spec.get("tolerations") or [])]
    return [f"{each['key']}={each.get('value', '')}:{each['effect']}" for each in others]


def check_room(name: str, nodes: Sequence[Mapping[str, Any]], demands: Sequence[Demand]) -> list[Finding]:
    """Return findings if no node matches the selector and tolerations of these Pods, or the nodes are too small.

    Each of ``nodes`` has ``labels``, ``taints`` and ``allocatable``. All ``demands`` must have the same selector and
    tolerations. What other Pods use is not counted. There are no findings if ``nodes`` or ``demands`` is empty.
    """
    if not (nodes and demands):
        return []
    spec = demands[0].spec
    kinds = shorten_list([each.kind for each in demands])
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
    """Return messages for Pods that request more of a resource than any node has, or than all nodes have together.

    ``resource`` is ``cpu`` or ``memory``. The sum is only reported if each Pod alone fits. The list is empty if a node
    has not reported how much it has.
    """
    sizes = [_count(node["allocatable"].get(resource)) for node in nodes]
    key = f"requests.{resource}"
    if not all(sizes):  # a node has not reported it yet
        return []
    largest = _format(resource, max(sizes))
    total = _add_up(demands)[key]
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
    """Return a finding for each limit in the ResourceQuotas of a namespace that these Pods together exceed.

    What other Pods use is not counted, and quotas with scopes are ignored. ``is_running`` says that all members exist.
    Then only the next change would fail, and the findings are warnings.
    """
    total = _add_up(each for each in demands if each.namespace == namespace)
    return [
        Finding(
            "pods.quota",
            name,
            f"ResourceQuota {namespace}/{quota['metadata']['name']} allows {limit} of {resource}, but members, "
            f"keepers, proxies and one temporary Pod need {_format(resource, needed)}",
            "some of them would not start",
            "Raise it, or request less",
            severity=Severity.WARN if is_running else Severity.FAIL,
        )
        for quota in quotas
        if not (quota["spec"].get("scopes") or quota["spec"].get("scopeSelector"))
        for resource, limit in (quota["spec"].get("hard") or {}).items()
        if (needed := total[resource.removeprefix("count/")] or total[f"requests.{resource}"]) > _count(limit)
    ]


def check_priority_class(name: str, missing: str) -> list[Finding]:
    """Return a failure about the host ``name`` that the PriorityClass ``missing`` does not exist, or none for ""."""
    message = f"PriorityClass {missing} does not exist"
    cure = "Create it, or correct kubeblocks_priority_class"
    return [Finding("pods.priority_class", name, message, "no Pod could be created", cure)] if missing else []


def check_openshift(name: str, namespaces: Sequence[str]) -> list[Finding]:
    """Return one failure about the host ``name`` that lists ``namespaces``, or an empty list if there are none.

    ``namespaces`` are those in which OpenShift would assign the user IDs of Pods, which need those of their images.
    """
    groups = " ".join(f"system:serviceaccounts:{each}" for each in namespaces)
    message = f"OpenShift assigns the user IDs of Pods in {', '.join(namespaces)}"
    cure = f"Run in this cluster: oc adm policy add-scc-to-group {OPENSHIFT_RULE} {groups}"
    cure += ". If you have, and may not create SubjectAccessReviews, accept this finding"
    return [Finding("pods.user_ids", name, message, "ours need those of their images", cure)] if namespaces else []


def _is_running(facts: ContextFacts, pods: Mapping[str, Any]) -> bool:
    """Return whether the operator or the database that ``pods`` describes already has Pods in this cluster.

    For the operator, ``pods["running"]`` says so. For a database, the objects of ``pods["owner"]`` in
    ``facts["orphans"]`` must include a Pod, so the result is False if they were not read.
    """
    existing = facts.get("orphans", {}).get(pods["owner"], [])
    return bool(pods.get("running", any(item.startswith("Pod ") for item in existing)))


def check_pods(name: str, facts: ContextFacts, operator_servers: Sequence[str]) -> list[Finding]:
    """Return findings if a cluster would refuse the Pods that this run creates, or would block their traffic.

    The findings also cover a missing PriorityClass and the user IDs of OpenShift. Only the first refused kind of Pod of
    each database is reported. For an operator that does not run yet, a node must also have room. ``name`` is the host
    that the findings name. ``operator_servers`` are the URLs of the API servers that the operator uses.
    """
    findings = check_priority_class(name, facts.get("missing_priority_class", ""))
    findings += check_openshift(name, facts.get("assigned_namespaces", []))
    for pods in facts.get("pods", []):
        servers = operator_servers if pods["owner"] == OPERATOR else [facts["server"]]
        is_running = _is_running(facts, pods)
        kinds = [pods, *({**pods, **each} for each in pods.get("others", []))]
        # One cause usually refuses all of them.
        refused = [finding for each in kinds for finding in check_pod_refusal(name, each, running=is_running)][:1]
        findings += refused
        findings += check_network_policies(name, pods, [split_server(server)[1] for server in servers])
        if pods["owner"] == OPERATOR and pods.get("spec") and not is_running:
            findings += check_room(name, facts.get("nodes", []), [Demand(OPERATOR, pods["namespace"], 1, pods["spec"])])
    return findings


def check_sum(name: str, facts: ContextFacts, members: Mapping[str, int]) -> list[Finding]:
    """Return findings if the Pods of all databases together exceed the nodes or the quotas of a data plane.

    ``members`` says how many members each database has in this data plane, by ``namespace/name``. Proxies, keepers and
    one temporary Pod per namespace count too. There are no findings if ``facts`` has no ``pods``.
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
    """Return a Demand for each kind of Pod that one database has in a data plane with this many members.

    ``pods`` is the result of ``read_member_pods``. With 0 members, only the proxies remain. All Pods of one kind count
    with the spec of the first.
    """
    owner = pods["owner"]
    namespace = pods["namespace"]
    demands = [Demand(f"the members of {owner}", namespace, members, pods["spec"])] if members else []
    for each in pods["others"]:
        if each["kind"] in (KEEPERS, TEMPORARY) and not members:
            continue
        kind = TEMPORARY if each["kind"] == TEMPORARY else f"the {each['kind']} of {owner}"
        demands.append(Demand(kind, namespace, len(each["specs"]), each["specs"][0]))
    return demands
