"""Provide the action plugin of the module ``lost_control_plane``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import LostControlPlaneSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.lost_control_plane import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``lost_control_plane``, inside ansible-playbook if the task allows that."""

    SPEC = LostControlPlaneSpec
    RUN = run
