#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Run a keeper for each database in each data plane, so that members get new Pods without the operator."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_keepers
short_description: Let each data plane replace the Pods of its members
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Runs a keeper for each database in each data plane that has a member of it. This is a small Deployment that saves
    the Pods of these members. It deletes a Pod that has ended, and creates a missing one if the operator does not.
  - A keeper needs neither the control plane nor another data plane. It may create Pods in the namespace of its
    database, and so it can read the Secrets there.
  - Waits until each keeper has saved the present Pods.
  - Pauses the keepers for members that a restore has given up, and ends all other pauses.
  - Data planes that are marked as unavailable are skipped. No member is restarted.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_keepers
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Keep the members of a PostgreSQL and of its etcd
  kubeblocks.multicluster.database_keepers:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    databases: [etcd/etcd, postgresql/db]
    image: docker.io/library/python:3.13.7-alpine
"""

RETURN = r"""
objects:
  description: The objects that were written, with C(kind), C(namespace) and C(name).
  returned: success
  type: list
  elements: dict
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import read_named_databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keepers import update_keepers
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import KeepersSpec


def run(module: Module[KeepersSpec]) -> dict[str, Any]:
    """Create or update the keepers of the databases in the option ``databases``, and wait until they work.

    Marked data planes are skipped, and so are databases whose Cluster is missing or being deleted. Returns ``changed``,
    and the ``objects`` that were written. Raises ModuleError if an object belongs to somebody else, or if a keeper does
    not work in time.
    """
    return update_keepers(module, read_named_databases(module.client(), module.spec.databases))


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(KeepersSpec, run)


if __name__ == "__main__":
    main()
