# Private to this collection. Keep in sync with MEMBERS_OPTIONS in plugins/module_utils/_kubeblocks/members.py.
"""Document the options that select a database whose members are checked."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the options that name a database and its expected number of members."""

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
  component:
    description: The component with the members. By default the one named after its engine, such as V(etcd).
    type: str
  replicas:
    description: Expected number of voting members.
    type: int
    default: 3
"""
