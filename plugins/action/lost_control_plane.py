"""Provide the action plugin of the module ``lost_control_plane``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.lost_control_plane import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``lost_control_plane``, inside ansible-playbook if the task allows that."""

    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
