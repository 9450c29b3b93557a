#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Add the addresses of an etcd's Services to the certificate of its members."""

from __future__ import annotations

DOCUMENTATION = r"""
module: etcd_certificates
short_description: Add the addresses of an etcd's Services to its certificate
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Run it in the control plane, after M(kubeblocks.multicluster.etcd_services) has run in all data planes.
  - If the certificate of the members lacks the address of a load balancer or node, they get a new one, without a
    restart.
  - Does nothing for an etcd without TLS.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.etcd_certificates
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Let clients verify the members behind their load balancers
  kubeblocks.multicluster.etcd_certificates:
    context: control
    namespace: etcd
    name: etcd
"""

RETURN = r"""
objects:
  description: The objects that were written, as in M(kubeblocks.multicluster.etcd_cluster).
  returned: with TLS
  type: list
  elements: dict
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import list_tls_copies
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.tls import update_certificates
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import CertificatesSpec


def run(module: Module[CertificatesSpec]) -> dict[str, Any]:
    """Give the members of an etcd a new certificate if theirs is outdated, for example if it lacks an address.

    Returns ``changed``, and with TLS the ``objects`` that were written. Nothing is done if the etcd does not exist or
    has no TLS. Raises ModuleError if the members do not get the certificate in time.
    """
    return update_certificates(module, list_tls_copies)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(CertificatesSpec, run)


if __name__ == "__main__":
    main()
