"""Provide the action plugin of the module ``helm_release_lock``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import ReleaseLockSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.helm_release_lock import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``helm_release_lock``, inside ansible-playbook if the task allows that."""

    SPEC = ReleaseLockSpec
    RUN = run
