"""Provide the action plugin of the module ``preflight_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import PreflightSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.preflight_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``preflight_info``, inside ansible-playbook if the task allows that."""

    SPEC = PreflightSpec
    RUN = run
