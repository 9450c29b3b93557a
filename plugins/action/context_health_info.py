"""Provide the action plugin of the module ``context_health_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import HealthSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.context_health_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``context_health_info``, inside ansible-playbook if the task allows that."""

    SPEC = HealthSpec
    RUN = run
