#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Check each member of a database through the API server of its own cluster."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_members_info
short_description: Read the state of the members of a database
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Finds the engine of the database from its Cluster. What follows describes etcd.
  - Queries each member through the API server of its own cluster. Reads its status, makes a linearizable read, and
    reads the member list.
  - KubeBlocks' status is not used, because it can stay C(Running) after a cluster is lost, and can be C(Failed) while
    all is well.
  - With O(wait) it waits until the members form one etcd cluster, and shows the progress.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_members_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
"""

EXAMPLES = r"""
- name: Wait until three members form one etcd cluster
  kubeblocks.multicluster.database_members_info:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
    wait: true
  register: etcd
  failed_when: not etcd.healthy
"""

RETURN = r"""
members:
  description:
    - "One entry for each Pod. C(context), C(pod), C(phase), C(address), C(node_address), C(cluster_id), C(member_id),
      C(leader_id), C(version), C(linearizable), C(members), C(error)."
    - C(members) is read only from the leader, and empty in the other entries.
    - C(role_label) is the label C(kubeblocks.io/role) of the Pod, if it has one.
  returned: success
  type: list
  elements: dict
problems:
  description: Why the members do not form one healthy etcd cluster, in words.
  returned: success
  type: list
  elements: str
phase:
  description: Phase of the Cluster. Empty if the control plane is not in O(contexts).
  returned: success
  type: str
unavailable_members:
  description: Members in contexts that are marked as unavailable. They are not queried.
  returned: success
  type: list
  elements: str
healthy:
  description: Whether all other members can make linearizable reads and agree on cluster ID and leader.
  returned: success
  type: bool
waited:
  description: Seconds that the module waited.
  returned: success
  type: float
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.members import check_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import MembersSpec


def run(module: Module[MembersSpec]) -> dict[str, Any]:
    """Check the members of a database once, or with the option ``wait`` until they form one healthy database.

    Returns ``members``, ``problems``, ``phase``, ``unavailable_members``, ``healthy``, and the seconds that it has
    ``waited``. A database that is still not healthy after the timeout is no error.
    """
    return check_members(module, module.spec)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(MembersSpec, run)


if __name__ == "__main__":
    main()
