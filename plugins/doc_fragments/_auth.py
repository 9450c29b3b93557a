# Private to this collection. Keep in sync with AUTH_OPTIONS in plugins/module_utils/_module.py.
"""Document the options that select the context of a task."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of ``kubeconfig``, ``context``, ``request_timeout`` and ``operator_namespace``."""

    DOCUMENTATION = r"""
options:
  kubeconfig:
    description:
      - Path of the kubeconfig file.
      - Without it, E(KUBECONFIG) or C(~/.kube/config) is used.
    type: path
  context:
    description:
      - Name of the context in the kubeconfig. If the task does not set it, context and kubeconfig are those of its host
        in the group C(control_plane) or C(data_plane).
      - With O(contexts), the module fails if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  request_timeout:
    description: Seconds that one request may take.
    type: float
    default: 10.0
  operator_namespace:
    description: Namespace of the operator, which has the record of contexts.
    type: str
    default: kb-system
requirements:
  - kubernetes >= 35 (Python package)
"""
