"""Provide the action plugin of the module ``images_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import ImagesSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.images_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``images_info``, inside ansible-playbook if the task allows that."""

    SPEC = ImagesSpec
    RUN = run
