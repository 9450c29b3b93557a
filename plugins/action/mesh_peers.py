"""Provide the action plugin of the module ``mesh_peers``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshPeersSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.mesh_peers import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``mesh_peers``, inside ansible-playbook if the task allows that."""

    SPEC = MeshPeersSpec
    RUN = run
