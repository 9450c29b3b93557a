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
  - kubeblocks.multicluster._options.preflight_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.info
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
    - "C(marked) has the hosts whose context is marked as unavailable, and C(new_data_planes) those that the operator
      does not use yet."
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
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import ENGINES
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import (
    Finding,
    Severity,
    select_blocking,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.former_members import (
    check_former_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    get_operator_endpoints,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.inventory import check_inventory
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
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import PreflightSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import ContextSpec

# Facts that are not returned: they are long, or the findings contain them.
_PRIVATE_FACTS = frozenset(
    {"denied", "kubeconfig", "in_cluster_endpoint", "problem", "api_endpoint", "operator_pod", "pods"}
    | {"seconds_since_renewal", "replaced_entries", "crd_version", "nodes"}
)


def run(module: Module[PreflightSpec]) -> dict[str, Any]:
    """Check the inventory, the charts and all clusters before an installation, and display the findings.

    Only temporary Pods are created, and none in check mode. If the inventory itself has findings, no cluster is
    queried. Returns ``preflight_report`` and ``table``. Raises ModuleError, with the same result, if a finding of the
    severity ``fail`` is not accepted.
    """
    spec = module.spec
    by_name = Contexts(spec, by="name")
    findings = check_inventory(spec.contexts)
    facts: dict[str, ContextFacts] = {}
    vantages: dict[str, dict[str, Any]] = {}
    if not findings:
        rendered = render_all_charts(spec)
        facts = skip_marked(spec.contexts, query_all_contexts(spec, rendered))
        problems = [problem for plane in rendered.values() for problem in plane.problems]
        problems += find_crd_problems(spec.crds, facts)
        findings = run_all_checks(spec, facts, problems, {engine.name: engine for engine in ENGINES})
        findings += _check_mesh(spec, by_name, facts) + _check_former_members(spec, facts)
        vantages = query_from_inside(spec, facts, findings, may_make_pods=not module.check_mode)
        findings = sort_by_severity(
            findings + check_vantages(by_name, vantages, get_operator_endpoints(by_name, facts))
        )
    blocking_findings = select_blocking(findings, spec.accept)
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
            "new_data_planes": _list_new_data_planes(spec.contexts, facts),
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


def _check_mesh(spec: PreflightSpec, contexts: Contexts, facts: Mapping[str, ContextFacts]) -> list[Finding]:
    """Query the clusters that are to form a mesh, and return the findings about their mesh settings and their Cilium.

    ``contexts`` and ``facts`` are by inventory host. A context without a ``uid`` in ``facts`` has not responded, and is
    not queried again. The list is empty if no context is in a mesh.
    """
    members = list_mesh_contexts(contexts)
    if not members:
        return []
    answered = [name for name in members if facts[name].get("uid")]
    clusters = query_clusters(contexts, answered, spec.deadline)
    return check_mesh(contexts, clusters, spec.mesh_certificates)


def _check_former_members(spec: PreflightSpec, facts: Mapping[str, ContextFacts]) -> list[Finding]:
    """Return a warning for each marked context in which former members still run under the name of a new Cluster.

    The marks come from ``facts``, and the clusters are queried for the Pods. The list is empty after an ApiError,
    because other checks report missing permissions.
    """
    marks: Mapping[str, Any] = next(
        (context_facts["marks"] for context_facts in facts.values() if "marks" in context_facts), {}
    )
    try:
        return check_former_members(Contexts(spec), marks)
    except ApiError:
        return []


def _list_new_data_planes(contexts: Sequence[ContextSpec], facts: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return the inventory hosts of the data planes that the operator does not use yet.

    If ``facts`` do not say which contexts the operator uses, as when the control plane was not read, all data planes
    are returned.
    """
    in_use = {context for context_facts in facts.values() for context in context_facts.get("operator_contexts", [])}
    return [each.name for each in contexts if each.plane == "data" and each.context not in in_use]


def _select_public_facts(facts: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the facts of a context or a vantage without those that the report leaves out.

    These are the keys in ``_PRIVATE_FACTS``, such as ``kubeconfig``, ``pods``, ``nodes`` and ``problem``. They are
    long, or the findings contain them.
    """
    return {key: value for key, value in facts.items() if key not in _PRIVATE_FACTS}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(PreflightSpec, run)


if __name__ == "__main__":
    main()
