"""Provide the action plugin of the module ``crd_bundle``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import CrdSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.crd_bundle import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``crd_bundle``, inside ansible-playbook if the task allows that."""

    SPEC = CrdSpec
    RUN = run
