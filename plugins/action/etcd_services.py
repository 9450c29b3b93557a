"""Provide the action plugin of the module ``etcd_services``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import ServicesSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.etcd_services import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``etcd_services``, inside ansible-playbook if the task allows that."""

    SPEC = ServicesSpec
    RUN = run
