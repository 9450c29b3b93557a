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
  - kubeblocks.multicluster._auth
  - kubeblocks.multicluster._contexts
  - kubeblocks.multicluster._health
  - kubeblocks.multicluster._pods
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
options:
  request_timeout:
    description: Seconds that one request may take.
    type: float
    default: 3.0
  state:
    description: Whether the contexts must be marked or unmarked.
    type: str
    default: marked
    choices: [marked, unmarked]
  names:
    description:
      - The contexts, by their names in the kubeconfig.
      - By default all dead contexts are marked (V(marked)), or all marked ones are unmarked (V(unmarked)).
    type: list
    elements: str
    default: []
  simulate:
    description:
      - Show what would happen if O(names) were dead. Takes one sample and writes nothing except a short-lived Pod.
      - The members in these contexts are assumed to be lost.
    type: bool
    default: false
  purpose:
    description: Use V(maintenance) to mark a context whose API server responds.
    type: str
    default: failure
    choices: [failure, maintenance]
  command: {description: Beginning of the next command that is shown after a refusal., type: str, default: ansible-playbook}
  reason:
    description: The reason, for the record.
    type: str
    default: ""
  accept:
    description: Ids of refusals to accept in this run, such as V(failover.weak_evidence).
    type: list
    elements: str
    default: []
  orphans:
    description:
      - What to do with orphans, which are objects in a returned cluster that no longer exist in the control plane.
      - V(report) fails and lists them. V(adopt) labels them, so that they are kept and not reported again. V(delete)
        deletes them.
    type: str
    default: report
    choices: [report, adopt, delete]
  delete_claims:
    description: PersistentVolumeClaims (namespace/name) that may be deleted with O(orphans=delete).
    type: list
    elements: str
    default: []
  method:
    description:
      - V(helm) upgrades the release from its own record, without hooks. V(patch) changes the two Deployments, so that
        the release is outdated until Helm runs again. V(auto) uses V(helm) if nothing else would change.
    type: str
    default: auto
    choices: [auto, helm, patch]
  helm_binary:
    description: Name or path of helm.
    type: str
    default: helm
  secret:
    description: Name of the Secret with the operator's contexts.
    type: str
    default: kubeblocks-contexts
  service_account:
    description:
      - The operator's ServiceAccount in the data planes.
      - It gets a new token if the CronJob has missed a renewal, or if the old token was revoked.
    type: str
    default: kubeblocks-operator
  watch_timeout:
    description: Seconds to wait for the operator before the previous marks are restored.
    type: int
    default: 420
  sync_timeout:
    description:
      - Seconds after which an operator ends if it cannot fill its caches. If its metrics cannot be read, it must run
        for longer than that.
    type: int
    default: 345
  members_timeout:
    description: Seconds to wait until all members in an unmarked context vote.
    type: int
    default: 300
  run_id:
    description: ID of this run, for the record and the Lease. Set automatically.
    type: str
    default: ""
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
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.operator_update import AUTO, HELM, PATCH
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.plan import MARKED, UNMARKED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import FAILURE, MAINTENANCE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.unmark import ORPHAN_ACTIONS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.unmark import unmark_contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.observe import HEALTH_OPTIONS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import AUTH_OPTIONS, Module

__all__ = ["ARGUMENT_SPEC", "run"]


def run(module: Module) -> dict[str, Any]:
    """Mark data planes as unavailable to the operator or remove their marks, as the option ``state`` says.

    Both change the operator's Deployments and the record of marks in the control plane. RETURN describes the result.
    Raises ModuleError with all refusals that were not accepted.
    """
    return mark_contexts(module) if module.params["state"] == MARKED else unmark_contexts(module)


ARGUMENT_SPEC: dict[str, Any] = {
    **AUTH_OPTIONS,
    **HEALTH_OPTIONS,
    "request_timeout": {"type": "float", "default": 3.0},
    "state": {"type": "str", "default": MARKED, "choices": [MARKED, UNMARKED]},
    "names": {"type": "list", "elements": "str", "default": []},
    "simulate": {"type": "bool", "default": False},
    "purpose": {"type": "str", "default": FAILURE, "choices": [FAILURE, MAINTENANCE]},
    "command": {"type": "str", "default": "ansible-playbook"},
    "reason": {"type": "str", "default": ""},
    "accept": {"type": "list", "elements": "str", "default": []},
    "orphans": {"type": "str", "default": ORPHAN_ACTIONS[0], "choices": list(ORPHAN_ACTIONS)},
    "delete_claims": {"type": "list", "elements": "str", "default": []},
    "method": {"type": "str", "default": AUTO, "choices": [AUTO, HELM, PATCH]},
    "helm_binary": {"type": "str", "default": "helm"},
    "secret": {"type": "str", "default": "kubeblocks-contexts", "no_log": False},
    "service_account": {"type": "str", "default": "kubeblocks-operator"},
    "watch_timeout": {"type": "int", "default": 420},
    "sync_timeout": {"type": "int", "default": 345},
    "members_timeout": {"type": "int", "default": 300},
    "run_id": {"type": "str", "default": ""},
}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
