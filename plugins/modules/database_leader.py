#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Move the leader of a database to another member."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_leader
short_description: Move the leader of a database to another member
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Finds the engine of the database from its Cluster. What follows describes etcd.
  - Before work on a cluster, this moves the leader of an etcd away from it. A planned move interrupts writes for some
    milliseconds, and an election after a failure for about two seconds.
  - Only a voter that has caught up can become the leader. This is checked with a linearizable read through the member.
  - The leader also leaves contexts that are marked as unavailable. Otherwise nothing changes without O(member) and
    O(avoid).
  - The primary of a PostgreSQL that ends up away from its home stays there until failback.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_leader
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Move the leader away from a cluster
  kubeblocks.multicluster.database_leader:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
    avoid: [k8s-2]
"""

RETURN = r"""
leader:
  description: Name of the Pod that leads, or would lead in check mode.
  returned: success
  type: str
leader_context:
  description: Its context.
  returned: success
  type: str
previous_leader:
  description: Name of the Pod that led before.
  returned: success
  type: str
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    choose_database,
    get_engine,
    read_cluster,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import read_credentials
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.leader import note_leader
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_unavailable_contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import hold_lock
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import SwitchoverSpec


def run(module: Module[SwitchoverSpec]) -> dict[str, Any]:
    """Move the leader of a database to the option ``member``, or out of the avoided and marked contexts.

    The Lease is held during the move. If the leader ends up away from its home on purpose, an annotation of the Cluster
    says so, and ``site`` does not move it back. Returns ``changed``, ``diff``, the Pods ``leader`` and
    ``previous_leader``, and ``leader_context``. Raises ModuleError if ``avoid`` has an unknown context, if there is no
    leader, or if the leader must move and no suitable member can lead.
    """
    spec = module.spec
    client = module.client()
    contexts = Contexts(spec)
    unknown = [name for name in spec.avoid if name not in contexts]
    if unknown:
        raise ModuleError(
            f"cannot avoid {', '.join(unknown)}: the inventory does not have this context (it has: "
            f"{', '.join(contexts)}). Correct the name."
        )
    cluster = read_cluster(client, spec)
    database = choose_database(cluster, spec)
    engine = get_engine(database.definition)
    marked = read_unavailable_contexts(client, spec.operator_namespace)
    move = engine.leader_move(
        contexts.clients(),
        database,
        marked,
        avoided=[*spec.avoid, *(() if spec.member else marked)],
        requested=spec.member,
        credentials=read_credentials(spec.credentials_secret),
    )
    choice = move.choose()
    if choice.leader is None or choice.problem:
        raise ModuleError(f"{database.key}: cannot move the leader: {choice.problem}. Nothing was changed.")
    before = choice.leader
    after = choice.target or choice.leader
    if choice.target and not module.check_mode:
        with hold_lock(module, client, spec.operator_namespace, []):  # another run may be moving it away
            after = move.apply(choice).leader or before
    home = engine.get_home(cluster)
    is_meant = choice.target or spec.member or home in spec.avoid
    is_noted = bool(is_meant) and note_leader(module, cluster, home, after.context)
    verb = "would move" if module.check_mode else "moved"
    module.display(
        f"{database.key}: {f'the leader {verb} from {before} to {after}' if choice.target else f'{after} leads'}"
    )
    return {
        "changed": choice.target is not None or is_noted,
        "leader": after.pod,
        "leader_context": after.context,
        "previous_leader": before.pod,
        "diff": {"before": {"leader": before.pod}, "after": {"leader": after.pod}},
    }


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(SwitchoverSpec, run)


if __name__ == "__main__":
    main()
