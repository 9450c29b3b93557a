#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Check all contexts before anything is written, and report all findings at once."""

from __future__ import annotations

DOCUMENTATION = r"""
module: preflight_info
short_description: Check all contexts before anything is written
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Queries all contexts at once and reports all findings. Writes nothing except short-lived Pods.
  - A finding has an id, a context, a severity (V(fail), V(warn), V(info)), a message, its impact, and how to fix it.
  - Fails if a finding of severity V(fail) was not accepted.
extends_documentation_fragment:
  - kubeblocks.multicluster._contexts
  - kubeblocks.multicluster._pods
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
options:
  operator_namespace: {description: Namespace of the operator., type: str, default: kb-system}
  databases:
    description: The databases that will be created or updated. An etcd comes before those that use it.
    type: list
    elements: dict
    default: []
    suboptions:
      namespace: {description: Namespace of the Cluster., type: str, required: true}
      name: {description: Name of the Cluster., type: str, required: true}
      engine: {description: Its engine., type: str, required: true, choices: [etcd, postgresql]}
      etcd: {description: 'The etcd that a PostgreSQL uses, as namespace/name.', type: str, default: ""}
      replicas: {description: Number of its members., type: int, default: 3}
      tls: {description: Whether an etcd has TLS., type: bool, default: true}
      peer_exposure: {description: How its members reach each other., type: str, default: mesh, choices: [mesh, load_balancer]}
      peer_clouds: {description: Clouds whose annotations their load balancers get., type: list, elements: str, default: [], choices: [ack, vke, aws, gke, aks]}
      peer_scope: {description: Whether these get internal or public addresses., type: str, default: internal, choices: [internal, internet]}
      peer_annotations: {description: Additional annotations of these., type: dict, default: {}}
      placement: {description: Its contexts., type: list, elements: str, default: []}
      resources: {description: Resources of each of its members., type: dict, default: {}}
      proxy_resources: {description: Resources of each container of its proxies., type: dict, default: {}}
      metrics: {description: Whether Prometheus is to see it., type: bool, default: false}
      storage_class: {description: Its StorageClass., type: str, default: ""}
  operator_release: {description: Helm release of the operator., type: str, default: kubeblocks}
  secret:
    description: Name of the Secret with the operator's kubeconfig and tokens.
    type: str
    default: kubeblocks-contexts
  kubeblocks_version: {description: Version of KubeBlocks., type: str, default: 1.0.2}
  experimental:
    description: Whether to allow a version of KubeBlocks that was not tested with this collection.
    type: bool
    default: false
  operator_values:
    description: The user's own values for the operator's chart.
    type: dict
    default: {}
  manage_access:
    description: Whether the roles create the operator's ServiceAccount on the data planes, which needs the same
      permissions.
    type: bool
    default: true
  service_account:
    description: Name of the operator's ServiceAccount on the data planes. With O(manage_access=false) its permissions
      are checked with a short-lived token.
    type: str
    default: kubeblocks-operator
  helm_binary: {description: Name or path of helm on this host., type: str, default: helm}
  kubernetes_core_version: {description: Version of kubernetes.core. Only newer ones support Helm 4., type: str, default: ""}
  crds:
    description: File, directory or URL of KubeBlocks' CRDs. Only read if the control plane does not have them yet.
    type: str
    default: ""
  charts:
    description: Charts that must be found and rendered. The permissions for their objects are checked too.
    type: list
    elements: dict
    default: []
    suboptions:
      ref:
        description: Name in the repository, address or folder of the chart.
        type: str
        required: true
      version:
        description: Version of the chart.
        type: str
      repo:
        description: Address of the chart's repository.
        type: str
      release:
        description: Name of the release.
        type: str
      plane:
        description: Whether the chart is for the control plane, or for data planes with MetalLB.
        type: str
        default: control
        choices: [control, data]
      values:
        description: Values that influence which objects the chart has.
        type: dict
        default: {}
  load_balancer_namespace: {description: Namespace of MetalLB in the data planes., type: str, default: metallb-system}
  load_balancer_class:
    description: Load balancer class that MetalLB serves. Empty for Services without a class.
    type: str
    default: ""
  mesh_certificates:
    description: Who signs the certificates of a mesh.
    type: str
    default: certgen
    choices: [certgen, managed]
  take_over:
    description: Whether members of a Cluster that does not exist are expected, because a lost control plane has left them.
    type: bool
    default: false
  accept:
    description:
      - Ids of findings to accept.
      - Some cannot be accepted, such as V(identity.duplicate).
    type: list
    elements: str
    default: []
  in_cluster:
    description:
      - Whether to check from inside the clusters too. A Pod of the control plane connects to every data plane, and a
        Pod of each data plane measures the round-trip time to the API servers of the others.
      - Running members are used instead of Pods. Pods have a deadline and are deleted at the end.
      - Check mode creates no Pods, so clusters without a running member are not checked.
      - V(when_changed) checks only if the operator's kubeconfig would change.
      - Nothing is checked from inside if a context may lead to another cluster than recorded.
    type: str
    choices: [always, when_changed, never]
    default: never
  probe_image:
    description: Image of the control plane's Pod. It needs C(sh) and C(kubectl).
    type: str
    default: ""
  round_trip_image:
    description: Image of the data planes' Pods. It needs C(bash) 5 or newer.
    type: str
    default: ""
  request_timeout: {description: Seconds that one request may take., type: float, default: 5.0}
  deadline: {description: Seconds to wait for all contexts., type: float, default: 30.0}
"""

