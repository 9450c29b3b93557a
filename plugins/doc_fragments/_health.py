# Private to this collection. Keep in sync with HEALTH_OPTIONS in plugins/module_utils/_health/observe.py.
"""Document the options of modules that check whether clusters are dead."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the options that say from where and for how long clusters are observed."""

    DOCUMENTATION = r"""
options:
  databases:
    description:
      - Databases to check while the control plane does not respond. Otherwise all Clusters are checked.
    type: list
    elements: dict
    default: []
    suboptions:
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
  operator_namespace:
    description: Namespace of the operator.
    type: str
    default: kb-system
  operator_release:
    description: Name of the operator's Helm release.
    type: str
    default: kubeblocks
  in_cluster:
    description:
      - Whether to use a temporary Pod in the control plane as another vantage (V(always)), or only running members
        (V(members)).
      - Check mode creates no Pod.
    type: str
    default: always
    choices: [always, members]
  probe_image:
    description: Image of this Pod. It needs a shell and kubectl.
    type: str
    default: ""
  window:
    description:
      - Seconds for which the verdicts must be stable, at least 10. If they change, up to twice this time is used.
    type: float
    default: 60.0
  samples:
    description: Minimum number of samples with the same verdict, at least 3.
    type: int
    default: 5
"""
