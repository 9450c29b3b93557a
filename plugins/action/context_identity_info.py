"""Provide the action plugin of the module ``context_identity_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import IdentitySpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.context_identity_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``context_identity_info``, inside ansible-playbook if the task allows that."""

    SPEC = IdentitySpec
    RUN = run
