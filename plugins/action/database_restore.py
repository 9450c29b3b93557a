"""Provide the action plugin of the module ``database_restore``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import RestoreSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_restore import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_restore``, inside ansible-playbook if the task allows that."""

    SPEC = RestoreSpec
    RUN = run
