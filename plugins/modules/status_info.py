#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Report what is wrong and what to do about it, and show all clusters and members."""

from __future__ import annotations

DOCUMENTATION = r"""
module: status_info
short_description: Show the status of all clusters
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Queries all contexts at once. A context that does not respond gets a row that says so, and does not delay the
    others.
  - The state of the members comes from themselves, the operator's view from KubeBlocks.
  - Also shows the etcd of a PostgreSQL.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.status_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
"""

EXAMPLES = r"""
- name: Show the status of all clusters
  kubeblocks.multicluster.status_info:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
  register: status
"""

RETURN = r"""
status_report:
  description:
    - The report as data. C(contexts) by name, and C(summary) and C(problems) in words.
    - C(failures) is empty unless a database does not exist, cannot write or has not said whether it can, or no context
      responds.
    - C(notes) has risks that somebody may have accepted, such as open ports.
  returned: success
  type: dict
overview:
  description: All that is shown, as data for the page and the JSON.
  returned: success
  type: dict
login: {description: 'The user and the name of this host, as for ssh.', returned: success, type: str}
table:
  description: All that is shown, line by line.
  returned: success
  type: list
  elements: str
"""

import socket
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import get_user
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import StatusSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.observe import Connections, observe
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.report import describe


def run(module: Module[StatusSpec]) -> dict[str, Any]:
    """Query all clusters in parallel, and display the status of the databases with what to do about problems.

    A cluster that does not respond is shown as such. Returns ``status_report``, ``overview``, ``table`` and ``login``.
    An unhealthy database is no error here: the report lists it in ``failures``.
    """
    spec = module.spec
    contexts = Connections(spec)
    result = describe(contexts, observe(contexts, spec), spec.replicas)
    module.display(*result["table"])
    return result | {"login": f"{get_user()}@{socket.gethostname()}"}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(StatusSpec, run)


if __name__ == "__main__":
    main()
