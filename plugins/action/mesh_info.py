"""Provide the action plugin of the module ``mesh_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshInfoSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.mesh_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``mesh_info``, inside ansible-playbook if the task allows that."""

    SPEC = MeshInfoSpec
    RUN = run
