"""Provide the action plugin of the module ``status_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import StatusSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.status_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``status_info``, inside ansible-playbook if the task allows that."""

    SPEC = StatusSpec
    RUN = run
