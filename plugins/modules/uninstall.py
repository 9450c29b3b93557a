#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Remove what ``site`` has created in the clusters."""

from __future__ import annotations

DOCUMENTATION = r"""
module: uninstall
short_description: Remove what site has created
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Leaves what was there before, and KubeBlocks' CRDs while somebody else's Cluster exists.
  - A cluster that does not respond is recorded in O(record), and is cleaned by a later run.
  - Deletes nothing if a context leads to another cluster than recorded.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.uninstall
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Delete one database
  kubeblocks.multicluster.uninstall:
    level: databases
    databases: [orders/orders]
    record: ~/uninstall.json
"""

RETURN = r"""
deleted: {description: 'What was deleted, or would be in check mode, by context.', returned: success, type: dict}
left: {description: Hosts that need another run., returned: success, type: list, elements: str}
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import delete_remains
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import read_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import hold_lock
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import UninstallSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall.levels import (
    remove_access,
    remove_cilium,
    remove_cluster,
    remove_databases,
    remove_metallb,
    remove_namespaces,
    remove_operator,
    remove_operator_lease,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall.plan import (
    Journal,
    Plan,
    add_databases,
    add_unused_databases,
    find_clusters,
    read_journal,
    refuse,
    write_journal,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall.remover import Remover
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall.rules.plan import (
    CILIUM,
    LEVELS,
    LOAD_BALANCERS,
    NAMESPACES,
    NO_NETWORK,
    OPERATOR,
)


def run(module: Module[UninstallSpec]) -> dict[str, Any]:
    """Delete the databases in the option ``databases``, and all else up to ``level``, in all clusters that respond.

    The levels are ``databases``, ``operator``, ``load_balancers``, ``namespaces`` and ``cilium``. The local file in the
    option ``record`` remembers what is left for a later run. Returns ``changed``, what was ``deleted`` by context, and
    as ``left`` the hosts that need another run. A cluster that does not respond only causes a warning. Raises
    ModuleError if the request is refused, or if something cannot be deleted in a cluster that responds.
    """
    spec = module.spec
    path = Path(module.spec.record)
    if spec.level == CILIUM:
        module.display(
            "Without Cilium, no Pod of these clusters has a network, until you install another network plugin."
        )
        if NO_NETWORK not in spec.accept and not module.check_mode:
            refuse([f"to remove Cilium all the same, add -e kubeblocks_accept_once={NO_NETWORK}"])
    journal = read_journal(path)
    plan, journal = find_clusters(module, journal)
    plan = add_unused_databases(module, plan) if spec.only_data_planes else add_databases(module, plan, journal)
    named = [] if spec.only_data_planes else sorted({*plan.databases, *journal.databases} - {*plan.remaining})
    if not module.check_mode:
        write_journal(path, Journal(plan.uids, named, [*plan.uids, *plan.unreachable]))
    errors = _remove(module, plan)
    left = [*plan.unreachable, *errors]
    if not module.check_mode:
        write_journal(path, Journal(plan.uids, named if left else [], left))
    for name, reason in plan.unreachable.items():
        module.warn(
            f"{name} is not cleaned: {reason}. Run again from this host when it is back. {path} has what is left."
        )
    deleted = {
        each.client.context: each.deleted for each in (plan.control, *plan.data.values()) if each and each.deleted
    }
    result = {"changed": bool(deleted), "deleted": deleted, "left": left}
    if errors:
        raise ModuleError("\n".join(f"{name}: {error}" for name, error in errors.items()), **result)
    return result


def _remove(module: Module[UninstallSpec], plan: Plan) -> dict[str, Exception]:
    """Delete what the plan has, level by level up to the option ``level``, each level in all clusters at once.

    The databases and the operator are removed first, under the Lease. The remains of a PostgreSQL are only deleted if
    no data plane has failed by then. Returns the exception of each host that failed, by host. Such a host is left out
    of the later steps. An error while the databases, their remains or the operator are removed through the control
    plane is raised instead.
    """
    spec = module.spec
    errors = dict[str, Exception]()
    control = plan.control
    levels = LEVELS[: LEVELS.index(spec.level) + 1]
    data = {
        name: each for name, each in plan.data.items() if not control or plan.uids[name] != control.client.config.uid
    }
    everywhere = data | ({Contexts(spec, by="name").control: control} if control else {})

    def run_in(removers: Mapping[str, Remover], step: Callable[[Remover], None]) -> None:
        """Call ``step`` in parallel for each host that has not failed yet, and add the new failures to ``errors``."""
        names = [name for name in removers if name not in errors]
        errors.update(query_all(names, lambda name: step(removers[name]), 10 * spec.wait_timeout)[1])

    with _lock(module, control):
        if control:  # first, or the operator would create members again
            for key in plan.databases:
                remove_cluster(control, key)
            remove_databases(control, plan.databases, plan.remaining)
        run_in(data, lambda each: remove_databases(each, plan.databases, plan.remaining))
        if control and not errors:
            control.deleted += delete_remains(module, control.client, plan.databases.__contains__)
        if control and OPERATOR in levels:
            remove_operator(control, plan.databases)
    if control and OPERATOR in levels:
        remove_operator_lease(control)
    namespaces = [*spec.namespaces, *(key.partition("/")[0] for key in plan.databases)]
    steps: dict[str, Callable[[Remover], None]] = {
        OPERATOR: remove_access,
        LOAD_BALANCERS: remove_metallb,
        NAMESPACES: lambda each: remove_namespaces(each, namespaces),
        CILIUM: remove_cilium,
    }
    for level in levels[1:]:
        run_in(plan.data if level == OPERATOR else everywhere, steps[level])
    return errors


def _lock(module: Module[UninstallSpec], control: Remover | None) -> AbstractContextManager[None]:
    """Return a context manager that holds the Lease against other runs.

    It does nothing in check mode, without a control plane, or if the control plane has no record of contexts.
    """
    namespace = module.spec.operator_namespace
    if module.check_mode or control is None or read_record(control.client, namespace) is None:
        return nullcontext()
    return hold_lock(module, control.client, namespace, [])


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(UninstallSpec, run)


if __name__ == "__main__":
    main()
