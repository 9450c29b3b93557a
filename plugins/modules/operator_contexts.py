#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Keep the record of contexts, and the operator's credentials for the data planes, in the control plane."""

from __future__ import annotations

DOCUMENTATION = r"""
module: operator_contexts
short_description: Record the contexts, and give the operator access to them
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Stores the UID, address and CA hash of every context in a ConfigMap of the control plane, so that later runs notice
    if a context leads to another cluster.
  - Also records which inventory host each context belongs to if its name in KubeBlocks is not the one in the
    kubeconfig. So the name stays the same.
  - A context that does not respond keeps its entry. A context without an entry must respond.
  - If the kubeconfig has another address than recorded, the recorded one is kept while it works from here.
  - Fails and records nothing if a context leads to another cluster than recorded.
  - Creates a Secret in the control plane with a kubeconfig that has a context for each data plane, and a token for
    each.
  - Tokens are created with TokenRequest, and replaced when half of their lifetime is over.
  - If a token is replaced by somebody else at the same time, that one is kept.
  - The operator reads a changed token within a minute without a restart. A changed kubeconfig needs a restart, so its
    hash is returned.
  - Contexts that are no longer in the inventory keep their entries while the operator uses them, because it does not
    start without.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.operator_contexts
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Update the operator's credentials
  kubeblocks.multicluster.operator_contexts:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
  register: credentials
"""

RETURN = r"""
contexts:
  description: The record, by context, each with C(uid), C(server) and C(ca_hash).
  returned: with O(state=present)
  type: dict
secret:
  description: Name of the Secret.
  returned: with O(state=present)
  type: str
kubeconfig_hash:
  description: SHA-256 of the kubeconfig without the tokens, and without contexts that are no longer in the inventory.
  returned: with O(state=present)
  type: str
removed_contexts:
  description: Contexts that are no longer in the inventory, and still have credentials or a mark.
  returned: with O(state=present)
  type: list
  elements: str
tokens:
  description: >-
    One entry for each data plane: C(context), C(renewed), C(reason), C(expires), C(granted_seconds), C(server).
  returned: with O(state=present)
  type: list
  elements: dict
marks:
  description: Contexts whose marks were deleted.
  returned: with O(state=pruned)
  type: list
  elements: str
credentials:
  description: Contexts whose credentials were deleted.
  returned: with O(state=pruned)
  type: list
  elements: str
"""

from dataclasses import replace
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import RunFunction, run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.removed_contexts import (
    delete_removed_contexts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import (
    update_record,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.operator_secret import (
    update_credentials,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module, join_results
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import hold_lock
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import OperatorContextsSpec


def run(module: Module[OperatorContextsSpec]) -> dict[str, Any]:
    """Update the record of contexts, and then the Secret with the operator's kubeconfig and tokens.

    The record comes first, because only a recorded cluster may create a token. Returns the record as ``contexts``,
    facts about the ``tokens``, ``secret``, ``kubeconfig_hash`` and ``removed_contexts``. Raises ModuleError if a
    context leads to another cluster than recorded, or if a new context does not respond.

    With the state ``pruned``, this instead deletes the marks and credentials of contexts that the operator no longer
    uses, and returns those contexts as ``marks`` and ``credentials``. Pruning and changing the record take the Lease.
    """
    if module.spec.state == "pruned":
        return _change_with_lock(module, delete_removed_contexts)
    return join_results(_change_with_lock(module, update_record), update_credentials(module))


def _change_with_lock(module: Module[OperatorContextsSpec], change: RunFunction) -> dict[str, Any]:
    """Call ``change`` as a dry run, and again for real under the Lease if that result says ``changed``.

    ``change`` gets the module, for the dry run a copy in check mode. Returns the result of the last call. If the module
    itself is in check mode, there is only the first call.
    """
    planned = change(replace(module, check_mode=True))
    if module.check_mode or not planned["changed"]:
        return planned
    with hold_lock(module, module.client(), module.spec.operator_namespace, []):
        return change(module)  # it reads everything again, because another run may just have ended


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(OperatorContextsSpec, run)


if __name__ == "__main__":
    main()
