"""Provide the action plugin of the module ``database_repair``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import RepairSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_repair import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_repair``, inside ansible-playbook if the task allows that."""

    SPEC = RepairSpec
    RUN = run
