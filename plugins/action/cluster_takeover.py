"""Provide the action plugin of the module ``cluster_takeover``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import TakeoverSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.cluster_takeover import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``cluster_takeover``, inside ansible-playbook if the task allows that."""

    SPEC = TakeoverSpec
    RUN = run
