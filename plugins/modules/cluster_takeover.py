#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Let the operator manage the databases that a lost control plane has left in the data planes."""

from __future__ import annotations

DOCUMENTATION = r"""
module: cluster_takeover
short_description: Take over databases after their control plane was lost
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Creates the Clusters of running etcds again, from the copies that M(kubeblocks.multicluster.etcd_cluster) has saved
    in the data planes.
  - Then makes this control plane the owner of all their objects. Members are not restarted.
  - Databases without a copy are listed. They are taken over as soon as somebody has created their Cluster.
  - A copy is only used if at least two data planes, and more than half of those with members, have the same one,
    and if it is in O(namespace) or O(namespaces). Otherwise the message shows the copies, and the IDs to accept them.
  - Fails if O(name) has members or volumes, but its Cluster cannot be created, because a new one would start other
    members.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.cluster_takeover
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Take over existing databases
  kubeblocks.multicluster.cluster_takeover:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
"""

RETURN = r"""
created:
  description: Clusters that were created from a copy, as C(namespace/name).
  returned: success
  type: list
  elements: str
taken_over:
  description: Clusters whose objects have another owner now.
  returned: success
  type: list
  elements: str
problems:
  description: Running databases that the operator does not manage, each with the reason.
  returned: success
  type: dict
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.takeover import (
    create_clusters,
    delete_stand_ins,
    list_objects,
    replace_owners,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import TakeoverSpec


def run(module: Module[TakeoverSpec]) -> dict[str, Any]:
    """Create the Clusters of running databases again, and make them the owners of their objects.

    The Clusters are created in the task's control plane, from the copies of them in the data planes. The stand-in
    Services that the lost control plane has left are deleted. Returns ``changed``, the databases that were ``created``
    and ``taken_over`` as ``namespace/name``, and ``problems`` with the reason for each database that the operator still
    does not manage. Raises ModuleError if the database of the options ``namespace`` and ``name`` has such a problem.
    Other databases only cause a warning.
    """
    spec = module.spec
    contexts = Contexts(module.spec)
    control = module.client()
    clients = {context: contexts.client(context) for context in contexts.data}
    objects = list_objects(clients)
    created, problems = create_clusters(module, control, clients, objects)
    for key, reason in problems.items():
        if key == spec.key:
            raise ModuleError(f"{key}: cannot take over this database: {reason}.", changed=bool(created))
        module.warn(f"{key}: the operator does not manage this database: {reason}.")
    taken_over = replace_owners(module, control, clients, objects)
    had_stand_ins = delete_stand_ins(module, clients, objects)
    module.display(*(f"{key}: created from its copy" for key in created), *(f"{key}: taken over" for key in taken_over))
    return {
        "changed": bool(created or taken_over or had_stand_ins),
        "created": created,
        "taken_over": taken_over,
        "problems": problems,
    }


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(TakeoverSpec, run)


if __name__ == "__main__":
    main()
