#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Mark data planes as unavailable to the operator, and remove these marks."""

from __future__ import annotations

DOCUMENTATION = r"""
module: context_mark
short_description: Mark contexts as unavailable to the operator, and remove the marks
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - KubeBlocks' operator cannot work after a restart while a data plane is dead and not marked. It then changes no
    database in any cluster. The databases themselves keep running.
  - Marking a context changes one list in the operator's two Deployments. This module first checks whether the context
    is dead, calculates what that means for each etcd, refuses unsafe changes, and writes only that list.
  - It needs no chart repository, no registry, no hook, and no access to the dead cluster. Chart and values come from
    the release's record in the control plane, and the images are already on the operator's nodes.
  - If the peers of a database use load balancers, each unavailable member gets a stand-in Service in another cluster,
    so that KubeBlocks reports the true status. An admission policy denies changes that the marked context would miss.
  - Before a context is marked for maintenance, the leaders of etcds move to members in other contexts. If one cannot,
    there is a warning, and the context is marked all the same.
  - Waits until the operator works. If it does not, the previous marks are restored.
  - The decision, its author and the evidence are recorded in the ConfigMap C(kubeblocks-multicluster-marks) of the
    control plane.
  - A mark is removed only if the cluster has been healthy for a while, is the same cluster, accepts the operator's
    credential, and has no orphans.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.context_mark
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Mark all dead contexts
  kubeblocks.multicluster.context_mark:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    probe_image: docker.io/apecloud/kubeblocks-tools:1.0.2
    reason: "fire in the second room"

- name: Remove the mark
  kubeblocks.multicluster.context_mark:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    probe_image: docker.io/apecloud/kubeblocks-tools:1.0.2
    names: [k8s-2]
    state: unmarked
"""

RETURN = r"""
marked:
  description: Contexts that are marked, or would be in check mode.
  returned: success
  type: list
  elements: str
newly_marked:
  description: Contexts that were not marked before.
  returned: when O(state=marked)
  type: list
  elements: str
undecided:
  description: A line for each context that was not marked because it has no certain verdict. Empty with O(names).
  returned: when O(state=marked)
  type: list
  elements: str
unmarked:
  description: Contexts whose mark is removed, or would be in check mode.
  returned: when O(state=unmarked)
  type: list
  elements: str
verdicts:
  description: "Data plane to C(verdict), C(message), C(seconds), C(samples) and C(observations)."
  returned: always
  type: dict
quorums:
  description: The state of each etcd without these contexts.
  returned: when O(state=marked)
  type: dict
refusals:
  description: "Why the change was refused. C(id), C(context), C(severity), C(message), C(impact), C(remediation),
    C(acceptable)."
  returned: always
  type: list
  elements: dict
refused:
  description: Whether a refusal was not accepted.
  returned: always
  type: bool
method:
  description: How the list was written (V(helm) or V(patch)).
  returned: success
  type: str
why_not_helm:
  description: Why Helm was not used. Empty if it was.
  returned: success
  type: str
blockers:
  description: What would get in the way of a real failover, such as a missing spare member, or a release that Helm
    cannot upgrade.
  returned: when O(state=marked)
  type: list
  elements: str
leaders:
  description: With O(purpose=maintenance), a line for each leader that was moved, or could not be.
  returned: when O(state=marked)
  type: list
  elements: str
stand_ins:
  description: "Services that replace those of unavailable members. C(context), C(service), C(address)."
  returned: when O(state=marked)
  type: list
  elements: dict
stopped:
  description: Pods of deleted Clusters that were stopped because new Clusters have the same names.
  returned: when O(state=unmarked)
  type: list
  elements: str
orphans:
  description: "Context to its orphans."
  returned: when O(state=unmarked)
  type: dict
changes_while_marked:
  description: Changes of the databases in the control plane while the contexts were marked.
  returned: when O(state=unmarked)
  type: list
  elements: str
seconds:
  description: "Seconds from the health report to each step. C(configured), C(rolled_out), C(leader), C(reconciles),
    C(total)."
  returned: when something was written
  type: dict
weak_evidence:
  description: Why it is not certain that the operator works. Empty if it is.
  returned: when something was written
  type: str
operator_problems:
  description: What was missing when the wait for the operator ended.
  returned: when something was written
  type: list
  elements: str
unverified:
  description: What could not be checked.
  returned: always
  type: list
  elements: str
table:
  description: The result as a table, line by line.
  returned: always
  type: list
  elements: str
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.mark import mark_contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.plan import MARKED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.unmark import unmark_contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec


def run(module: Module[FailoverSpec]) -> dict[str, Any]:
    """Mark data planes as unavailable to the operator or remove their marks, as the option ``state`` says.

    Without the option ``names``, all dead contexts are marked, or all marks are removed. Both change the operator's
    Deployments and the record of marks in the control plane, and wait until the operator works. The result has the
    contexts that are ``marked`` afterwards, the ``verdicts``, the ``refusals``, and more that RETURN describes. Raises
    ModuleError with all refusals that were not accepted, or if the operator does not work afterwards.
    """
    return mark_contexts(module) if module.spec.state == MARKED else unmark_contexts(module)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(FailoverSpec, run)


if __name__ == "__main__":
    main()
