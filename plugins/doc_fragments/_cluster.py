# Private to this collection. Keep in sync with CLUSTER_OPTIONS in plugins/module_utils/_kubeblocks/clusters.py.
"""Document the options of modules that need a Cluster and its operator."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the options that name a Cluster and the namespace of its operator."""

    DOCUMENTATION = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  operator_namespace:
    description: Namespace of the operator.
    type: str
    default: kb-system
"""