EXAMPLES = r"""
- name: Check all contexts
  kubeblocks.multicluster.preflight_info:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    placement: [k8s-1, k8s-2, k8s-3]
"""

RETURN = r"""
preflight_report:
  description:
    - "The report as data. C(verdict), C(findings), C(contexts) with the facts of each, and C(vantages) with how each
      context was C(method) from inside (V(probe), V(member), V(no_answer) or V(not_checked)) and the result."
    - "C(marked) has the hosts whose context is marked as unavailable, and C(new_data_planes) those that the operator does
      not use yet."
    - "C(reached) has the error for each data plane, empty if the control plane reached it. C(round_trips) has the
      milliseconds of each attempt. C(reason) has the reason if there is neither."
  returned: always
  type: dict
table:
  description: The result as a table, line by line.
  returned: always
  type: list
  elements: str
"""

from collections.abc import Mapping, Sequence
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.collect import (
    check_mesh,
    list_mesh_contexts,
    query_clusters,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.helm_values import (
    CERTGEN,
    MANAGED,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import CONTEXTS_OPTION, Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import ENGINES
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import (
    Finding,
    Severity,
    select_blocking,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import (
    CLOUDS,
    INTERNAL,
    MESH,
    PEER_EXPOSURES,
    SCOPES,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.former_members import (
    check_former_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    get_operator_endpoints,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.inventory import check_inventory
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import POD_OPTIONS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.collect import (
    find_crd_problems,
    query_all_contexts,
    render_all_charts,
    skip_marked,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.in_cluster import query_from_inside
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.all_checks import (
    run_all_checks,
    sort_by_severity,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.context_facts import ContextFacts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.in_cluster import check_vantages
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.report import (
    format_findings,
    list_skipped_vantages,
)

ARGUMENT_SPEC: dict[str, Any] = {
    **POD_OPTIONS,
    "contexts": CONTEXTS_OPTION,
    "operator_namespace": {"type": "str", "default": "kb-system"},
    "databases": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "options": {
            "namespace": {"type": "str", "required": True},
            "name": {"type": "str", "required": True},
            "engine": {"type": "str", "required": True, "choices": [engine.name for engine in ENGINES]},
            "etcd": {"type": "str", "default": ""},
            "replicas": {"type": "int", "default": 3},
            "tls": {"type": "bool", "default": True},
            "peer_exposure": {"type": "str", "default": MESH, "choices": list(PEER_EXPOSURES)},
            "peer_clouds": {"type": "list", "elements": "str", "default": [], "choices": list(CLOUDS)},
            "peer_scope": {"type": "str", "default": INTERNAL, "choices": list(SCOPES)},
            "peer_annotations": {"type": "dict", "default": {}},
            "placement": {"type": "list", "elements": "str", "default": []},
            "resources": {"type": "dict", "default": {}},
            "proxy_resources": {"type": "dict", "default": {}},
            "metrics": {"type": "bool", "default": False},
            "storage_class": {"type": "str", "default": ""},
        },
    },
    "operator_release": {"type": "str", "default": "kubeblocks"},
    "secret": {"type": "str", "default": "kubeblocks-contexts", "no_log": False},
    "kubeblocks_version": {"type": "str", "default": "1.0.2"},
    "experimental": {"type": "bool", "default": False},
    "operator_values": {"type": "dict", "default": {}, "no_log": True},
    "manage_access": {"type": "bool", "default": True},
    "service_account": {"type": "str", "default": "kubeblocks-operator"},
    "helm_binary": {"type": "str", "default": "helm"},
    "kubernetes_core_version": {"type": "str", "default": ""},
    "crds": {"type": "str", "default": ""},
    "charts": {
        "type": "list",
        "elements": "dict",
        "default": [],
        "options": {
            "ref": {"type": "str", "required": True},
            "version": {"type": "str"},
            "repo": {"type": "str"},
            "release": {"type": "str"},
            "values": {"type": "dict", "default": {}, "no_log": True},
            "plane": {"type": "str", "default": "control", "choices": ["control", "data"]},
        },
    },
    "load_balancer_namespace": {"type": "str", "default": "metallb-system"},
    "load_balancer_class": {"type": "str", "default": ""},
    "mesh_certificates": {"type": "str", "default": CERTGEN, "choices": [CERTGEN, MANAGED]},
    "take_over": {"type": "bool", "default": False},
    "accept": {"type": "list", "elements": "str", "default": []},
    "in_cluster": {"type": "str", "default": "never", "choices": ["always", "when_changed", "never"]},
    "probe_image": {"type": "str", "default": ""},
    "round_trip_image": {"type": "str", "default": ""},
    "request_timeout": {"type": "float", "default": 5.0},
    "deadline": {"type": "float", "default": 30.0},
}
# Facts that are not returned: they are long, or the findings contain them.
_PRIVATE_FACTS = frozenset(
    {"denied", "kubeconfig", "in_cluster_endpoint", "problem", "api_endpoint", "operator_pod", "pods"}
    | {"seconds_since_renewal", "replaced_entries", "crd_version", "nodes"}
)


def run(module: Module) -> dict[str, Any]:
    """Check the inventory, the charts and all clusters before an installation, and display the findings.

    Only temporary Pods are created, and none in check mode. If the inventory itself has findings, no cluster is
    queried. Returns ``preflight_report`` and ``table``. Raises ModuleError, with the same result, if a finding of the
    severity ``fail`` is not accepted.
    """
    params = module.params
    by_name = Contexts(params, by="name")
    findings = check_inventory(params["contexts"])
    facts: dict[str, ContextFacts] = {}
    vantages: dict[str, dict[str, Any]] = {}
    if not findings:
        rendered = render_all_charts(params)
        facts = skip_marked(params["contexts"], query_all_contexts(params, rendered))
        problems = [problem for plane in rendered.values() for problem in plane.problems]
        problems += find_crd_problems(params["crds"], facts)
        findings = run_all_checks(params, facts, problems, {engine.name: engine for engine in ENGINES})
        findings += _check_mesh(params, by_name, facts) + _check_former_members(params, facts)
        vantages = query_from_inside(params, facts, findings, may_make_pods=not module.check_mode)
        findings = sort_by_severity(
            findings + check_vantages(by_name, vantages, get_operator_endpoints(by_name, facts))
        )
    blocking_findings = select_blocking(findings, params["accept"])
    result: dict[str, Any] = {
        "preflight_report": {
            "verdict": "fail" if blocking_findings else "pass",
            "findings": [
                {
                    **finding.as_dict(),
                    "accepted": finding.severity == Severity.FAIL and finding not in blocking_findings,
                }
                for finding in findings
            ],
            "contexts": {name: _select_public_facts(context_facts) for name, context_facts in facts.items()},
            "vantages": {name: _select_public_facts(context_facts) for name, context_facts in vantages.items()},
            "marked": [name for name, context_facts in facts.items() if "skipped" in context_facts],
            "new_data_planes": _list_new_data_planes(params["contexts"], facts),
        },
        "table": format_findings(findings, blocking_findings) + list_skipped_vantages(vantages),
    }
    others = [finding for finding in findings if finding not in blocking_findings]
    module.display(*format_findings(others, []) if others or not findings else (), *list_skipped_vantages(vantages))
    if blocking_findings:
        lines = "\n".join(f"  {finding}" for finding in blocking_findings)
        count = f"{len(blocking_findings)} finding{'s' if len(blocking_findings) > 1 else ''}"
        message = f"preflight: {count} must be fixed before anything is written:\n{lines}"
        module.display(message)
        raise ModuleError(message, **result)
    return result


def _check_mesh(params: Mapping[str, Any], contexts: Contexts, facts: Mapping[str, ContextFacts]) -> list[Finding]:
    """Return the findings of the clusters that are to form a mesh.

    Contexts that did not respond are left out, because other checks report them.
    """
    members = list_mesh_contexts(contexts)
    if not members:
        return []
    answered = [name for name in members if facts[name].get("uid")]
    clusters = query_clusters(contexts, answered, params["deadline"])
    return check_mesh(contexts, clusters, params["mesh_certificates"])


def _check_former_members(params: Mapping[str, Any], facts: Mapping[str, ContextFacts]) -> list[Finding]:
    """Return the findings about former members in marked contexts.

    The list is empty after an error of the API, because other checks report missing permissions.
    """
    marks: Mapping[str, Any] = next(
        (context_facts["marks"] for context_facts in facts.values() if "marks" in context_facts), {}
    )
    try:
        return check_former_members(Contexts(params), marks)
    except ApiError:
        return []


def _list_new_data_planes(contexts: Sequence[Mapping[str, Any]], facts: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return the inventory hosts of the data planes that the operator does not use yet."""
    in_use = {context for context_facts in facts.values() for context in context_facts.get("operator_contexts", [])}
    return [each["name"] for each in contexts if each["plane"] == "data" and each["context"] not in in_use]


def _select_public_facts(facts: Mapping[str, Any]) -> dict[str, Any]:
    """Return the facts of a context or a vantage without those that the report leaves out."""
    return {key: value for key, value in facts.items() if key not in _PRIVATE_FACTS}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
