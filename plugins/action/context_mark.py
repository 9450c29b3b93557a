"""Provide the action plugin of the module ``context_mark``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.context_mark import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``context_mark``, inside ansible-playbook if the task allows that."""

    SPEC = FailoverSpec
    RUN = run
