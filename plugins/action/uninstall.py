"""Provide the action plugin of the module ``uninstall``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import UninstallSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.uninstall import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``uninstall``, inside ansible-playbook if the task allows that."""

    SPEC = UninstallSpec
    RUN = run
