"""Provide the action plugin of the module ``database_endpoints``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import EndpointsSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_endpoints import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_endpoints``, inside ansible-playbook if the task allows that."""

    SPEC = EndpointsSpec
    RUN = run
