"""Provide the action plugin of the module ``applied_objects``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import ObjectsSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.applied_objects import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``applied_objects``, inside ansible-playbook if the task allows that."""

    SPEC = ObjectsSpec
    RUN = run
