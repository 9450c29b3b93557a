"""Provide the action plugin of the module ``object_drift_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import DriftSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.object_drift_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``object_drift_info``, inside ansible-playbook if the task allows that."""

    SPEC = DriftSpec
    RUN = run
