"""Provide the action plugin of the module ``database_leader``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import SwitchoverSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_leader import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_leader``, inside ansible-playbook if the task allows that."""

    SPEC = SwitchoverSpec
    RUN = run
