"""Provide the action plugin of the module ``metallb_configuration``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MetallbSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.metallb_configuration import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``metallb_configuration``, inside ansible-playbook if the task allows that."""

    SPEC = MetallbSpec
    RUN = run
