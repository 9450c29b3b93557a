"""Provide the action plugin of the module ``database_backup``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import BackupSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_backup import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_backup``, inside ansible-playbook if the task allows that."""

    SPEC = BackupSpec
    RUN = run
