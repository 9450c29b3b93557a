# Private to this collection. Keep in sync with POD_OPTIONS in plugins/module_utils/_kubeblocks/rules/pod_settings.py.
"""Document the options of modules that create Pods."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the options for all Pods, such as tolerations, pull secrets and labels."""

    DOCUMENTATION = r"""
options:
  pull_secrets:
    description: imagePullSecrets of all Pods. Without any, temporary Pods have those of the operator.
    type: list
    elements: str
    default: []
  tolerations:
    description: Tolerations of all Pods, as in Kubernetes. Temporary Pods also have those of the operator.
    type: list
    elements: dict
    default: []
  node_selector:
    description: Labels of the nodes for all Pods in data planes.
    type: dict
    default: {}
  priority_class:
    description: PriorityClass of all Pods in data planes.
    type: str
    default: ""
  pod_labels:
    description: More labels for all Pods.
    type: dict
    default: {}
  pod_annotations:
    description: More annotations for all Pods.
    type: dict
    default: {}
"""
