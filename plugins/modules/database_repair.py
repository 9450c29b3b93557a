#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Replace the members of a database that cannot recover by themselves, and make room in a full database."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_repair
short_description: Replace members of a database that cannot recover by themselves
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Finds the engine of the database from its Cluster.
  - Of a PostgreSQL, it uses the reserves of full volumes, sets the passwords of the Secret again, and gives a broken
    member a new Pod, a new copy of the data, or a new volume. Data is only deleted when both other members have all of
    it.
  - What follows describes etcd.
  - Repairs members that lost their disk, were removed from the member list, never started, have the data of another
    etcd, or have damaged data. KubeBlocks and etcd cannot do that.
  - The other members must have a quorum, because they have all data. One member after the other is removed from the
    member list, added as a learner, started with an empty disk, and made a voter when it has caught up.
  - A disk is only emptied if the member list of the quorum does not contain the ID that is in its data.
  - The next step depends only on what is observed, so an interrupted run can be repeated.
  - If etcd refuses writes because it has reached its quota, the history is compacted, the members are defragmented, and
    the alarm is cleared.
  - A new cluster in place of a lost one gets the ConfigMaps and Services that the members need. The operator creates
    them only once. If most clusters do not have one, the message shows it, and V(repair.copy=ID) for O(accept).
  - Members in contexts that are marked as unavailable are left out, except those in O(marked).
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_repair
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Repair the members
  kubeblocks.multicluster.database_repair:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
"""

RETURN = r"""
steps:
  description: What was done, or would be done in check mode, a line each.
  returned: success
  type: list
  elements: str
left_out:
  description: Members in contexts that are marked as unavailable.
  returned: success
  type: list
  elements: str
table:
  description: The members and the steps as tables, line by line.
  returned: success
  type: list
  elements: str
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import get_engine, read_database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.release_series import REPAIR
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import RepairSpec


def run(module: Module[RepairSpec]) -> dict[str, Any]:
    """Repair the broken members of the database that the options name, and make room if the database is full.

    Members in marked contexts are left out. Returns ``changed``, a line for each of the ``steps`` that were taken, the
    members that were ``left_out``, and a ``table``. Check mode only lists the steps. Raises ModuleError if the database
    does not exist, if members cannot be repaired, or if its engine or the release series of KubeBlocks does not support
    a repair.
    """
    database = read_database(module.client(), module.spec)
    database.series.require(database.key, REPAIR)
    return get_engine(database.definition).repair(module, database)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(RepairSpec, run)


if __name__ == "__main__":
    main()
