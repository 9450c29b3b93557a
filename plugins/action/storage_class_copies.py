"""Provide the action plugin of the module ``storage_class_copies``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import StorageClassesSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.storage_class_copies import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``storage_class_copies``, inside ansible-playbook if the task allows that."""

    SPEC = StorageClassesSpec
    RUN = run
