#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Verify which cluster a context leads to, before any task writes to it."""

from __future__ import annotations

DOCUMENTATION = r"""
module: context_identity_info
short_description: Verify which cluster a context leads to
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Reads the UID of the namespace C(kube-system), which identifies a cluster regardless of its name or address.
  - The modules of this collection do this themselves. Use it before your own tasks of kubernetes.core, and give them
    the kubeconfig, context and environment that it returns.
  - Fails if the UID is not the expected one. With O(contexts) it also fails if the control plane has another cluster on
    record for this context, or if a data plane belongs to another control plane.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.context_identity_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
"""

EXAMPLES = r"""
- name: Verify the cluster's identity
  kubeblocks.multicluster.context_identity_info:
    context: k8s-1
  register: verified
"""

RETURN = r"""
identity:
  description: The cluster that the context leads to.
  returned: success
  type: dict
  contains:
    context: {description: Name of the context in the kubeconfig., type: str, returned: always}
    kubeconfig:
      description: Path of the kubeconfig. If several files are joined or have relative paths, this is a private copy
        for kubernetes.core, which is deleted when ansible-playbook ends.
      type: str
      returned: always
    environment:
      description:
        - Value of C(environment) for tasks of kubernetes.core. They ignore environment variables then that
          would lead them to another cluster, such as C(K8S_AUTH_HOST).
      type: dict
      returned: always
    uid: {description: UID of the namespace kube-system., type: str, returned: always}
    server: {description: Address of the API server., type: str, returned: always}
    ca_hash: {description: SHA-256 of the CA certificate., type: str, returned: always}
    control_plane_uid:
      description: UID of the control plane, empty without O(contexts).
      type: str
      returned: always
    data_planes:
      description: Names of the data planes in KubeBlocks, in the order of O(contexts).
      type: list
      elements: str
      returned: always
    names:
      description: Host names and names in the kubeconfig, each with the name of that context in KubeBlocks.
      type: dict
      returned: always
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import (
    make_other_cluster_error,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.identity import describe_identity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import IdentitySpec


def run(module: Module[IdentitySpec]) -> dict[str, Any]:
    """Return the identity of the task's cluster, and how tasks of kubernetes.core reach that cluster.

    The result has only the key ``identity``, a dictionary with the cluster's ``uid``, ``server`` and ``ca_hash``, the
    ``context``, ``kubeconfig`` and ``environment`` for those tasks, and ``control_plane_uid``, ``data_planes`` and
    ``names``. Raises ModuleError if the option ``expected_uid`` is set and the cluster has another identity.
    """
    identity = describe_identity(module)
    expected_uid = module.spec.expected_uid
    if expected_uid not in ("", identity["uid"]):
        raise make_other_cluster_error(identity["context"], "write", expected_uid, identity["uid"])
    return {"identity": identity}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(IdentitySpec, run)


if __name__ == "__main__":
    main()
