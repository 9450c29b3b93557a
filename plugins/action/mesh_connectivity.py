"""Provide the action plugin of the module ``mesh_connectivity``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import ConnectivitySpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.mesh_connectivity import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``mesh_connectivity``, inside ansible-playbook if the task allows that."""

    SPEC = ConnectivitySpec
    RUN = run
