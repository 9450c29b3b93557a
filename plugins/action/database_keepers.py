"""Provide the action plugin of the module ``database_keepers``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import KeepersSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_keepers import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_keepers``, inside ansible-playbook if the task allows that."""

    SPEC = KeepersSpec
    RUN = run
