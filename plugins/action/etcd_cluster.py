"""Provide the action plugin of the module ``etcd_cluster``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.etcd_cluster import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import ForEachDatabase


class ActionModule(ForEachDatabase):
    """Run the module ``etcd_cluster``, inside ansible-playbook if the task allows that."""

    SPEC = EtcdSpec
    RUN = run
