"""Provide the action plugin of the module ``database_metrics``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import MetricsSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_metrics import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_metrics``, inside ansible-playbook if the task allows that."""

    SPEC = MetricsSpec
    RUN = run
